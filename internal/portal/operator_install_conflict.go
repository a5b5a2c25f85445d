package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// ConflictError refuses to install the portal, because that would replace parts of an
// application's schema.
type ConflictError struct {
	Names []string // such as `definition "group"`
	Err   error    // why the two schemas do not compile together, if no name explains it
}

func (e *ConflictError) Error() string {
	what := fmt.Sprintf("it needs the names of the schema's own %s; rename each", strings.Join(e.Names, ", "))
	if len(e.Names) == 0 {
		what = fmt.Sprintf("its definitions do not compile together with the schema (%v); change the schema", e.Err)
	}
	return "the portal was not installed: " + what + ", or serve without --portal and run the portal on another cluster"
}

// CheckSchema returns a *ConflictError unless the portal can be added to a schema without changing
// its meaning. Definitions that mean the same as those of a release are no conflict.
func CheckSchema(present *schema.Schema) error {
	ours := released()[0]
	text, changed := merged(present, ours)
	if !changed {
		return nil
	}
	var names []string
	for _, t := range ours.Types() {
		if present.Type(t.Name) != nil && !isReleased(present, t.Name) {
			names = append(names, fmt.Sprintf("definition %q", t.Name))
		}
	}
	_, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	for _, c := range present.Caveats() {
		if err != nil && ours.Type(c.Name) != nil {
			names = append(names, fmt.Sprintf("caveat %q", c.Name))
		}
	}
	if len(names) == 0 && err == nil {
		return nil
	}
	slices.Sort(names)
	return &ConflictError{Names: names, Err: err}
}

// isReleased reports whether a definition of present means the same as in some release.
func isReleased(present *schema.Schema, name string) bool {
	return slices.ContainsFunc(released(), func(release *schema.Schema) bool {
		return !slices.ContainsFunc(schema.Diff(release, present), func(c schema.Change) bool {
			return c.Type != nil && c.Type.Name == name && !c.Comment()
		})
	})
}

// CheckStore is CheckSchema for what is stored. Once the portal is in use, the definitions are
// its own whatever they say, so there is no conflict, and Install restores them.
func CheckStore(ctx context.Context, snap *store.Snapshot) error {
	present, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		return nil
	} else if err != nil {
		return err
	}
	if used, err := inUse(ctx, snap, present); used || err != nil {
		return err
	}
	return CheckSchema(present)
}

// inUse reports whether the portal has a company. Its documents alone do not prove that: they
// remain when an application removes the portal's definitions and reuses their names.
func inUse(ctx context.Context, snap *store.Snapshot, present *schema.Schema) (bool, error) {
	complete := slices.ContainsFunc(released(), func(release *schema.Schema) bool {
		return !slices.ContainsFunc(release.Types(), func(t *schema.Type) bool { return present.Type(t.Name) == nil })
	})
	if !complete {
		return false, nil
	}
	for _, err := range snap.Documents(ctx, companyPrefixes, "") {
		return err == nil, err
	}
	return false, nil
}

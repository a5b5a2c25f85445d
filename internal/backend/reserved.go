package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Reserved is the compiled form of server.Reserved.
type Reserved struct {
	schema    *schema.Schema
	documents []string
	rawWrites bool

	// Conflicts, unless nil, reports whether an application has the reserved names, so that the
	// portal cannot be installed. Nothing is reserved then.
	Conflicts func(context.Context, *store.Snapshot) bool
}

// NewReserved compiles the reserved definitions.
func NewReserved(text string, documents []string, rawWrites bool) (*Reserved, error) {
	s, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		return nil, fmt.Errorf("the reserved definitions: %w", err)
	}
	return &Reserved{schema: s, documents: documents, rawWrites: rawWrites}, nil
}

func reservedType(name string) error {
	return &apiconv.ReservedError{What: fmt.Sprintf("relationships of %q", name), Meta: map[string]string{"definition_name": name}}
}

// checkReserved refuses a transaction that writes what is reserved. It is asked
// where a request arrives, before anything goes to another member.
func (a *admission) checkReserved(ctx context.Context) error {
	reserved, err := a.ReservedAt(ctx, a.snap)
	if err != nil || reserved == nil {
		return err
	}
	a.reserved = reserved
	refusal := a.reservedRefusal()
	// Only the newest state shows that the portal has not been installed since.
	if refusal != nil && a.consistent && a.reserved.Conflicts != nil && a.reserved.Conflicts(ctx, a.snap.Snapshot) {
		return nil
	}
	return refusal
}

func (a *admission) reservedRefusal() error {
	tx := a.tx
	if tx.Schema != nil {
		if err := a.checkReservedSchema(); err != nil {
			return err
		}
	}
	if a.reserved.rawWrites {
		return nil
	}
	for i := range tx.Updates {
		if err := a.reserved.Check(&tx.Updates[i].Relationship); err != nil {
			return fmt.Errorf("update %d: %w", i, err)
		}
	}
	for i, u := range tx.Documents {
		if err := a.reserved.checkKey(u.Key); err != nil {
			return fmt.Errorf("document update %d: %w", i, err)
		}
	}
	for i, r := range tx.Records {
		if err := a.reserved.checkKey(r.Chain + "/"); err != nil {
			return fmt.Errorf("record %d: %w", i, err)
		}
	}
	return a.checkReservedDeletes(tx.Deletes)
}

// Check refuses a relationship of a reserved type.
func (r *Reserved) Check(rel *engine.Relationship) error {
	if r != nil && !r.rawWrites && r.schema.Type(rel.Resource.Type) != nil {
		return reservedType(rel.Resource.Type)
	}
	return nil
}

// Types returns the definitions whose relationships are refused, by name.
func (r *Reserved) Types() []string {
	if r == nil || r.rawWrites {
		return nil
	}
	var names []string
	for _, t := range r.schema.Types() {
		names = append(names, t.Name)
	}
	return names
}

// checkKey refuses the key of a reserved document.
func (r *Reserved) checkKey(key string) error {
	for _, prefix := range r.documents {
		if strings.HasPrefix(key, prefix) {
			return &apiconv.ReservedError{What: fmt.Sprintf("documents under %q", prefix), Meta: map[string]string{"document_prefix": prefix}}
		}
	}
	return nil
}

// checkReservedDeletes refuses filters that select relationships of reserved
// types, or would if there were any.
func (a *admission) checkReservedDeletes(deletes []store.FilterDelete) error {
	for i := range deletes {
		f := &deletes[i].Filter
		if a.reserved.schema.Type(f.ResourceType) != nil {
			return reservedType(f.ResourceType)
		}
		if f.ResourceType != "" {
			continue
		}
		if reached := a.reserved.reached(a.stored, f); reached != "" {
			return fmt.Errorf("the filter names no resource type and reaches %q: %w", reached, reservedType(reached))
		}
	}
	return nil
}

// reached returns a reserved type of which a filter without a resource type can
// select relationships, "" for none.
func (r *Reserved) reached(stored *schema.Schema, f *store.Filter) string {
	for _, t := range stored.Types() {
		if r.schema.Type(t.Name) != nil && slices.ContainsFunc(t.Members, func(m *schema.Relation) bool { return selects(f, m) }) {
			return t.Name
		}
	}
	return ""
}

// selects reports whether a filter can select relationships of a relation.
func selects(f *store.Filter, m *schema.Relation) bool {
	if m.IsPermission() || (f.Relation != "" && f.Relation != m.Name) {
		return false
	}
	return f.Subject == nil || f.Subject.Type == "" || slices.ContainsFunc(m.Allowed, func(a *schema.Allowed) bool { return a.Type.Name == f.Subject.Type })
}

// StoredSchema returns the newest schema, one of nothing when there is none, and the
// revision at which it was seen.
func (s *Backend) StoredSchema(ctx context.Context) (*schema.Schema, store.Revision, error) {
	newest := func() (*replica.Snapshot, error) {
		return s.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	}
	snap, err := whileAway(ctx, func(context.Context) (*replica.Snapshot, error) { return behindQueue(newest) })
	if err != nil {
		return nil, 0, err
	}
	defer snap.Close()
	stored, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		return &schema.Schema{}, snap.Revision(), nil
	}
	return stored, snap.Revision(), err
}

// checkReservedSchema refuses a schema in which a reserved definition or caveat
// is missing or means something else than in the stored one. Of what is not
// stored yet, it must mean what the portal will write. Comments, layout and order
// do not count. What does not compile is refused later, with its places.
//
// The transaction is made to depend on the stored schema's being still that one: the
// portal may write a newer one before it is applied.
func (a *admission) checkReservedSchema() error {
	next, err := a.nextSchema()
	if err != nil {
		return nil
	}
	if a.SuspensionOf(next).restoring && !a.reserved.rawWrites { // which would end the protection: see ReservedAt
		return status.Error(codes.FailedPrecondition, "a restore cannot begin beside the Customer Portal: restore into an empty store, served without --portal")
	}
	a.bindSchema()
	stored := a.stored
	refusal := &apiconv.ReservedSchemaError{}
	note := func(c schema.Change) {
		if name := a.reserved.Named(c); name != "" {
			refusal.Changes = append(refusal.Changes, c.String())
			if !slices.Contains(refusal.Names, name) {
				refusal.Names = append(refusal.Names, name)
			}
		}
	}
	for _, c := range schema.Diff(stored, next) {
		if c.Kind != schema.DefinitionAdded && c.Kind != schema.CaveatAdded {
			note(c)
		}
	}
	for _, c := range schema.Diff(a.reserved.schema, next) {
		if c.Kind == schema.DefinitionRemoved || c.Kind == schema.CaveatRemoved {
			continue
		}
		if (c.Type != nil && stored.Type(c.Type.Name) == nil) || (c.Caveat != nil && stored.Caveat(c.Caveat.Name) == nil) {
			note(c)
		}
	}
	if len(refusal.Changes) == 0 {
		return nil
	}
	slices.Sort(refusal.Names)
	return refusal
}

// Named returns the reserved definition or caveat whose meaning a change
// concerns, "" for none.
func (r *Reserved) Named(c schema.Change) string {
	switch {
	case c.Comment():
		return ""
	case c.Type != nil && r.schema.Type(c.Type.Name) != nil:
		return fmt.Sprintf("definition %q", c.Type.Name)
	case c.Caveat != nil && r.schema.Caveat(c.Caveat.Name) != nil:
		return fmt.Sprintf("caveat %q", c.Caveat.Name)
	}
	return ""
}

package consoleapi

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// visibleChanges returns the differences in the definitions and caveats that the caller may read.
func visibleChanges(ctx context.Context, from, to *schema.Schema) []schema.Change {
	key := scope.Of(ctx)
	was := schemapart.Visible(from, key.Type)
	is := schemapart.Visible(to, key.Type)
	return slices.DeleteFunc(schema.Diff(from, to), func(c schema.Change) bool { return !was(schemapart.Changed(c)) && !is(schemapart.Changed(c)) })
}

// visibleText returns what the caller may read of a schema, which may be nothing.
func visibleText(ctx context.Context, s *schema.Schema) (string, error) {
	if scope.Of(ctx).AllTypes() {
		return s.Source(), nil
	}
	text, err := backend.VisibleSchema(ctx, s)
	if errors.Is(err, store.ErrNoSchema) {
		err = nil
	}
	return text, err
}

// visibleVersion describes the last of some revisions, or returns nil if it does not concern the
// caller. Another's name and reason are withheld unless the write stayed within the key's part.
func (t *schemaTools) visibleVersion(ctx context.Context, snap *replica.Snapshot, revisions []store.Revision) (*consolev1.SchemaVersion, error) {
	key := scope.Of(ctx)
	last := len(revisions) - 1
	v, _, err := t.schemaVersion(snap, revisions[last])
	if err != nil || key.AllTypes() {
		return v, err
	}
	var previous store.Revision
	if last > 0 {
		previous = revisions[last-1]
	}
	from, errFrom := t.compiledAt(snap, previous)
	to, errTo := t.compiledAt(snap, revisions[last])
	if err := cmp.Or(errFrom, errTo, backend.Pause(ctx)); err != nil {
		return nil, err
	}
	if v.Actor != backend.CallerName(ctx) {
		if len(visibleChanges(ctx, from, to)) == 0 {
			return nil, nil
		}
		if previous == 0 || slices.ContainsFunc(schema.Diff(from, to), func(c schema.Change) bool { return !key.Writes(schemapart.Changed(c), "") }) {
			v.Actor = ""
			v.OnBehalfOf = ""
			v.Reason = ""
		}
	}
	text, err := visibleText(ctx, to)
	v.Bytes = uint64(len(text))
	return v, err
}

// reviewedSets returns the assertions of a review. A scoped key gets only the checks of the
// definitions that it may write, without the names and notes that others gave them.
func (s *API) reviewedSets(ctx context.Context, a *backend.ReadView) ([]*consolev1.AssertionSet, error) {
	key := scope.Of(ctx)
	own := &consolev1.AssertionSet{}
	if key == nil {
		return s.named(ctx, a, nil)
	}
	for doc, err := range a.Snap.Documents(ctx, assertionsPrefix, "") {
		if err != nil {
			return nil, err
		}
		for _, one := range s.fromSet(doc).Assertions {
			if backend.ConcernsKey(key, one) {
				one.Note = ""
				own.Assertions = append(own.Assertions, one)
			}
		}
		if len(own.Assertions) > s.Limits.Checks {
			return nil, apiconv.Invalid("the key's part has more than %d assertions, the limit of one request", s.Limits.Checks)
		}
	}
	return []*consolev1.AssertionSet{own}, nil
}

package backend

import (
	"context"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// PendingRenames omits the renames that are already done, so that a deployment can be repeated.
// The schema history tells them from misspelled ones, which remain and are refused later.
func PendingRenames(ctx context.Context, snap *replica.Snapshot, stored, next *schema.Schema, renames []store.Move) ([]store.Move, error) {
	var candidates []store.Move
	for _, m := range renames {
		if hasOnlyNewName(stored, m) && hasOnlyNewName(next, m) {
			candidates = append(candidates, m)
		}
	}
	if len(candidates) == 0 {
		return renames, nil
	}
	done, err := pastRenames(ctx, snap, candidates)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(renames), func(m store.Move) bool { return done[m] }), nil
}

func hasOnlyNewName(s *schema.Schema, m store.Move) bool {
	return s.Relation(m.Type, m.From) == nil && s.Relation(m.Type, m.To) != nil
}

// pastRenames returns the candidates whose old name is in an earlier schema.
func pastRenames(ctx context.Context, snap *replica.Snapshot, candidates []store.Move) (map[store.Move]bool, error) {
	revisions, err := snap.SchemaRevisions()
	if err != nil {
		return nil, err
	}
	done := map[store.Move]bool{}
	for i := len(revisions) - 1; i >= 0 && len(done) < len(candidates); i-- {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		text, _, err := snap.SchemaText(revisions[i])
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(candidates, func(m store.Move) bool { return !done[m] && strings.Contains(text, m.From) }) {
			continue
		}
		past, err := compileSchema(text)
		if err != nil {
			return nil, err
		}
		for _, m := range candidates {
			if past.Relation(m.Type, m.From) != nil {
				done[m] = true
			}
		}
	}
	return done, nil
}

package backend

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

const maxRenames = 100

// toRenames parses the renames of a request.
func toRenames(texts []string) ([]store.Move, error) {
	if len(texts) > maxRenames {
		return nil, apiconv.Oversized("the request has %d renames; at most %d are allowed", len(texts), maxRenames)
	}
	var renames []store.Move
	for i, text := range texts {
		m, err := store.ParseRename(text)
		if err != nil {
			return nil, apiconv.Invalid("renames[%d]: %w", i, err)
		}
		renames = append(renames, m)
	}
	return renames, nil
}

// checkMoves applies CheckMove to the moves of a transaction.
func (s *Backend) checkMoves(ctx context.Context, tx *store.Transaction) error {
	if len(tx.Moves) == 0 {
		return nil
	}
	snap, err := s.Snapshot(ctx, apiconv.FullyConsistent)
	if err != nil {
		return err
	}
	defer snap.Close()
	var next *schema.Schema
	if tx.Schema != nil {
		if next, err = schema.Compile(*tx.Schema, schema.Options{Caveats: caveat.New()}); err != nil {
			return err
		}
	}
	for _, m := range tx.Moves {
		if err := s.CheckMove(ctx, snap, m, next); err != nil {
			return err
		}
	}
	return nil
}

// CheckMove refuses a move for reasons that the store does not know. next is the new schema
// of a rename, and otherwise nil.
func (s *Backend) CheckMove(ctx context.Context, snap *replica.Snapshot, m store.Move, next *schema.Schema) error {
	reserved, err := s.ReservedAt(ctx, snap)
	if err != nil {
		return err
	}
	if slices.Contains(reserved.Types(), m.Type) {
		return reservedType(m.Type)
	}
	if all, err := s.sourcesAt(snap); err != nil {
		return err
	} else if err := all.checkMove(m); err != nil {
		return err
	}
	switch copies, err := s.headCopies(); {
	case err != nil:
		return err
	case copies.imported.Following: // its deletes would miss the moved relationships
		return &store.MoveError{Move: m, Msg: "the relationships are copied from SpiceDB; run `pemba import spicedb --finish` first"}
	}
	if next == nil {
		return nil
	}
	users := countersOf(snap, m) // they would count nothing even if the name remains as a permission
	if next.Relation(m.Type, m.From) == nil {
		readers, err := readersOf(ctx, snap, m)
		if err != nil {
			return err
		}
		users = append(users, readers...)
	}
	if len(users) > 0 && scope.Of(ctx) != nil { // their names and texts may be another team's
		users = []string{"a followed permission, counter or assertion set, which `pemba schema plan` lists for an unscoped key"}
	}
	if len(users) > 0 {
		return &store.MoveError{Move: m, Msg: "change or remove what uses the old name first: " + strings.Join(users, ", ")}
	}
	return nil
}

// countersOf lists the counters whose filter has the old name.
func countersOf(snap *replica.Snapshot, m store.Move) (users []string) {
	names := func(typ, relation string) bool { return (typ == "" || typ == m.Type) && relation == m.From }
	for _, c := range snap.RegisteredCounters() {
		f := c.Filter
		if names(f.ResourceType, f.Relation) || (f.Subject != nil && f.Subject.Relation != nil && names(f.Subject.Type, *f.Subject.Relation)) {
			users = append(users, fmt.Sprintf("counter %q", c.Name))
		}
	}
	return users
}

// readersOf lists the followed permissions and assertion sets that have the old name.
func readersOf(ctx context.Context, snap *replica.Snapshot, m store.Move) (users []string, err error) {
	followed, err := permsets.Listed(snap)
	if err != nil {
		return nil, err
	}
	for _, p := range followed {
		if p.ResourceType == m.Type && p.Permission == m.From {
			users = append(users, "followed permission "+p.String())
		}
	}
	listed := map[string]bool{}
	err = EachAssertion(ctx, snap, func(set string, r engine.Relationship) {
		if !listed[set] && m.Rewrites(store.KindOf(&r)) {
			listed[set] = true
			users = append(users, fmt.Sprintf("assertion set %q (%s)", set, r))
		}
	})
	return users, err
}

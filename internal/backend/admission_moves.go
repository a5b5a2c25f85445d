package backend

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

// deleteAliases makes a touch or delete of one relationship also delete its aliases, where the
// store would refuse it: see store.MovesKey. Bulk changes and wider filters are not extended,
// because they were ordered, counted or confirmed without the aliases.
func (a *admission) deleteAliases(ctx context.Context) error {
	tx := a.tx
	if tx.Bulk || tx.Schema != nil {
		return nil
	}
	recorded, err := a.snap.RecordedMoves()
	if len(recorded) == 0 || (len(tx.Deletes) == 0 && !slices.ContainsFunc(tx.Updates, func(u store.Update) bool { return recorded.Aliases(u.Relationship) != nil })) {
		return err
	} else if !a.consistent { // the move may have been finished
		return errNeedsConsistency
	}
	state := a.SuspensionOf(a.stored)
	var linked store.Moves
	for _, m := range recorded {
		if key := scope.Of(ctx); key.Writes(m.Type, m.From) && key.Writes(m.Type, m.To) && effect.Interchangeable(state.Original, m.Type, m.From, m.To) {
			linked = append(linked, store.Move{Type: m.Type, From: m.From, To: m.To})
		}
	}
	named := map[engine.Relationship]bool{}
	for _, u := range tx.Updates {
		named[u.Relationship.Key()] = true
	}
	tx.Updates = slices.Clip(tx.Updates)
	tx.Deletes = slices.Clip(tx.Deletes)
	for _, u := range tx.Updates {
		for _, alias := range linked.Aliases(u.Relationship) {
			if u.Op != store.Create && !named[alias] && storable(state.Original, &alias) {
				named[alias] = true
				tx.Updates = append(tx.Updates, store.Update{Op: store.Delete, Relationship: alias})
			}
		}
	}
	for _, d := range tx.Deletes {
		if f := d.Filter; f.ResourceID != "" && f.Subject != nil && f.Subject.ID != "" {
			for _, alias := range linked.FilterAliases(f) {
				tx.Deletes = append(tx.Deletes, store.FilterDelete{Filter: alias})
			}
		}
	}
	return nil
}

// checkRecordedMoves protects the record, and refuses claims whose revocations an alias would block.
func (a *admission) checkRecordedMoves(context.Context) error {
	for _, u := range a.tx.Documents {
		if u.Key != store.MovesKey && !a.claims {
			continue
		}
		recorded, err := a.snap.RecordedMoves()
		if err != nil {
			return err
		} else if !a.consistent {
			return errNeedsConsistency
		} else if u.Key == store.MovesKey && len(recorded)+len(u.Value) > 0 {
			return status.Errorf(codes.PermissionDenied, "the key %q is reserved for recorded moves: choose another", u.Key)
		}
		claim, _ := sourcestate.Parse(u.Value) // other documents own nothing
		for _, m := range recorded {
			if claim.Store == "" && (&Sources{owned: claim.Owns}).checkMove(m) != nil {
				return FailedPrecondition("a source cannot own a relation of a recorded move; run `pemba relationship move %s#%s %s --finish` first", m.Type, m.From, m.To)
			}
		}
	}
	return nil
}

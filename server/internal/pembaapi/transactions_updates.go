package pembaapi

import (
	"context"
	"io"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/store"
)

// ImportUpdates implements pemba.v1.
func (t *transactionService) ImportUpdates(ctx context.Context, r *pembav1.ImportUpdatesRequest) (*pembav1.ImportUpdatesResponse, error) {
	valid, refused, err := t.screen(ctx, r.Updates)
	if err != nil {
		return nil, err
	}
	resp := &pembav1.ImportUpdatesResponse{Written: uint64(len(valid)), Refused: refused}
	receive := func() (all []store.Update, _ error) {
		if all, valid = valid, nil; all == nil {
			return nil, io.EOF
		}
		return all, nil
	}
	done, err := t.Import(ctx, core.Import{PartSize: min(core.DefaultPartSize, t.Replica.MaxAtomic()), Receive: receive})
	if err != nil {
		return nil, done.Stopped(err)
	}
	resp.WrittenAt = wire.FromToken(t.Replica.Token(t.Replica.Head()))
	return resp, nil
}

// screen separates the updates that would be refused regardless of the others.
func (t *transactionService) screen(ctx context.Context, updates []*v1.RelationshipUpdate) (valid []store.Update, refused []*pembav1.RefusedItem, _ error) {
	snap, err := t.Snapshot(ctx, wire.FullyConsistent)
	if err != nil {
		return nil, nil, err
	}
	defer snap.Close()
	current, err := snap.Schema()
	if err != nil {
		return nil, nil, err
	}
	seen := map[engine.Relationship]bool{}
	for i, update := range updates {
		u, refusal := wire.ToUpdate(update)
		r := u.Relationship
		if u.Op == store.Delete {
			return nil, nil, wire.Invalid("update %d is a delete; only creates and touches are allowed", i)
		} else if refusal == nil {
			refusal = engine.Validate(current, r)
		}
		if refusal == nil && u.Op == store.Create {
			if trait, stored, err := snap.Find(r.Resource, r.Relation, r.Subject); err != nil {
				return nil, nil, err
			} else if seen[r.Key()] || stored && trait.Alive(t.Now()) {
				refusal = &store.AlreadyExistsError{Relationship: r}
			}
		}
		if refusal != nil {
			refused = append(refused, &pembav1.RefusedItem{Index: uint64(i), Reason: status.Convert(refusal).Message()})
		} else {
			valid, seen[r.Key()] = append(valid, u), true
		}
	}
	return valid, refused, nil
}

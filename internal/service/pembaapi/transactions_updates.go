package pembaapi

import (
	"context"
	"io"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// ImportUpdates implements pemba.v1.
func (t *transactionService) ImportUpdates(ctx context.Context, r *pembav1.ImportUpdatesRequest) (*pembav1.ImportUpdatesResponse, error) {
	snap, err := t.Snapshot(ctx, apiconv.FullyConsistent)
	if err != nil {
		return nil, err
	}
	valid, refused, err := screen(snap, t.Now(), r.Updates)
	snap.Close()
	if err != nil {
		return nil, err
	}
	resp := &pembav1.ImportUpdatesResponse{Written: uint64(len(valid)), Refused: refused}
	done, err := t.runner.Import(ctx, largechange.Import{Target: t.runner.MainSchema(), PartSize: partSize(t.Backend, 0), Receive: receiveOnce(valid)})
	if err != nil {
		return nil, done.Stopped(err)
	}
	resp.Revision = uint64(done.Revision)
	resp.WrittenAt = apiconv.FromToken(t.Replica.Token(t.Replica.Head()))
	return resp, nil
}

// receiveOnce returns the input of a job that has all its updates.
func receiveOnce(updates []store.Update) func() ([]store.Update, error) {
	return func() ([]store.Update, error) {
		if len(updates) == 0 {
			return nil, io.EOF
		}
		all := updates
		updates = nil
		return all, nil
	}
}

// screen separates the updates that would be refused regardless of the others.
func screen(snap *replica.Snapshot, now time.Time, updates []*v1.RelationshipUpdate) (valid []store.Update, refused []*pembav1.RefusedItem, _ error) {
	current, err := snap.Schema()
	if err != nil {
		return nil, nil, err
	}
	seen := map[engine.Relationship]bool{}
	for i, update := range updates {
		u, refusal := apiconv.ToUpdate(update)
		r := u.Relationship
		if u.Op == store.Delete {
			return nil, nil, apiconv.Invalid("update %d is a delete; only creates and touches are allowed", i)
		} else if refusal == nil {
			refusal = engine.Validate(current, r)
		}
		if refusal == nil && u.Op == store.Create {
			if trait, stored, err := snap.Find(r.Resource, r.Relation, r.Subject); err != nil {
				return nil, nil, err
			} else if seen[r.Key()] || (stored && trait.Alive(now)) {
				refusal = &store.AlreadyExistsError{Relationship: r}
			}
		}
		if refusal != nil {
			refused = append(refused, &pembav1.RefusedItem{Index: uint64(i), Reason: status.Convert(refusal).Message()})
		} else {
			valid = append(valid, u)
			seen[r.Key()] = true
		}
	}
	return valid, refused, nil
}

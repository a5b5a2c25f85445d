package spicedb

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// maxShortCatchUp is the number of records and changes above which catching up is long work.
const maxShortCatchUp = 100

// recordFollower reads the records of revisions for a watch, as they are written.
type recordFollower struct {
	*API
	sent store.Revision // the last revision that was sent
	work int            // records and changes in the current visitRecords
}

// start finds the revision after which the watch begins; without a cursor, this is
// the newest one. It refuses a cursor from another history, or one that is too old.
func (w *recordFollower) start(ctx context.Context, cursor *v1.ZedToken) error {
	c := replica.Consistency{Mode: replica.MinimizeLatency}
	if cursor != nil {
		c = replica.Consistency{Mode: replica.AtExactSnapshot, Token: cursor.Token}
	}
	snap, err := w.Replica.AnyClock().Snapshot(ctx, c)
	if err != nil {
		return err
	}
	w.sent = snap.Revision()
	snap.Close()
	return nil
}

// next waits for a revision after w.sent, but no longer than a heartbeat. Then it
// returns w.sent.
func (w *recordFollower) next(ctx context.Context) (store.Revision, error) {
	waiting, cancel := context.WithTimeout(ctx, w.Limits.Heartbeat)
	defer cancel()
	head, err := w.Replica.WaitFor(waiting, w.sent+1)
	switch {
	case err == nil:
		return head, nil
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case waiting.Err() != nil: // no changes, or the node is cut off from them
		return w.sent, w.Replica.Stale()
	}
	return 0, err
}

// visitRecords passes the records after w.sent up to head to visit, and advances w.sent with each.
func (w *recordFollower) visitRecords(ctx context.Context, head store.Revision, visit func(context.Context, *store.RecordReader) error) error {
	snap, err := w.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		return err
	}
	defer snap.Close()
	defer backend.Rest(ctx)
	w.work = 0
	if err := w.awaitTurn(ctx); err != nil {
		return err
	}
	for record, err := range snap.Records(ctx, w.sent, w.awaitTurn) {
		if err != nil {
			return err
		}
		w.work += 1 + record.Len
		if err := visit(ctx, record); err != nil {
			return err
		}
		w.sent = record.Revision
	}
	return nil
}

// awaitTurn waits until the watch may use a processor. The turn lasts until the next send.
func (w *recordFollower) awaitTurn(ctx context.Context) error {
	return w.Resume(ctx, w.work > maxShortCatchUp)
}

package spicedb

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// transaction is one whole revision of the source.
type transaction struct {
	updates    []*v1.RelationshipUpdate
	newSchema  bool
	checkpoint bool
	position   position // after it
}

// watcher turns the responses of a watch into transactions, each once.
type watcher struct {
	source   *Source
	backoff  *migrate.Backoff
	position position
	out      chan<- transaction
}

func (w *watcher) run(ctx context.Context) error {
	err := w.backoff.Do(ctx, func() error {
		err := w.stream(ctx)
		if code := status.Code(err); code == codes.Unknown || code == codes.Aborted {
			return status.Errorf(codes.Unavailable, "the source has ended the watch: %v", err)
		}
		return err
	})
	switch {
	case ctx.Err() != nil || retry.Transient(err):
		return err
	case status.Code(err) == codes.OutOfRange:
		return recopy("the source no longer keeps the revision of the copy")
	}
	return fmt.Errorf("the source cannot be watched from the revision of the copy: %w; --replace catches up without a watch", err)
}

// checkRetained fails if the source has collected the position. On PostgreSQL a watch does
// not check that, and omits the deletes that were collected.
func (w *watcher) checkRetained(ctx context.Context) error {
	probe := &v1.ObjectReference{ObjectType: "pemba_probe", ObjectId: "probe"} // the revision is checked before the names
	_, err := v1.NewPermissionsServiceClient(w.source.conn).CheckPermission(ctx, &v1.CheckPermissionRequest{
		Consistency: exactly(w.position.token), Resource: probe, Permission: "probe", Subject: &v1.SubjectReference{Object: probe},
	})
	if code := status.Code(err); code == codes.OutOfRange || code == codes.Unknown || retry.Transient(err) {
		return err
	}
	return nil
}

func (w *watcher) stream(ctx context.Context) error {
	if err := w.checkRetained(ctx); err != nil {
		return err
	}
	stream, err := v1.NewWatchServiceClient(w.source.conn).Watch(ctx, &v1.WatchRequest{
		OptionalStartCursor: &v1.ZedToken{Token: w.position.token},
		OptionalUpdateKinds: []v1.WatchKind{
			v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS,
		},
	})
	if err != nil {
		return err
	}
	var open transaction // may be continued by the next response
	for checkpoints := false; ; {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		w.backoff.Reset()
		w.backoff.Started = true
		token := r.GetChangesThrough().GetToken()
		if open.position.token != "" && open.position.token != token {
			w.send(ctx, &open)
		}
		open = transaction{append(open.updates, r.GetUpdates()...), open.newSchema || r.GetSchemaUpdated(), r.GetIsCheckpoint(), positionOf(token)}
		// A SpiceDB without checkpoints never splits a revision.
		checkpoints = checkpoints || open.checkpoint
		if open.checkpoint || (!checkpoints && revisionOf(token) != "") {
			w.send(ctx, &open)
		}
	}
}

// send passes a transaction on, without its changes if it is a repetition, and clears it.
func (w *watcher) send(ctx context.Context, t *transaction) {
	if t.position.seen != nil && w.position.includes(t.position) {
		t.updates = nil
		t.newSchema = false
	}
	w.position = w.position.advance(t.position)
	t.position = w.position
	if ctx.Err() == nil { // nothing may follow a transaction that was dropped
		select {
		case w.out <- *t:
		case <-ctx.Done():
		}
	}
	*t = transaction{}
}

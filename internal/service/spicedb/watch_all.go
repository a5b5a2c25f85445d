package spicedb

import (
	"cmp"
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// WatchAll sends the changes of the main schema and of all stores, until the client leaves or is
// too slow. A client resumes by the index of an event, so every member and release must derive
// the same events from a record, in the same order.
func (s *API) WatchAll(r *pembav1.WatchAllRequest, stream grpc.ServerStreamingServer[pembav1.WatchAllResponse]) error {
	ctx := stream.Context()
	w := &allWatcher{recordFollower: recordFollower{API: s}, stream: stream, skip: r.AfterIndex}
	head, err := w.begin(ctx, r)
	if err != nil {
		return err
	}
	if err := stream.SendHeader(metadata.MD{}); err != nil { // heartbeats wait for it
		return err
	}
	for {
		if err := w.catchUp(ctx, head); err != nil {
			return err
		}
		if head, err = w.next(ctx); err != nil {
			return err
		}
	}
}

// allWatcher is a running WatchAll.
type allWatcher struct {
	recordFollower
	stream grpc.ServerStreamingServer[pembav1.WatchAllResponse]
	stores *openfga.History
	skip   uint64 // events of the next record that the client has

	// The next response. It may have several revisions, so that a client can sync them together.
	events []*pembav1.WatchEvent
	size   int
}

// begin sets the position, and returns a revision that has every acknowledged write.
func (w *allWatcher) begin(ctx context.Context, r *pembav1.WatchAllRequest) (store.Revision, error) {
	if r.After == nil && r.AfterIndex > 0 {
		return 0, apiconv.Invalid("after_index needs after, the token of the same event")
	}
	if err := w.start(ctx, r.After); err != nil {
		return 0, err
	}
	snap, err := w.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.Acknowledged})
	if err != nil {
		return 0, err
	}
	defer snap.Close()
	if r.After == nil {
		w.sent, _, err = snap.Retained()
	} else if r.AfterIndex > 0 {
		w.sent--
	}
	if err != nil {
		return 0, err
	}
	w.sent = max(w.sent, 1) // 0 would mean the head; the first entry of a log changes nothing
	w.stores, err = openfga.NewHistory(ctx, w.Replica, w.sent)
	return snap.Revision(), err
}

// catchUp sends the events up to head, and a checkpoint.
func (w *allWatcher) catchUp(ctx context.Context, head store.Revision) error {
	if head > w.sent {
		if err := w.visitRecords(ctx, head, w.revision); err != nil {
			return err
		}
		w.sent = head // the remaining entries of the log changed nothing
	}
	if w.skip > 0 {
		return w.wrongIndex()
	}
	return w.send(&pembav1.WatchAllResponse{Checkpoint: apiconv.FromToken(w.Replica.Token(w.sent))})
}

func (w *allWatcher) wrongIndex() error {
	return apiconv.Invalid("after_index is %d, but that revision has no later event; omit it after the last one", w.skip)
}

// revision adds the events of the main schema, and then those of the stores.
func (w *allWatcher) revision(ctx context.Context, record *store.RecordReader) error {
	if w.skip > 0 && record.Revision != w.sent+1 {
		return w.wrongIndex()
	}
	token := apiconv.FromToken(w.Replica.Token(record.Revision))
	claim := attribution.FromMetadata(record.Metadata())
	written := &pembav1.Authorship{
		Revision: uint64(record.Revision), Time: apiconv.FromTime(record.Time), Actor: record.Actor,
		OnBehalfOf: claim.OnBehalfOf, Reason: claim.Reason,
	}
	var index uint64
	add := func(e openfga.Event) error {
		index++
		if index <= w.skip {
			return nil
		}
		event, err := watchEvent(e, record.Expiry)
		if err != nil {
			return err
		}
		event.Token = token
		event.Index = index
		event.Written = written
		return w.add(ctx, event)
	}
	for change := range record.Changes(store.AllRelationships) {
		if err := add(openfga.Event{Change: &change}); err != nil {
			return err
		}
	}
	if record.Schema {
		if err := add(openfga.Event{}); err != nil {
			return err
		}
	}
	if err := cmp.Or(w.stores.Advance(ctx, record, add), record.Err()); err != nil {
		return err
	}
	if w.skip > 0 && index <= w.skip {
		return w.wrongIndex()
	}
	w.skip = 0
	if index > 0 {
		w.events[len(w.events)-1].Last = true
	}
	return nil
}

func watchEvent(e openfga.Event, expiry bool) (event *pembav1.WatchEvent, err error) {
	event = &pembav1.WatchEvent{StoreId: e.StoreID, StoreName: e.StoreName}
	switch {
	case e.StoreDeleted:
		event.Operation = pembav1.WatchEvent_OPERATION_DELETE_STORE
	case e.Change == nil:
		event.Operation = pembav1.WatchEvent_OPERATION_SCHEMA
	case e.Change.Op != store.Delete:
		event.Operation = pembav1.WatchEvent_OPERATION_TOUCH
	case expiry:
		event.Operation = pembav1.WatchEvent_OPERATION_EXPIRE
	default:
		event.Operation = pembav1.WatchEvent_OPERATION_DELETE
	}
	if e.Change != nil {
		event.Relationship, err = apiconv.FromRelationship(e.Change.Relationship)
	}
	return event, err
}

// add sends a full response before it adds the event, which may yet prove the last of its revision.
func (w *allWatcher) add(ctx context.Context, event *pembav1.WatchEvent) error {
	size := proto.Size(event)
	if len(w.events) == maxWatchUpdates || (len(w.events) > 0 && w.size+size > maxWatchBytes) {
		if err := w.send(&pembav1.WatchAllResponse{}); err != nil {
			return err
		}
		if err := w.awaitTurn(ctx); err != nil {
			return err
		}
	}
	w.events = append(w.events, event)
	w.size += size
	return nil
}

// send sends a response with the events that were added.
func (w *allWatcher) send(resp *pembav1.WatchAllResponse) error {
	resp.Events = w.events
	w.events = nil
	w.size = 0
	backend.Rest(w.stream.Context())
	err := w.stream.Send(resp)
	if err == nil {
		w.Metrics.WatchSends.Inc()
	}
	return err
}

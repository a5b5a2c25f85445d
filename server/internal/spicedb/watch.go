package spicedb

import (
	"cmp"
	"context"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// watchService is authzed.api.v1.WatchService. It reads the stored record of every
// revision. So a watch that falls behind needs no memory, and a watch can continue
// from any revision that is still kept.
type watchService struct {
	v1.UnimplementedWatchServiceServer
	*API
}

const (
	// maxWatchUpdates is the largest number of updates in one response.
	maxWatchUpdates = 1000
	// maxWatchBytes is the largest total size of these updates. Clients accept
	// messages of up to 4 MiB by default.
	maxWatchBytes = 2 << 20
)

// Watch sends all changes after a revision, until the client leaves or is too slow.
func (s *watchService) Watch(r *v1.WatchRequest, stream grpc.ServerStreamingServer[v1.WatchResponse]) error {
	return s.WatchIn("", r, stream)
}

// WatchIn is Watch for an OpenFGA store, or for the main schema if storeID is "".
func (s *API) WatchIn(storeID string, r *v1.WatchRequest, stream grpc.ServerStreamingServer[v1.WatchResponse]) error {
	var consistency *v1.Consistency
	if storeID != "" { // it may just have been created on another member
		consistency = wire.FullyConsistent
	}
	a, err := s.ReadViewIn(stream.Context(), storeID, "", consistency, nil)
	if err != nil {
		return err
	}
	current, validated := a.Engine.Schema, a.Snap.Revision()
	a.Close()
	w := &watcher{API: s, stream: stream, in: a.Store, schema: current}
	if err := w.choose(r, current); err != nil {
		return err
	}
	if err := w.start(r.OptionalStartCursor); err != nil {
		return err
	}
	if w.sent < validated { // the watch will pass each schema since then
		w.schema = &schema.Schema{}
	}
	if err := w.advanceSchema(w.sent); err != nil {
		return err
	}
	// The header tells the client that it will receive all changes from here on.
	if err := stream.SendHeader(nil); err != nil {
		return err
	}
	return w.follow()
}

// watcher is a running watch.
type watcher struct {
	*API
	stream grpc.ServerStreamingServer[v1.WatchResponse]
	in     *openfga.State // nil for the main schema

	schemas, checkpoints bool            // what to send in addition to relationship updates
	types                map[string]bool // nil: all types
	filters              []store.Filter  // none: all relationships

	sent   store.Revision // the last revision that was sent
	schema *schema.Schema // at that revision; see advanceSchema
}

// choose applies the options of the request. Relationship updates are always sent,
// whatever update kinds the request has: clients ask only for checkpoints when they
// want updates over a connection that must not be idle.
func (w *watcher) choose(r *v1.WatchRequest, current *schema.Schema) error {
	if len(r.OptionalObjectTypes) > 0 && len(r.OptionalRelationshipFilters) > 0 {
		return wire.Invalid("the watch has object types and relationship filters; specify one of them")
	}
	for _, k := range r.OptionalUpdateKinds {
		switch k {
		case v1.WatchKind_WATCH_KIND_UNSPECIFIED, v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES:
		case v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES:
			w.schemas = true
		case v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS:
			w.checkpoints = true
		default:
			return wire.Invalid("update kind %d is not one of relationship updates, schema updates and checkpoints", k)
		}
	}
	for _, name := range r.OptionalObjectTypes {
		if w.types == nil {
			w.types = map[string]bool{}
		}
		w.types[w.in.StoredType(name)] = true
	}
	for _, f := range r.OptionalRelationshipFilters {
		filter, err := w.filter(current, f)
		if err != nil {
			return err
		}
		w.filters = append(w.filters, filter)
	}
	return nil
}

func (w *watcher) filter(current *schema.Schema, f *v1.RelationshipFilter) (store.Filter, error) {
	if w.in == nil {
		return filterOf(current, f)
	}
	filter, err := wire.ToFilter(f)
	s := f.GetOptionalSubjectFilter()
	if err := cmp.Or(err, w.in.Defines(filter.ResourceType, filter.Relation), w.in.Defines(s.GetSubjectType(), s.GetOptionalRelation().GetRelation())); err != nil {
		return filter, err
	}
	return w.in.StoredFilter(filter)
}

// start finds the revision after which the watch begins; without a cursor, this is
// the newest one. It refuses a cursor from another history, or one that is too old.
func (w *watcher) start(cursor *v1.ZedToken) error {
	c := replica.Consistency{Mode: replica.MinimizeLatency}
	if cursor != nil {
		c = replica.Consistency{Mode: replica.AtExactSnapshot, Token: cursor.Token}
	}
	snap, err := w.Replica.AnyClock().Snapshot(w.stream.Context(), c)
	if err != nil {
		return err
	}
	w.sent = snap.Revision()
	snap.Close()
	return nil
}

// follow sends all changes after w.sent as they happen, and a checkpoint after each
// heartbeat without changes.
func (w *watcher) follow() error {
	ctx := w.stream.Context()
	for {
		head, err := w.next(ctx)
		if err == nil && w.in != nil {
			err = w.in.Recheck(ctx)
		}
		if err != nil {
			return err
		}
		if head == w.sent {
			if w.checkpoints {
				err = w.send(&v1.WatchResponse{IsCheckpoint: true}, w.sent)
			}
		} else {
			err = w.catchUp(ctx, head)
		}
		if err != nil {
			return err
		}
	}
}

// next waits for a revision after w.sent, but no longer than a heartbeat. Then it
// returns w.sent.
func (w *watcher) next(ctx context.Context) (store.Revision, error) {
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

// catchUp sends the revisions after w.sent up to head.
func (w *watcher) catchUp(ctx context.Context, head store.Revision) error {
	snap, err := w.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		return err
	}
	defer snap.Close()
	for record, err := range w.in.Changes(ctx, snap.Snapshot, w.sent) {
		if err != nil {
			return err
		}
		if err := w.revision(record); err != nil {
			return err
		}
		w.sent = record.Revision
	}
	if w.sent == head {
		return nil
	}
	w.sent = head // the remaining entries of the log changed nothing
	if !w.checkpoints {
		return nil
	}
	return w.send(&v1.WatchResponse{IsCheckpoint: true}, head)
}

// revision sends the changes of one revision: first the updates, then the schema,
// then the checkpoint.
func (w *watcher) revision(record *store.Record) error {
	if record.Schema {
		if err := w.advanceSchema(record.Revision); err != nil {
			return err
		}
	}
	var metadata *structpb.Struct
	var all []*structpb.Struct
	if len(record.Metadata) > 0 {
		var err error
		if metadata, err = wire.FromMetadata(record.Metadata); err != nil {
			return err
		}
		all = []*structpb.Struct{metadata}
	}
	updates, err := w.updates(record)
	if err != nil {
		return err
	}
	for part := range inParts(updates) {
		resp := &v1.WatchResponse{Updates: part, OptionalTransactionMetadata: metadata, FullRevisionMetadata: all}
		if err := w.send(resp, record.Revision); err != nil {
			return err
		}
	}
	if w.schemas && record.Schema {
		if !scope.Of(w.stream.Context()).AllTypes() { // it may describe another team's change
			metadata, all = nil, nil
		}
		resp := &v1.WatchResponse{SchemaUpdated: true, OptionalTransactionMetadata: metadata, FullRevisionMetadata: all}
		if err := w.send(resp, record.Revision); err != nil {
			return err
		}
	}
	if w.checkpoints {
		return w.send(&v1.WatchResponse{IsCheckpoint: true}, record.Revision)
	}
	return nil
}

// inParts splits updates into parts that fit into one response.
func inParts(updates []*v1.RelationshipUpdate) iter.Seq[[]*v1.RelationshipUpdate] {
	return func(yield func([]*v1.RelationshipUpdate) bool) {
		from, size := 0, 0
		for i, u := range updates {
			n := proto.Size(u)
			if i-from == maxWatchUpdates || i > from && size+n > maxWatchBytes {
				if !yield(updates[from:i:i]) {
					return
				}
				from, size = i, 0
			}
			size += n
		}
		if from < len(updates) {
			yield(updates[from:])
		}
	}
}

// updates converts the changes that the request selects.
func (w *watcher) updates(record *store.Record) ([]*v1.RelationshipUpdate, error) {
	if record.Expiry { // watches do not report expirations
		return nil, nil
	}
	var updates []*v1.RelationshipUpdate
	for i := range record.Changes {
		c := &record.Changes[i]
		if !w.selects(c) {
			continue
		}
		r, err := wire.FromRelationship(w.in.Plain(c.Relationship))
		if err != nil {
			return nil, err
		}
		op := v1.RelationshipUpdate_OPERATION_TOUCH
		if c.Op == store.Delete {
			op = v1.RelationshipUpdate_OPERATION_DELETE
		}
		updates = append(updates, &v1.RelationshipUpdate{Operation: op, Relationship: r})
	}
	return updates, nil
}

func (w *watcher) selects(c *store.Change) bool {
	if w.types != nil && !w.types[c.Relationship.Resource.Type] {
		return false
	}
	for i := range w.filters {
		if w.filters[i].Matches(&c.Relationship) {
			return true
		}
	}
	return len(w.filters) == 0
}

// send sends a response. supervise ends the stream if the client does not read for
// too long.
func (w *watcher) send(resp *v1.WatchResponse, rev store.Revision) error {
	resp.ChangesThrough = wire.FromToken(w.Replica.Token(rev))
	err := w.stream.Send(resp)
	if err == nil {
		w.Metrics.WatchSends.Inc()
	}
	return err
}

package spicedb

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// watchService is authzed.api.v1.WatchService. It streams the stored record of every
// revision. So a watch needs memory for one response, however far it falls behind, and
// can continue from any revision that is still kept.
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
	w := &watcher{recordFollower: recordFollower{API: s}, stream: stream}
	if r.OptionalStartCursor != nil { // first, because a member that lags may lack the types in the filters
		if err := w.start(stream.Context(), r.OptionalStartCursor); err != nil {
			return err
		}
	}
	var consistency *v1.Consistency
	if storeID != "" { // it may just have been created on another member
		consistency = apiconv.Acknowledged
	}
	a, err := s.ReadViewIn(stream.Context(), storeID, "", consistency, nil)
	if err != nil {
		return err
	}
	current := a.Engine.Schema
	validated := a.Snap.Revision()
	a.Close()
	w.in = a.Store
	w.schema = current
	if err := w.choose(r, current); err != nil {
		return err
	}
	if r.OptionalStartCursor == nil {
		if err := w.start(stream.Context(), nil); err != nil {
			return err
		}
	}
	if w.sent < validated { // the watch will pass each schema since then
		w.schema = &schema.Schema{}
	}
	if err := w.advanceSchema(w.sent, false); err != nil {
		return err
	}
	// The header tells the client that it will receive all changes from here on.
	header := metadata.MD{}
	if age, _ := s.Replica.Retention(); age > 0 {
		header.Set(headers.Retention, strconv.FormatFloat(age.Seconds(), 'f', -1, 64))
	}
	if err := stream.SendHeader(header); err != nil {
		return err
	}
	return w.follow()
}

// watcher is a running watch.
type watcher struct {
	recordFollower
	stream grpc.ServerStreamingServer[v1.WatchResponse]
	in     *openfga.State // nil for the main schema

	schemas, checkpoints bool            // what to send in addition to relationship updates
	types                map[string]bool // nil: all types
	filters              []store.Filter  // none: all relationships
	selector             store.Selector  // of types and filters

	schema *schema.Schema // at the last revision that was sent; see advanceSchema
}

// choose applies the options of the request. Relationship updates are always sent,
// whatever update kinds the request has: clients ask only for checkpoints when they
// want updates over a connection that must not be idle.
func (w *watcher) choose(r *v1.WatchRequest, current *schema.Schema) error {
	if len(r.OptionalObjectTypes) > 0 && len(r.OptionalRelationshipFilters) > 0 {
		return apiconv.Invalid("the watch has object types and relationship filters; specify one of them")
	}
	for _, k := range r.OptionalUpdateKinds {
		switch k {
		case v1.WatchKind_WATCH_KIND_UNSPECIFIED, v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES:
		case v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES:
			w.schemas = true
		case v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS:
			w.checkpoints = true
		default:
			return apiconv.Invalid("update kind %d is not one of relationship updates, schema updates and checkpoints", k)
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
		filters, err := apiconv.Spellings(w.stream.Context(), filter)
		if err != nil {
			return err
		}
		w.filters = append(w.filters, filters...)
	}
	selected := slices.Clone(w.filters)
	for name := range w.types {
		if name != "" { // in a filter, it would match every type
			selected = append(selected, store.Filter{Namespace: w.in.Filter().Namespace, ResourceType: name})
		}
	}
	if len(w.types)+len(w.filters) == 0 {
		selected = append(selected, w.in.Filter())
	}
	w.selector = store.Select(selected...)
	return nil
}

func (w *watcher) filter(current *schema.Schema, f *v1.RelationshipFilter) (store.Filter, error) {
	if w.in == nil {
		return filterOf(current, f)
	}
	filter, err := apiconv.ToFilter(f)
	s := f.GetOptionalSubjectFilter()
	if err := cmp.Or(err, w.in.Defines(filter.ResourceType, filter.Relation), w.in.Defines(s.GetSubjectType(), s.GetOptionalRelation().GetRelation())); err != nil {
		return filter, err
	}
	return w.in.StoredFilter(filter)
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

// catchUp sends the revisions after w.sent up to head.
func (w *watcher) catchUp(ctx context.Context, head store.Revision) error {
	if err := w.visitRecords(ctx, head, w.revision); err != nil || w.sent == head {
		return err
	}
	w.sent = head // the remaining entries of the log changed nothing
	if !w.checkpoints {
		return nil
	}
	return w.send(&v1.WatchResponse{IsCheckpoint: true}, head)
}

// revision sends the changes of one revision: first the updates, then the schema,
// then the checkpoint.
func (w *watcher) revision(ctx context.Context, record *store.RecordReader) error {
	if record.Schema {
		if err := w.advanceSchema(record.Revision, record.Len > 0); err != nil {
			return err
		}
	}
	newSchema := w.schemas && w.in.SchemaChanged(record)
	if !record.Expiry { // watches do not report expirations
		if err := w.sendUpdates(ctx, record); err != nil {
			return err
		}
	}
	err := record.Err()
	if err == nil && newSchema {
		if resp := (&v1.WatchResponse{SchemaUpdated: true}); scope.Of(ctx).AllTypes() {
			err = w.sendWithMetadata(resp, record)
		} else { // the metadata may describe another team's change
			err = w.send(resp, record.Revision)
		}
	}
	if err == nil && w.checkpoints {
		err = w.send(&v1.WatchResponse{IsCheckpoint: true}, record.Revision)
	}
	return err
}

// sendUpdates sends the selected changes, and holds only one response at a time.
func (w *watcher) sendUpdates(ctx context.Context, record *store.RecordReader) error {
	var part []*v1.RelationshipUpdate
	size := 0
	for c := range record.Changes(w.selector) {
		r, err := apiconv.FromRelationship(w.in.Plain(c.Relationship))
		if err != nil {
			return err
		}
		u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: r}
		if c.Op == store.Delete {
			u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		}
		n := updateSize(u)
		if len(part) == maxWatchUpdates || (len(part) > 0 && size+n > maxWatchBytes) {
			if err := w.sendWithMetadata(&v1.WatchResponse{Updates: part}, record); err != nil {
				return err
			}
			part = nil
			size = 0
			if err := w.awaitTurn(ctx); err != nil {
				return err
			}
		}
		part = append(part, u)
		size += n
	}
	if len(part) == 0 {
		return nil
	}
	return w.sendWithMetadata(&v1.WatchResponse{Updates: part}, record)
}

func updateSize(u *v1.RelationshipUpdate) int {
	if u.Relationship.OptionalCaveat != nil { // the generated code omits the exact form of numbers
		return proto.Size(u)
	}
	return u.SizeVT()
}

func (w *watcher) sendWithMetadata(resp *v1.WatchResponse, record *store.RecordReader) (err error) {
	if encoded := record.Metadata(); len(encoded) > 0 {
		if !attribution.FromMetadata(encoded).IsEmpty() {
			encoded[attribution.ActorKey] = record.Actor
		}
		resp.OptionalTransactionMetadata, err = apiconv.FromMetadata(encoded)
		resp.FullRevisionMetadata = []*structpb.Struct{resp.OptionalTransactionMetadata}
	}
	if err := cmp.Or(record.Err(), err); err != nil {
		return err
	}
	return w.send(resp, record.Revision)
}

// send sends a response. supervise ends the stream if the client does not read for
// too long.
func (w *watcher) send(resp *v1.WatchResponse, rev store.Revision) error {
	resp.ChangesThrough = apiconv.FromToken(w.Replica.Token(rev))
	backend.Rest(w.stream.Context())
	err := w.stream.Send(resp)
	if err == nil {
		w.Metrics.WatchSends.Inc()
	}
	return err
}

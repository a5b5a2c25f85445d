package client

import (
	"context"
	"errors"
	"io"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Change is what one transaction changed. Expirations are not changes.
type Change struct {
	Touched, Deleted []Relationship
	SchemaChanged    bool
	Token            Token // resumes a watch after this change
}

// Watch iterates over the changes after a revision that match any of the filters, or over all.
// An empty token means the start of the iteration. Each change is delivered once, in order, also
// across a failover. Unless the caller stops it, the iteration ends with an error.
func (c *Client) Watch(ctx context.Context, after Token, filters ...Filter) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		w := watcher{position: after}
		for _, f := range filters {
			filter, err := f.message()
			if err != nil {
				yield(Change{}, err)
				return
			}
			w.filters = append(w.filters, filter)
		}
		for {
			change, err := call(ctx, c, func(conn grpc.ClientConnInterface) (Change, error) { return w.next(ctx, conn) })
			if err == nil && len(change.Touched)+len(change.Deleted) == 0 && !change.SchemaChanged {
				continue
			}
			if !yield(change, err) || err != nil {
				return
			}
		}
	}
}

// watcher advances only at checkpoints, because a revision can span several responses.
type watcher struct {
	filters  []*v1.RelationshipFilter
	position Token
	stream   grpc.ServerStreamingClient[v1.WatchResponse] // nil after a failure
}

// next returns the changes up to the next checkpoint. It uses conn if it needs a new stream.
func (w *watcher) next(ctx context.Context, conn grpc.ClientConnInterface) (Change, error) {
	if w.stream == nil {
		if err := w.open(ctx, conn); err != nil {
			return Change{}, err
		}
	}
	var change Change
	for {
		r, err := w.stream.Recv()
		if errors.Is(err, io.EOF) {
			err = status.Error(codes.Unavailable, "the server ended the watch")
		}
		if err != nil {
			w.stream = nil
			return Change{}, err
		}
		for _, u := range r.Updates {
			if u.Operation == v1.RelationshipUpdate_OPERATION_DELETE {
				change.Deleted = append(change.Deleted, relationshipOf(u.Relationship))
			} else {
				change.Touched = append(change.Touched, relationshipOf(u.Relationship))
			}
		}
		change.SchemaChanged = change.SchemaChanged || r.SchemaUpdated
		if r.IsCheckpoint {
			w.position = Token(r.ChangesThrough.GetToken())
			change.Token = w.position
			return change, nil
		}
	}
}

func (w *watcher) open(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
	if w.position == "" { // a failure before the first checkpoint would otherwise skip changes
		empty := &v1.CheckBulkPermissionsRequest{Consistency: Token("").consistency()}
		answer, err := v1.NewPermissionsServiceClient(conn).CheckBulkPermissions(ctx, empty)
		if err != nil {
			return err
		}
		w.position = Token(answer.CheckedAt.GetToken())
	}
	w.stream, err = v1.NewWatchServiceClient(conn).Watch(ctx, &v1.WatchRequest{
		OptionalStartCursor: &v1.ZedToken{Token: string(w.position)}, OptionalRelationshipFilters: w.filters,
		OptionalUpdateKinds: []v1.WatchKind{
			v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS,
		},
	})
	return err
}

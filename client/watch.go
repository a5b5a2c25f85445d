package client

import (
	"context"
	"errors"
	"io"
	"iter"
	"strconv"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/liveness"
)

// Change is what one transaction changed. Expirations are not changes.
type Change struct {
	Touched, Deleted []Relationship
	SchemaChanged    bool
	Token            Token // resumes a watch after this change

	// OnBehalfOf and Reason are what the writer has claimed. If either is set, Actor names its key.
	Actor, OnBehalfOf, Reason string
}

// maxUnreported is how long a watch keeps a newer position to itself. It is long enough that a
// loop which acts on every Change rarely acts in vain.
const maxUnreported = time.Minute

// Watch iterates over the changes after a revision that match any of the filters, or over all.
// An empty token means the start of the iteration. Each change is delivered once, in order, also
// across a failover or a long pause of the caller. Unless the caller stops it, the iteration ends
// with an error; OUT_OF_RANGE means that the token is older than the server's retention.
//
// If the server is silent for 5 s, or a proxy resets the stream, Watch reconnects.
//
// While other relationships change, Watch yields a Change with only a Token every minute, or four
// times per retention if that is shorter. The caller's last token therefore stays valid.
//
// If the credential of an established watch is refused, it reconnects once, with the current result
// of Config.KeyFunc. If no member answers and the caller has no token yet, a Change with only a
// Token precedes the error.
func (c *Client) Watch(ctx context.Context, after Token, filters ...Filter) iter.Seq2[Change, error] {
	return c.watch(ctx, after, filters, false)
}

// WatchWithStart is Watch, but first yields a Change with only the Token after which it starts.
// A caller that has no token can thus resume even if it stops before anything has changed.
func (c *Client) WatchWithStart(ctx context.Context, after Token, filters ...Filter) iter.Seq2[Change, error] {
	return c.watch(ctx, after, filters, true)
}

func (c *Client) watch(ctx context.Context, after Token, filters []Filter, reportStart bool) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		c := c.pinned()
		w, err := newWatcher(ctx, c, after, filters)
		if err != nil {
			yield(Change{}, err)
			return
		}
		if reportStart {
			w.reported = w.position
			if !yield(Change{Token: w.position}, nil) {
				return
			}
		}
		for {
			change, err := call(ctx, c, func(conn grpc.ClientConnInterface) (Change, error) { return w.next(ctx, conn) })
			if retry.RefusedKey(err) && w.established && !w.refused {
				w.refused = true
				continue
			}
			if errors.Is(err, errStalled) || (err == nil && !w.report(change)) {
				continue
			}
			// Without a token, the caller's next watch would skip the changes during the outage.
			needsToken := w.reported == "" && retryable(err) && ctx.Err() == nil
			if needsToken && !yield(Change{Token: w.position}, nil) {
				return
			}
			if !yield(change, err) || err != nil {
				return
			}
		}
	}
}

// errStalled means that the server has ended a stream that the caller did not read for too long.
var errStalled = errors.New("the watch stalled")

// watcher advances only at checkpoints, because a revision can span several responses.
type watcher struct {
	filters  []*v1.RelationshipFilter
	position Token
	monitor  liveness.Monitor
	stream   grpc.ServerStreamingClient[v1.WatchResponse] // nil after a failure
	advanced bool                                         // the stream has delivered a checkpoint

	established bool // a server has accepted the watch
	refused     bool // its credential was refused since the last checkpoint

	reported        Token         // the last that the caller has
	unreportedSince time.Time     // when the position moved on from it; zero if it has not
	interval        time.Duration // after which the caller gets the position
}

func newWatcher(ctx context.Context, c *Client, after Token, filters []Filter) (w *watcher, err error) {
	w = &watcher{position: after, reported: after}
	for _, f := range filters {
		filter, err := f.message()
		if err != nil {
			return nil, err
		}
		w.filters = append(w.filters, filter)
	}
	if after == "" { // a failure before the first checkpoint would otherwise skip changes
		w.position, err = call(ctx, c, func(conn grpc.ClientConnInterface) (Token, error) {
			return after.revision(ctx, liveness.Reads{ClientConnInterface: conn})
		})
	}
	return w, err
}

// report decides whether the caller gets a change.
func (w *watcher) report(change Change) bool {
	if len(change.Touched)+len(change.Deleted) == 0 && !change.SchemaChanged {
		if change.Token == w.reported {
			return false
		}
		if w.unreportedSince.IsZero() {
			w.unreportedSince = time.Now()
		}
		if time.Since(w.unreportedSince) < w.interval {
			return false
		}
	}
	w.reported = change.Token
	w.unreportedSince = time.Time{}
	return true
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
		if w.advanced && status.Code(err) == codes.ResourceExhausted && !retryable(err) {
			err = errStalled // the same error on a new stream is a limit, and ends the watch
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
		if metadata := r.OptionalTransactionMetadata; metadata != nil {
			actor, claim := attribution.FromWatch(metadata.AsMap())
			change.Actor = actor
			change.OnBehalfOf = claim.OnBehalfOf
			change.Reason = claim.Reason
		}
		change.SchemaChanged = change.SchemaChanged || r.SchemaUpdated
		if r.IsCheckpoint {
			w.position = Token(r.ChangesThrough.GetToken())
			w.monitor.Checkpoint()
			w.advanced = true
			w.established = true
			w.refused = false
			change.Token = w.position
			return change, nil
		}
	}
}

func (w *watcher) open(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
	w.advanced = false
	request := &v1.WatchRequest{
		OptionalStartCursor: &v1.ZedToken{Token: string(w.position)}, OptionalRelationshipFilters: w.filters,
		OptionalUpdateKinds: []v1.WatchKind{
			v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS,
		},
	}
	w.stream, err = liveness.Open(ctx, &w.monitor, func(ctx context.Context) (v1.WatchService_WatchClient, error) {
		return v1.NewWatchServiceClient(conn).Watch(ctx, request)
	})
	if err != nil {
		return err
	}
	w.interval = maxUnreported
	header, _ := w.stream.Header() // Recv reports the error
	w.established = w.established || len(header) > 0
	for _, text := range header.Get(headers.Retention) {
		if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds/4 < maxUnreported.Seconds() {
			w.interval = time.Duration(seconds / 4 * float64(time.Second))
		}
	}
	return nil
}

package backend

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"math"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/replica"
)

// Kinds of work. Long work can take many milliseconds; streams count as long,
// because they may also wait for their client. Short work that takes too long
// becomes long work.
const (
	ShortWork = false
	LongWork  = true
)

// Work waits until the call of ctx may use a processor. The caller must call done
// at the end. Until then, the call may wait only in a send to its client or in
// whileAway, which give up its place. Any other wait would block others, and count as use.
func (s *Backend) Work(ctx context.Context, isLong bool) (done func(), err error) {
	t := turnOf(ctx)
	if t == nil || t.Entered() {
		return func() {}, nil
	}
	err = s.turns.Enter(ctx, t, s.CallerOf(ctx), isLong)
	if full, ok := errors.AsType[*fairqueue.FullError](err); ok {
		err = s.Overloaded(&apiconv.Denial{Code: codes.ResourceExhausted, Why: "share", Msg: full.Error(), Retry: full.Retry})
	}
	return t.Leave, err
}

// Resume is Work and Pause for a stream that is already established, so it is never refused.
// The stream calls Rest before it waits for its client or for changes.
func (s *Backend) Resume(ctx context.Context, isLong bool) error {
	if t := turnOf(ctx); t != nil && !t.Entered() {
		return cmp.Or(s.turns.Resume(ctx, t, s.CallerOf(ctx), isLong), ctx.Err())
	}
	return Pause(ctx)
}

// Rest ends the turn that Resume began, if any.
func Rest(ctx context.Context) {
	if t := turnOf(ctx); t != nil {
		t.Leave()
	}
}

// Pause lets other calls continue if it is their turn.
func Pause(ctx context.Context) error {
	if t := turnOf(ctx); t != nil {
		return t.Pause(ctx)
	}
	return ctx.Err()
}

// pacerWithin returns a pacer for a call. It stops pausing after a twentieth of the call's remaining
// time, because a large job may need nearly all of that.
func pacerWithin(ctx context.Context) *cpushare.Pacer {
	began := time.Now()
	remaining := time.Duration(math.MaxInt64)
	if c := CallOf(ctx); c != nil && c.Timeout > 0 {
		remaining = c.Timeout - began.Sub(c.Start)
	}
	if deadline, ok := ctx.Deadline(); ok {
		remaining = min(remaining, deadline.Sub(began))
	}
	return &cpushare.Pacer{Urgent: func() bool { return ctx.Err() != nil || time.Since(began) > remaining/20 }}
}

// Deferrable returns a Pause for a call that may be delayed for other requests, such as a backup.
func Deferrable(ctx context.Context) (pause func() error) {
	pacer := pacerWithin(ctx)
	t := cmp.Or(turnOf(ctx), &fairqueue.Turn{})
	return func() error {
		t.Away()
		pacer.Pause()
		return t.Back(ctx)
	}
}

// whileAway gives up the place of a working call while it waits for a revision.
func whileAway(ctx context.Context, await func(context.Context) (*replica.Snapshot, error)) (*replica.Snapshot, error) {
	t := turnOf(ctx)
	if t == nil || !t.Entered() {
		return await(ctx)
	}
	t.Away()
	snap, err := await(InBackground(ctx)) // a wait within this one must not give the place up again
	if back := t.Back(ctx); back != nil && err == nil {
		snap.Close()
		return nil, back
	}
	return snap, err
}

// turnKey is the key of the *fairqueue.Turn that the goroutine of a context may use.
type turnKey struct{}

// InBackground returns the context for a goroutine that runs while its call may take turns,
// because a turn belongs to a single goroutine.
func InBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, turnKey{}, (*fairqueue.Turn)(nil))
}

// turnOf returns the turn of the call of ctx. It is nil outside a call, and in the background.
func turnOf(ctx context.Context) *fairqueue.Turn {
	t, _ := ctx.Value(turnKey{}).(*fairqueue.Turn)
	return t
}

// CallerOf returns the caller for fair scheduling: the name of the key or person,
// and the network of the address.
func (s *Backend) CallerOf(ctx context.Context) fairqueue.Caller {
	c := CallOf(ctx)
	if !c.by.Address.IsValid() {
		c.by = fairqueue.Caller{Key: c.Caller, Address: throttle.Network(s.From(ctx)).Addr()}
		if c.Caller == PresharedName { // all preshared keys have the same name, so add a hash to distinguish them
			hash := maphash.String(s.seed, apiconv.Header(ctx, "authorization"))
			c.by.Key += string(strconv.AppendUint(make([]byte, 0, 16), hash, 16))
		}
	}
	return c.by
}

// PresharedName is the name of all keys that were given without a name. Because
// they share it, a client can change its key and still retry earlier requests with
// their idempotency keys.
const PresharedName = "preshared"

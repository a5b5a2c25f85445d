package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// members spreads calls over a cluster.
//
// A member that fails gets no calls until the delay that it requested has passed and it has
// answered a probe, or all others have failed too. The probe runs in the background, so that no
// call has to wait for a member that still hangs.
type members struct {
	all  []*member
	turn atomic.Uint64
}

type member struct {
	conn grpc.ClientConnInterface

	mu        sync.Mutex
	state     condition // never delayed, which follows from retryAt
	retryAt   time.Time // the end of the last delay that it requested
	nextProbe time.Time // the earliest time for one after a failure
	lastProbe *probe
}

// condition orders members by preference.
type condition int

const (
	healthy condition = iota
	failed
	delayed // has requested a delay that has not passed
	silent  // has not answered, so that asking it may take the whole deadline
)

func newMembers(conns ...grpc.ClientConnInterface) *members {
	ms := &members{}
	for _, conn := range conns {
		ms.all = append(ms.all, &member{conn: conn})
	}
	ms.turn.Store(uint64(rand.Uint32())) // programs that make one call must not all use the first member
	return ms
}

// choose returns the next of the members in the best condition that f allows, or nil.
func (ms *members) choose(ctx context.Context, f *failover) *member {
	best := silent
	candidates := make([]*member, 0, 8)
	for _, m := range ms.all {
		c := m.condition()
		if len(ms.all) > 1 && (c == failed || c == silent) {
			m.probeIfDue(ctx)
		}
		if c > best || !f.allows(m) {
			continue
		}
		if c < best {
			best = c
			candidates = candidates[:0]
		}
		candidates = append(candidates, m)
	}
	if len(candidates) == 0 {
		return nil
	}
	return candidates[ms.turn.Add(1)%uint64(len(candidates))]
}

func (m *member) condition() condition {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Now().Before(m.retryAt) {
		return max(m.state, delayed)
	}
	return m.state
}

// observe records the result of a call, and reports whether the member has failed.
func (m *member) observe(err error) bool {
	var state condition
	switch {
	case err == nil:
		state = healthy
	case errors.Is(err, errHung), status.Code(err) == codes.DeadlineExceeded:
		state = silent
	case retryable(err):
		state = failed
	default:
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if state == failed {
		m.retryAt = time.Now().Add(retry.RequestedPause(err))
	}
	if state != healthy && m.state == healthy {
		m.nextProbe = time.Now().Add(probeInterval)
	}
	m.state = state
	return state != healthy
}

// suspect records that a caller gave up before any response. That may be the only sign of a hung
// member, but is usually harmless, so the probe is not postponed.
func (m *member) suspect() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = silent
}

// Invoke implements grpc.ClientConnInterface.
func (ms *members) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) (err error) {
	if len(ms.all) == 1 {
		return ms.all[0].conn.Invoke(ctx, method, request, reply, options...)
	}
	var f failover
	for range ms.all {
		m := ms.choose(ctx, &f)
		f.asked = append(f.asked, m)
		var reached peer.Peer
		err = m.conn.Invoke(ctx, method, request, reply, append(slices.Clip(options), grpc.Peer(&reached))...)
		m.observe(err)
		if status.Code(err) != codes.Unavailable || reached.Addr != nil {
			break
		}
	}
	return err
}

// NewStream implements grpc.ClientConnInterface. A stream that was not opened has sent no request.
func (ms *members) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (_ grpc.ClientStream, err error) {
	var f failover
	for range ms.all {
		m := ms.choose(ctx, &f)
		f.asked = append(f.asked, m)
		var stream grpc.ClientStream
		stream, err = m.conn.NewStream(ctx, desc, method, options...)
		if err == nil {
			return observedStream{stream, m}, nil
		}
		m.observe(err)
		if status.Code(err) != codes.Unavailable {
			break
		}
	}
	return nil, err
}

type observedStream struct {
	grpc.ClientStream
	member *member
}

// RecvMsg implements grpc.ClientStream.
func (s observedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if err != nil { // a message may have been buffered before the member failed
		s.member.observe(err)
	}
	return err
}

// affinity keeps the calls of one iteration on one member until that fails: the member has the
// stream of a watch, or has cached the candidates of a lookup. It is not safe for concurrent use.
type affinity struct{ member *member }

// pinned returns a client for one iteration.
func (c *Client) pinned() *Client {
	derived := c.derive()
	derived.affinity = &affinity{}
	return derived
}

func (a *affinity) choose(ctx context.Context, from *members, f *failover) *member {
	if a == nil {
		return from.choose(ctx, f)
	}
	if a.member == nil {
		a.member = from.choose(ctx, f)
	}
	return a.member
}

func (a *affinity) release() {
	if a != nil {
		a.member = nil
	}
}

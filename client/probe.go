package client

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// probeInterval is the time between the probes of a failed member, and their timeout.
const probeInterval = time.Second

// probe is a default read, which a member that is cut off from the leader cannot serve
// although it is still ready.
type probe struct {
	began time.Time
	done  chan struct{}
	code  codes.Code // set before done is closed
}

// probeIfDue lets a member that has recovered receive calls again.
func (m *member) probeIfDue(ctx context.Context) {
	m.mu.Lock()
	due := !time.Now().Before(m.nextProbe)
	m.mu.Unlock()
	if due {
		m.probe(ctx, probeInterval)
	}
}

// probe starts a probe, unless the last began within maxAge. Calls share probes, because each
// costs a unit of the key's rate.
func (m *member) probe(ctx context.Context, maxAge time.Duration) *probe {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lastProbe != nil && time.Since(m.lastProbe.began) < maxAge {
		return m.lastProbe
	}
	p := &probe{began: time.Now(), done: make(chan struct{})}
	m.lastProbe = p
	// The caller's context may hold its credentials, but its other headers are for its own call.
	outgoing, _ := metadata.FromOutgoingContext(ctx)
	ctx = metadata.NewOutgoingContext(context.WithoutCancel(ctx), metadata.MD{"authorization": outgoing["authorization"]})
	go func() {
		defer close(p.done)
		ctx, cancel := context.WithTimeout(ctx, probeInterval)
		defer cancel()
		_, err := Token("").revision(ctx, headers.PreferAcknowledged(m.conn))
		p.code = status.Code(err)
		if !m.observe(err) {
			m.observe(nil) // a refused credential is an answer too
		}
	}()
	return p
}

// await returns the result of the probe, or DEADLINE_EXCEEDED if it has none by the deadline.
func (p *probe) await(deadline time.Time) codes.Code {
	select {
	case <-p.done:
	case <-time.After(time.Until(deadline)):
	}
	select {
	case <-p.done: // also if the deadline had already passed
		return p.code
	default:
		return codes.DeadlineExceeded
	}
}

// hangs tells a member that hangs from a request that is slow: it does not answer a probe within
// limit, while another answers in half of that.
func (ms *members) hangs(ctx context.Context, m *member, limit time.Duration) bool {
	own := m.probe(ctx, limit)
	if own.await(own.began.Add(limit)) != codes.DeadlineExceeded {
		return false
	}
	answers := make(chan codes.Code, len(ms.all))
	for _, other := range ms.all {
		if other != m {
			p := other.probe(ctx, limit/2)
			go func() { answers <- p.await(p.began.Add(limit / 2)) }()
		}
	}
	for range len(ms.all) - 1 {
		if code := <-answers; code != codes.Unavailable && code != codes.DeadlineExceeded {
			return true
		}
	}
	return false
}

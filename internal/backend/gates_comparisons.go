package backend

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/scope"
)

// Limits of concurrent comparisons, for previews and for listings each. A scoped key has one,
// because it cannot use the console, which explains differences beside a running comparison.
const (
	maxComparisons       = 4
	maxCallerComparisons = 2
	maxScopedComparisons = 3 // of all scoped keys together

	// Both kinds together get only one slot more, because a comparison may take an eighth of
	// the memory. That slot is enough to keep either kind from shutting out the other.
	extraComparisons = 1

	comparisonWait = 5 * time.Second
	unreadAfter    = 2 * time.Second        // a send that takes this long means that the client does not read
	unreadPoll     = 100 * time.Millisecond // how often a waiting preview looks for such a client
)

var (
	errComparisons = refusal("comparisons", "the server allows at most %d concurrent access comparisons: %d per caller, 1 per scoped key, and %d for all scoped keys; try again",
		maxComparisons, maxCallerComparisons, maxScopedComparisons)
	errListings = refusal("comparisons", "the server allows at most %d concurrent lists of access or of its differences: %d per caller, 1 per scoped key, and %d for all scoped keys; try again",
		maxComparisons, maxCallerComparisons, maxScopedComparisons)
	errAllComparisons = refusal("comparisons", "the server allows at most %d concurrent access comparisons and lists together, and %d for all scoped keys; try again",
		maxComparisons+extraComparisons, maxScopedComparisons+extraComparisons)

	errUnread = &apiconv.Denial{Code: codes.ResourceExhausted, Why: "stalled",
		Msg: "the comparison was ended because the client did not read while another comparison needed its slot; repeat it, and write the output to a file"}
)

// comparisonGate shares the slots for comparisons among callers.
//
// A listing lasts as long as its client takes to read it, so listings are counted apart from
// previews, which somebody waits for before a change.
//
// # Invariants
//
//   - The slots never exceed the limits, and a comparison holds memory and files only while it
//     has a slot. A preview that takes over a slot begins when its former holder has left.
//   - A comparison loses its slot only during a send that has lasted for unreadAfter, and only
//     to a preview that would otherwise have to wait.
type comparisonGate struct {
	mu    sync.Mutex
	slots []*ComparisonSlot
	freed chan struct{} // closed when a holder leaves
}

// slotHolder has no address, because one key can use many.
type slotHolder struct {
	key     string
	scoped  bool
	listing bool
}

// ComparisonSlot allows one comparison to run. It must be used by a single goroutine.
type ComparisonSlot struct {
	gate    *comparisonGate
	holder  slotHolder
	lost    chan struct{} // closed when a preview takes over the slot
	left    chan struct{} // closed by Leave
	sending time.Time     // the start of the current send, or zero; guarded by gate.mu
	sends   sync.WaitGroup
}

// EnterComparison waits briefly for a slot. Unless it fails, the caller must call Leave.
func (s *Backend) EnterComparison(ctx context.Context, listing bool) (*ComparisonSlot, error) {
	who := slotHolder{key: s.CallerOf(ctx).Key, scoped: scope.Of(ctx) != nil, listing: listing}
	slot, err := s.Gates.comparisons.enter(ctx, who, min(comparisonWait, s.Limits.StreamTimeout/4))
	return slot, s.Overloaded(err)
}

// SendComparison calls send, and gives up the turn of the call meanwhile. If the slot is lost, it
// fails while send still runs. What send uses must therefore stay valid until Leave has returned.
func (s *Backend) SendComparison(ctx context.Context, slot *ComparisonSlot, send func() error) error {
	Rest(ctx) // also keeps send, which runs in another goroutine, from using the turn
	if err := slot.send(send); err != nil {
		return s.Overloaded(err)
	}
	return s.Resume(ctx, LongWork)
}

func (g *comparisonGate) enter(ctx context.Context, who slotHolder, wait time.Duration) (*ComparisonSlot, error) {
	slot := &ComparisonSlot{gate: g, holder: who, lost: make(chan struct{}), left: make(chan struct{})}
	timeout := time.After(wait)
	for {
		former, freed, refused := g.take(slot)
		if former != nil {
			<-former.left // its comparison only has to return
		}
		if refused == nil {
			return slot, nil
		}
		select {
		case <-freed:
		case <-time.After(unreadPoll):
		case <-timeout:
			return nil, refused
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// take adds a slot, and returns the one that it has replaced, if any. With a refusal, it returns
// a channel to wait for.
func (g *comparisonGate) take(slot *ComparisonSlot) (former *ComparisonSlot, freed <-chan struct{}, refused error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	refused = g.refusal(slot.holder, nil)
	if refused == nil {
		g.slots = append(g.slots, slot)
		return nil, nil, nil
	}
	if unread := g.longestUnread(slot.holder); unread != nil {
		g.slots[slices.Index(g.slots, unread)] = slot
		close(unread.lost)
		return unread, nil, nil
	}
	if g.freed == nil {
		g.freed = make(chan struct{})
	}
	return nil, g.freed, refused
}

// refusal returns the limit that keeps a caller out, or nil. It does not count the slot without.
func (g *comparisonGate) refusal(who slotHolder, without *ComparisonSlot) error {
	var all, allScoped, kind, kindScoped, own int
	for _, slot := range g.slots {
		if slot == without {
			continue
		}
		h := slot.holder
		all++
		if h.scoped {
			allScoped++
		}
		if h.listing != who.listing {
			continue
		}
		kind++
		if h.scoped {
			kindScoped++
		}
		if h == who {
			own++
		}
	}
	full := kind >= maxComparisons || own >= maxCallerComparisons || (who.scoped && (own > 0 || kindScoped >= maxScopedComparisons))
	switch {
	case full && who.listing:
		return errListings
	case full:
		return errComparisons
	case all >= maxComparisons+extraComparisons, who.scoped && allScoped >= maxScopedComparisons+extraComparisons:
		return errAllComparisons
	}
	return nil
}

// longestUnread returns the slot that a caller may take over, or nil.
func (g *comparisonGate) longestUnread(who slotHolder) (longest *ComparisonSlot) {
	if who.listing {
		return nil
	}
	for _, slot := range g.slots {
		if slot.sending.IsZero() || time.Since(slot.sending) < unreadAfter || g.refusal(who, slot) != nil {
			continue
		}
		if longest == nil || slot.sending.Before(longest.sending) {
			longest = slot
		}
	}
	return longest
}

// send needs a goroutine, because only the end of the stream interrupts a blocked send.
func (c *ComparisonSlot) send(send func() error) error {
	if !c.setSending(time.Now()) {
		return errUnread
	}
	sent := make(chan error, 1)
	c.sends.Go(func() { sent <- send() })
	var err error
	select {
	case err = <-sent:
	case <-c.lost:
	}
	if !c.setSending(time.Time{}) {
		return errUnread
	}
	return err
}

// setSending reports whether the slot is still held.
func (c *ComparisonSlot) setSending(since time.Time) bool {
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	c.sending = since
	return slices.Contains(c.gate.slots, c)
}

// Leave frees the slot, and then waits for a send that is still blocked.
func (c *ComparisonSlot) Leave() {
	g := c.gate
	g.mu.Lock()
	g.slots = slices.DeleteFunc(g.slots, func(slot *ComparisonSlot) bool { return slot == c })
	if g.freed != nil {
		close(g.freed)
		g.freed = nil
	}
	g.mu.Unlock()
	close(c.left)
	c.sends.Wait()
}

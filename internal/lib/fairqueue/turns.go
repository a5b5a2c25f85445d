// Package fairqueue shares the processors of a server fairly among its callers.
//
// Go runs all goroutines that are ready, each for a short time in turn, so a short
// call has to wait for every long one that has started. Here, only a few calls work
// at the same time. The others wait in a queue, and the caller that has recently
// used the least time is next. From time to time, a long call gives up its place if it
// is another call's turn. While there is room, no call waits. The time that a call
// waits, for its turn or between Away and Back, never counts as use.
//
// The package does not depend on requests or authentication. Start reading with
// Queue; shares.go decides whose turn it is, and package cpushare keeps Go and the
// operating system from delaying short calls.
package fairqueue

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// Slice is how long a call works before it checks whether it is another call's
// turn.
const Slice = 2 * time.Millisecond

// Config configures a Queue. A zero field means its default.
type Config struct {
	Long    int           // long calls that can work at the same time; default: one for each processor
	Short   int           // short calls that can work at the same time, in addition; default: 8 for each processor
	MaxWait time.Duration // longest expected wait for which a call is accepted; default 30 s
}

// Queue decides which calls may work. It is safe for concurrent use.
type Queue struct {
	config Config

	mu          sync.Mutex
	shares      shares
	lines       []*line     // lines with waiting calls
	waits       [2]int      // waiting calls, by kind
	number      uint64      // of the last call that had to wait
	short       int         // number of working short calls
	long        []*Turn     // working long calls
	paused      int         // waiting calls that were interrupted
	longWaiting atomic.Bool // long calls are waiting
}

// New returns an empty Queue.
func New(c Config) *Queue {
	if c.Long <= 0 {
		c.Long = Processors()
	}
	if c.Short <= 0 {
		c.Short = 8 * Processors()
	}
	if c.MaxWait <= 0 {
		c.MaxWait = 30 * time.Second
	}
	return &Queue{config: c, shares: newShares()}
}

// FullError refuses a call that would have to wait too long.
type FullError struct {
	Wait  time.Duration // expected wait
	Retry time.Duration // when to try again
}

func (e *FullError) Error() string {
	return fmt.Sprintf("this caller has too many requests in progress: another would wait about %v; try again later, or reduce concurrency", e.Wait.Round(100*time.Millisecond))
}

// Turn is the state of one call in the queue. It must be used by a single
// goroutine.
type Turn struct {
	queue   *Queue
	line    *line // nil: the call is not in the queue
	kind    kind
	begun   bool // the call has worked before
	resumed bool // the call is never refused
	works   bool
	since   time.Time     // start of the work that is not charged yet
	spent   time.Duration // time charged since Enter

	// While away is out, the goroutine that takes the place may use the other fields.
	away atomic.Uint32 // here, out or taken
	left time.Time     // when Away was called
}

// kind distinguishes short and long calls.
type kind uint8

const (
	short kind = iota
	long
)

// States of a call that has been given a place.
const (
	here  = iota
	out   // waits for something other than a processor; another call can take its place
	taken // another call has taken its place
)

// maxPaused is the number of interrupted calls at which long calls are no longer
// interrupted, because they hold memory while they wait. Calls that come back are not
// counted: they held their memory while they were away, and slow readers could
// otherwise keep everybody's long calls from taking turns.
const maxPaused = 64

// Enter waits until a call may work. Errors are *FullError and those of ctx.
func (q *Queue) Enter(ctx context.Context, t *Turn, who Caller, isLong bool) error {
	q.mu.Lock()
	t.queue = q
	t.line = q.shares.enter(who)
	t.spent = 0
	t.kind = short
	if isLong {
		t.kind = long
	}
	if t.begun {
		return q.admit(ctx, t, continuing)
	}
	return q.admit(ctx, t, starting)
}

// Resume is Enter for the next step of a long-lived call. It is never refused. The call waits
// like a new one, not like a paused one, because it holds little memory between steps.
func (q *Queue) Resume(ctx context.Context, t *Turn, who Caller, isLong bool) error {
	t.begun = false
	t.resumed = true
	return q.Enter(ctx, t, who, isLong)
}

// admit waits until a call may work. It is called with the lock held, and releases
// it. On an error, the call has left the queue.
func (q *Queue) admit(ctx context.Context, t *Turn, at stage) error {
	if q.waits[t.kind] == 0 && q.room(t.kind) {
		q.begin(t)
		q.mu.Unlock()
		return nil
	}
	if wait := q.expected(t); at == starting && !t.resumed && (wait > q.config.MaxWait || late(ctx, wait)) {
		q.leave(t)
		q.mu.Unlock()
		return &FullError{Wait: wait, Retry: min(max(wait/2, 500*time.Millisecond), q.config.MaxWait)}
	}
	q.number++
	w := &waiter{turn: t, stage: at, number: q.number, ready: make(chan struct{})}
	q.join(w)
	q.hand()
	q.mu.Unlock()
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.works { // it was admitted at the same moment
		q.end(t)
	} else {
		q.remove(w)
	}
	q.leave(t)
	q.hand()
	return ctx.Err()
}

// late reports whether the deadline of the caller would pass during the wait.
func late(ctx context.Context, wait time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ok && wait > time.Second && time.Until(deadline) < wait
}

// expected estimates how long a new call would wait. It assumes that all waiting
// callers get equal shares, and that calls take as long as recently.
func (q *Queue) expected(t *Turn) time.Duration {
	places := q.config.Short
	if t.kind == long {
		places = q.config.Long
	}
	k := t.line.key
	rivals := map[*key]bool{t.line.key: true}
	for _, l := range q.lines {
		rivals[l.key] = true
	}
	return k.typical[t.kind] * time.Duration(k.waits[t.kind]*len(rivals)) / time.Duration(places)
}

// room reports whether one more call of a kind may work. If necessary, it takes the
// place of a long call that is away.
func (q *Queue) room(k kind) bool {
	if k == short {
		return q.short < q.config.Short
	}
	if len(q.long) < q.config.Long {
		return true
	}
	for _, t := range q.long {
		if t.away.CompareAndSwap(out, taken) {
			q.end(t)
			return true
		}
	}
	return false
}

// begin lets a call work.
func (q *Queue) begin(t *Turn) {
	t.works = true
	t.begun = true
	t.since = time.Now()
	t.away.Store(here)
	if t.kind == long {
		q.long = append(q.long, t)
		cpushare.KeepSpare()
	} else {
		q.short++
		cpushare.NoteShortRequest(t.since)
	}
}

// end stops the work of a call.
func (q *Queue) end(t *Turn) {
	q.charge(t)
	t.works = false
	if t.kind == long {
		i := slices.Index(q.long, t)
		q.long = slices.Delete(q.long, i, i+1)
	} else {
		q.short--
	}
}

// charge adds the time that a call has worked to its caller.
func (q *Queue) charge(t *Turn) {
	now := time.Now()
	worked := now.Sub(t.since)
	if t.away.Load() != here {
		worked = t.left.Sub(t.since)
	}
	q.shares.charge(t.line, now, worked)
	t.spent += worked
	t.since = now
}

// leave removes a call that does not work.
func (q *Queue) leave(t *Turn) {
	q.shares.leave(t.line)
	t.line = nil
}

// hand lets waiting calls work while there is room.
func (q *Queue) hand() {
	for k := range q.waits {
		for q.waits[k] > 0 && q.room(kind(k)) {
			w := q.next(kind(k))
			q.remove(w)
			q.begin(w.turn)
			close(w.ready)
		}
	}
}

// Entered reports whether the call is in the queue.
func (t *Turn) Entered() bool { return t.line != nil }

// Leave ends the turn. The call may enter again.
func (t *Turn) Leave() {
	if t.line == nil {
		return
	}
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.works {
		q.end(t)
	}
	t.line.key.learn(t.kind, t.spent)
	q.leave(t)
	q.hand()
}

// Pause must be called regularly by a long call. If the call has worked for a slice
// and it is another call's turn, Pause waits until this call may continue.
func (t *Turn) Pause(ctx context.Context) error {
	if t.line == nil {
		return ctx.Err()
	}
	q := t.queue
	if t.kind == long {
		cpushare.OfferCore()
	}
	if time.Since(t.since) < Slice {
		return ctx.Err()
	}
	q.mu.Lock()
	if t.kind == long {
		q.charge(t)
		if q.waits[long] == 0 || q.paused >= maxPaused || !q.shares.before(q.next(long).turn.line, t.line) {
			q.mu.Unlock()
			return ctx.Err()
		}
	}
	q.end(t)
	t.kind = long // even if it was expected to be short
	return q.admit(ctx, t, interrupted)
}

// Away says that the call waits for something other than a processor, until Back.
// Other calls can take its place in the meantime, and the time does not count as use.
func (t *Turn) Away() {
	if t.line == nil {
		return
	}
	q := t.queue
	t.left = time.Now()
	if t.kind == short { // these seldom wait, so room does not look for them
		q.mu.Lock()
		defer q.mu.Unlock()
		t.away.Store(taken)
		q.end(t)
		q.hand()
		return
	}
	t.away.Store(out)
	if q.longWaiting.Load() { // calls that start to wait after this see the new state
		q.mu.Lock()
		q.hand()
		q.mu.Unlock()
	}
}

// Back ends Away. It waits if another call has taken the place.
func (t *Turn) Back(ctx context.Context) error {
	if t.line == nil || t.away.Load() == here {
		return nil
	}
	if t.away.CompareAndSwap(out, here) {
		t.since = t.since.Add(time.Since(t.left))
		return nil
	}
	t.queue.mu.Lock()
	return t.queue.admit(ctx, t, continuing)
}

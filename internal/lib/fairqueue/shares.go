package fairqueue

import (
	"net/netip"
	"slices"
	"time"
)

// Caller is the caller that work is done for. The addresses that use the same key
// share the processor time of that key, so that none of them can take all of it.
type Caller struct {
	Key     string
	Address netip.Addr
}

// halfLife is how often the recorded use of every caller halves. It is many slices, so
// that callers get equal time even if their turns differ in length. It is still short,
// because a caller that was idle can get ahead of a busy one for about that long.
const halfLife = 100 * time.Millisecond

// period counts the half-lives since a Queue was made.
type period int64

// use is the processor time that a caller has used recently. It depends only on the
// caller's own work, so nobody inherits a debt, and nobody saves up time by being idle.
type use struct {
	amount time.Duration
	asOf   period
}

func (u use) at(now period) time.Duration { return u.amount >> (now - u.asOf) }

func (u *use) add(now period, worked time.Duration) { *u = use{u.at(now) + worked, now} }

// shares records how much processor time every caller has used recently.
type shares struct {
	made  time.Time
	now   period // of the latest charge; until the next one, halving would change no order
	keys  map[string]*key
	sweep int // number of keys at which idle ones are removed
}

// key is the record of one key or person.
type key struct {
	name    string
	used    use
	lines   map[netip.Addr]*line
	sweep   int
	inside  int              // calls that wait or work
	waits   [2]int           // waiting calls, by kind
	typical [2]time.Duration // average recent processor time of one call, by kind
}

// line holds the waiting calls of one address with one key.
type line struct {
	key     *key
	address netip.Addr
	used    use
	inside  int
	waiting [2][]*waiter
}

// waiter is a waiting call.
type waiter struct {
	turn   *Turn
	stage  stage
	number uint64
	ready  chan struct{} // closed when the call may work
}

// stage says how far a waiting call has come. A line serves its calls in this order, so
// that few of them hold memory at the same time.
type stage uint8

const (
	interrupted stage = iota // gave up its place in Pause
	continuing               // has worked before, and has since waited for something else
	starting
)

// minSweep is the smallest number of keys or addresses at which idle ones are
// removed.
const minSweep = 1024

func newShares() shares {
	return shares{made: time.Now(), keys: map[string]*key{}, sweep: minSweep}
}

// enter adds a call.
func (s *shares) enter(who Caller) *line {
	k := s.keys[who.Key]
	if k == nil {
		if len(s.keys) >= s.sweep {
			forget(s.keys, func(k *key) bool { return k.inside == 0 })
			s.sweep = max(2*len(s.keys), minSweep)
		}
		k = &key{name: who.Key, lines: map[netip.Addr]*line{}, sweep: minSweep}
		s.keys[who.Key] = k
	}
	l := k.lines[who.Address]
	if l == nil {
		if len(k.lines) >= k.sweep {
			forget(k.lines, func(l *line) bool { return l.inside == 0 })
			k.sweep = max(2*len(k.lines), minSweep)
		}
		l = &line{key: k, address: who.Address}
		k.lines[who.Address] = l
	}
	k.inside++
	l.inside++
	return l
}

func forget[K comparable, V any](all map[K]V, idle func(V) bool) {
	for k, v := range all {
		if idle(v) {
			delete(all, k)
		}
	}
}

// leave removes a call.
func (s *shares) leave(l *line) {
	l.inside--
	l.key.inside--
}

// charge adds work to a caller. now must not be earlier than in any previous call.
func (s *shares) charge(l *line, now time.Time, worked time.Duration) {
	s.now = period(now.Sub(s.made) / halfLife)
	l.used.add(s.now, worked)
	l.key.used.add(s.now, worked)
}

// learn updates the average time of one call.
func (k *key) learn(of kind, took time.Duration) {
	if k.typical[of] == 0 {
		k.typical[of] = took
	}
	k.typical[of] += (took - k.typical[of]) / 8
}

// before reports whether l has recently used less time than other. If their keys differ,
// it compares the keys.
func (s *shares) before(l, other *line) bool {
	if l.key != other.key {
		return l.key.used.at(s.now) < other.key.used.at(s.now)
	}
	return l.used.at(s.now) < other.used.at(s.now)
}

// next returns the waiting call of a kind whose turn it is: that of the caller that
// has recently used the least time. At least one call must be waiting.
func (q *Queue) next(k kind) *waiter {
	var best *waiter
	for _, l := range q.lines {
		if len(l.waiting[k]) == 0 {
			continue
		}
		w := l.waiting[k][0]
		if best == nil || q.shares.before(l, best.turn.line) || (!q.shares.before(best.turn.line, l) && w.number < best.number) {
			best = w
		}
	}
	return best
}

// join adds a call to the line of its caller, behind the calls of its own and earlier stages.
func (q *Queue) join(w *waiter) {
	l := w.turn.line
	k := w.turn.kind
	if len(l.waiting[short])+len(l.waiting[long]) == 0 {
		q.lines = append(q.lines, l)
	}
	at := len(l.waiting[k])
	for at > 0 && l.waiting[k][at-1].stage > w.stage {
		at--
	}
	if w.stage == interrupted {
		q.paused++
	}
	l.waiting[k] = slices.Insert(l.waiting[k], at, w)
	l.key.waits[k]++
	q.waits[k]++
	q.longWaiting.Store(q.waits[long] > 0)
}

// remove removes a call from its line.
func (q *Queue) remove(w *waiter) {
	l := w.turn.line
	k := w.turn.kind
	i := slices.Index(l.waiting[k], w)
	l.waiting[k] = slices.Delete(l.waiting[k], i, i+1)
	if len(l.waiting[short])+len(l.waiting[long]) == 0 {
		i := slices.Index(q.lines, l)
		q.lines = slices.Delete(q.lines, i, i+1)
	}
	if w.stage == interrupted {
		q.paused--
	}
	l.key.waits[k]--
	q.waits[k]--
	q.longWaiting.Store(q.waits[long] > 0)
}

package unread

import (
	"cmp"
	"io"
	"maps"
	"slices"
	"time"
)

const (
	sweepInterval = 100 * time.Millisecond

	// A response is overdue once it has not moved for patience, plus twice the longest pause that
	// it has resumed from. urgentPatience applies if its key is about to exhaust the memory.
	patience       = time.Second
	urgentPatience = 200 * time.Millisecond

	// MaxRelief is how long the heap may take to show that responses were ended.
	MaxRelief = 3 * time.Second

	// A connection that blocks the end of responses is closed after closeGrace if they hold
	// closeBytes, and otherwise after the idle timeout.
	closeGrace = 2 * time.Second
	closeBytes = 1 << 20

	// minSearches is how many waiting searches make a key the suspect of a shortage.
	minSearches = 8

	logInterval = time.Minute
)

// account is the entries of one key that are not ending.
type account struct {
	key      string
	entries  []*Entry
	bytes    int64
	reserved int64 // the part that has waited for room, and so cannot have grown suddenly
}

func (l *Ledger) sweep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	short := l.survey()
	l.entries = slices.DeleteFunc(l.entries, func(e *Entry) bool {
		e.advance()
		return e.unlist()
	})
	if l.Relieving() {
		l.relief.Add(-1)
	}
	accounts := l.accounts()
	l.endAbandoned(accounts, short)
	l.endOverdue(accounts)
	l.searchPause = max(l.searchPause-sweepInterval, 0)
	if short {
		l.endSearches(accounts)
	}
	l.closeBlocked()
	l.sweeping = false
	if len(l.entries) > 0 || l.Relieving() {
		l.keepSweeping()
	}
}

// advance adds one sweep to the entry's durations.
func (e *Entry) advance() {
	if e.state.Waiting && e.swept.Waiting && e.state.Moves == e.swept.Moves {
		e.idle += sweepInterval
	} else {
		e.longestPause = max(e.longestPause, e.idle)
		e.idle = 0
	}
	if e.state.Waiting || e.state.Moves > 0 {
		e.age += sweepInterval
	}
	if e.state.Ending {
		e.ending += sweepInterval
	}
	e.swept = e.state
	e.ended = false
}

// unlist reports whether the entry leaves the ledger.
func (e *Entry) unlist() bool {
	if e.state.Bytes > 0 {
		return false
	}
	e.listed.Store(false)
	if e.Response.State().Bytes == 0 { // Add does nothing for a listed entry, so look again
		return true
	}
	e.listed.Store(true)
	return false
}

// overdueBy returns the idle time as a multiple of what is allowed.
func (e *Entry) overdueBy(base time.Duration) float64 {
	return float64(e.idle) / float64(base+2*e.longestPause)
}

// accounts returns the keys by falling memory, each with its most overdue entry first.
func (l *Ledger) accounts() []*account {
	byKey := map[string]*account{}
	for _, e := range l.entries {
		if e.state.Ending {
			continue
		}
		a := byKey[e.state.Key]
		if a == nil {
			a = &account{key: e.state.Key}
			byKey[a.key] = a
		}
		a.entries = append(a.entries, e)
		a.bytes += e.state.Bytes
		a.reserved += e.state.Reserved
	}
	for _, a := range byKey {
		slices.SortFunc(a.entries, func(x, y *Entry) int { return cmp.Compare(y.overdueBy(patience), x.overdueBy(patience)) })
	}
	return slices.SortedFunc(maps.Values(byKey), func(x, y *account) int { return cmp.Compare(y.bytes, x.bytes) })
}

// endAbandoned keeps the responses that are past the idle timeout within the minimum allowance.
// In a shortage they get nothing.
func (l *Ledger) endAbandoned(accounts []*account, short bool) {
	var abandoned []*Entry
	var excess int64
	for _, a := range accounts {
		for _, e := range a.entries {
			if e.idle >= l.config.IdleTimeout {
				abandoned = append(abandoned, e)
				excess += e.state.Bytes
			}
		}
	}
	if !short {
		excess -= l.minAllowance()
	}
	for _, e := range abandoned {
		if excess > 0 || e.idle >= l.config.Lifetime {
			excess -= e.state.Bytes
			l.end(e)
		}
	}
}

// endOverdue keeps all responses within the allowance, at the expense of the keys that hold most.
func (l *Ledger) endOverdue(accounts []*account) {
	excess := -l.allowance()
	for _, e := range l.entries {
		if !e.state.Ending && !e.ended {
			excess += e.state.Bytes
		}
	}
	imminent := l.config.Memory / 32 // that much above the allowance, others are about to be refused
	much := l.config.Memory / 8
	negligible := l.config.Memory / 128
	for _, a := range accounts {
		var undecided int64
		for _, e := range a.entries {
			base := patience
			if excess > imminent && a.bytes-a.reserved > much {
				base = urgentPatience
			}
			abandoned := e.idle >= l.config.IdleTimeout
			overdue := e.overdueBy(base) >= 1 && a.bytes > negligible
			switch {
			case e.ended:
			case excess > 0 && (overdue || abandoned), abandoned && l.isWaiting(a.key):
				excess -= e.state.Bytes
				l.end(e)
			case e.age <= patience:
				undecided += e.state.Bytes
			}
		}
		excess -= undecided // these may soon be overdue, so a smaller key does not pay for them
	}
}

// endSearches handles a shortage that Bytes does not explain. It ends the overdue searches of the
// key that has most, and then gives the heap time to show whether that was enough. A few searches
// are left to the idle timeout, because the shortage may have any other cause.
func (l *Ledger) endSearches(accounts []*account) {
	var most []*Entry
	for _, a := range accounts {
		searches := slices.DeleteFunc(slices.Clone(a.entries), func(e *Entry) bool { return !e.state.Evaluating || e.ended })
		if len(searches) < minSearches {
			continue
		}
		var overdue []*Entry
		for _, e := range searches {
			if e.longestPause == 0 && e.idle > 0 {
				l.expectRelief()
			}
			if e.overdueBy(patience) >= 1 {
				overdue = append(overdue, e)
			}
		}
		if len(overdue) > len(most) {
			most = overdue
		}
	}
	if l.searchPause > 0 {
		return
	}
	for _, e := range most {
		l.end(e)
		l.searchPause = MaxRelief
	}
}

func (l *Ledger) expectRelief() { l.relief.Store(int64(MaxRelief / sweepInterval)) }

func (l *Ledger) end(e *Entry) {
	e.ended = true
	e.Response.End()
	l.expectRelief()
	if now := time.Now(); now.Sub(l.told) >= logInterval {
		l.told = now
		l.config.Log.Warn("responses are ended because their client does not read them; it should read each to its end, or cancel it",
			"caller", e.state.Key, "bytes", e.state.Bytes, "idle", e.idle)
	}
}

// closeBlocked closes the connections that keep ended responses from being freed.
func (l *Ledger) closeBlocked() {
	blocked := map[io.Closer]int64{}
	for _, e := range l.entries {
		if e.ending >= closeGrace && e.state.Conn != nil {
			blocked[e.state.Conn] += e.state.Bytes
		}
	}
	for _, e := range l.entries {
		conn := e.state.Conn
		bytes, ok := blocked[conn]
		if !ok || (bytes < closeBytes && e.ending < l.config.IdleTimeout) {
			continue
		}
		delete(blocked, conn)
		l.expectRelief()
		go func() { _ = conn.Close() }() // TLS can take seconds to say goodbye, and nobody needs the error
	}
}

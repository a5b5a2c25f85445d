package unread

import (
	"context"
	"time"
)

// line is the reservations of one key that are not granted yet. Only the first looks for room.
type line struct {
	first  chan struct{} // full while a reservation is the first
	length int
	waits  bool // the first has found no room
}

// Reserve is Add for a response that is about to build large messages. A burst of those would fill
// the memory before any could be known as unread. So it waits while there is no room for bytes and
// its key already holds much. Then it calls take, which must make the response report the bytes.
func (l *Ledger) Reserve(ctx context.Context, e *Entry, key string, bytes int64, take func()) error {
	own := l.join(key)
	defer l.leave(key)
	select {
	case own.first <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-own.first }()
	for !l.tryReserve(e, key, bytes, take) {
		select {
		case <-l.room:
		case <-time.After(sweepInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (l *Ledger) join(key string) *line {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lines[key] == nil {
		l.lines[key] = &line{first: make(chan struct{}, 1)}
	}
	l.lines[key].length++
	return l.lines[key]
}

func (l *Ledger) leave(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines[key].length--
	if l.lines[key].length == 0 {
		delete(l.lines, key)
	}
}

// isWaiting reports whether a reservation of a key has found no room.
func (l *Ledger) isWaiting(key string) bool {
	own := l.lines[key]
	return own != nil && own.waits
}

func (l *Ledger) tryReserve(e *Entry, key string, bytes int64, take func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.survey()
	var all, own int64
	for _, other := range l.entries {
		needed := max(other.state.Bytes, other.state.Reserved)
		all += needed
		if other.state.Key == key {
			own += needed
		}
	}
	if own > 0 && own+bytes > l.minAllowance() && all+bytes > l.reservable() {
		l.lines[key].waits = true
		return false
	}
	l.lines[key].waits = false
	take()
	l.list(e)
	return true
}

// Released says that the bytes of a reservation are free.
func (l *Ledger) Released() {
	select {
	case l.room <- struct{}{}:
	default:
	}
}

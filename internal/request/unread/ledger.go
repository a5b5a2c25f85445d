// Package unread bounds the memory of responses that clients do not read, over gRPC and HTTP.
//
// A response is in the Ledger from its first byte until its memory is freed, which can be long after
// its handler has returned. While there is room, it stays: its client may still read it, including
// the error that says why it ended. sweep.go decides which to end when there is none. A response
// that keeps moving is never ended.
package unread

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Small is the size in bytes up to which a unary response need not be recorded. It fits into the
// buffers that its stream or connection has anyway, and the number of those is limited.
const Small = 4 << 10

// Response is the transport's side of an Entry. Its methods must not wait for the client.
type Response interface {
	State() State
	// End frees some of the memory. It is called again while more must go, until State reports Ending.
	End()
}

// State describes a response at one moment.
type State struct {
	Key     string // of the caller
	Bytes   int64  // an estimate of its memory; at 0, it leaves the ledger
	Moves   int64  // changes when the client reads
	Waiting bool   // for the client
	Ending  bool   // all its memory is about to be freed

	// Reserved is what it will need again for its next messages. Reserve leaves room for that.
	Reserved int64

	// Evaluating says that the handler waits with the state of a search, whose size Bytes omits.
	Evaluating bool

	// Conn is closed if Ending lasts. It is nil if unrelated clients share it, or if it is unknown.
	Conn io.Closer
}

// Config holds the settings of a ledger.
type Config struct {
	Memory      int64         // the limit of the process in bytes; 0: none
	IdleTimeout time.Duration // after which a response that does not move counts as abandoned
	Lifetime    time.Duration // after which it is ended even if there is room
	Log         *slog.Logger

	// Heap returns the bytes that were in use after the last garbage collection, and whether
	// calls are refused because of them.
	Heap func() (live int64, short bool)
}

// Ledger is safe for concurrent use.
type Ledger struct {
	config Config
	room   chan struct{} // wakes one call of Reserve
	relief atomic.Int64  // see Relieving; in sweeps

	mu       sync.Mutex
	entries  []*Entry
	sweeping bool             // a sweep is scheduled
	schedule func()           // makes that so
	lines    map[string]*line // by key

	live    int64 // the last result of Heap
	rest    int64 // the part of live that was not in waiting responses
	waiting int64 // bytes of waiting responses at the last survey

	searchPause time.Duration // until searches may be ended again
	told        time.Time     // of the last log line about ended responses
}

// New returns an empty ledger. It needs no closing, because it does nothing while it is empty.
func New(c Config) *Ledger {
	const assumedMemory = 4 << 30
	if c.Memory <= 0 {
		c.Memory = assumedMemory
		c.Heap = func() (int64, bool) { return 0, false }
	}
	l := &Ledger{config: c, room: make(chan struct{}, 1), lines: map[string]*line{}}
	l.schedule = func() { time.AfterFunc(sweepInterval, l.sweep) }
	return l
}

// Entry is the ledger's record of a response. Its durations count sweeps, so that a pause of the
// server is not blamed on clients.
type Entry struct {
	Response Response
	listed   atomic.Bool

	// The ledger's mutex guards the rest.
	state        State
	swept        State         // at the last sweep
	idle         time.Duration // since it last moved
	longestPause time.Duration // after which it moved again
	age          time.Duration // since it first waited
	ending       time.Duration // since it was ended
	ended        bool          // in this sweep
}

// Add lists an entry unless it is listed. Call it whenever the response's Bytes may have risen from 0.
func (l *Ledger) Add(e *Entry) {
	if e.listed.Load() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list(e)
}

func (l *Ledger) list(e *Entry) {
	if e.listed.Swap(true) {
		return
	}
	l.entries = append(l.entries, e)
	l.keepSweeping()
}

func (l *Ledger) keepSweeping() {
	if !l.sweeping {
		l.sweeping = true
		l.schedule()
	}
}

// Relieving reports whether responses were just ended, or are about to be. A shortage that the
// last garbage collection found is then likely to pass.
func (l *Ledger) Relieving() bool { return l.relief.Load() > 0 }

// survey updates the state of all entries, and rest.
func (l *Ledger) survey() (short bool) {
	var waiting int64
	for _, e := range l.entries {
		e.state = e.Response.State()
		if e.state.Waiting {
			waiting += e.state.Bytes
		}
	}
	live, short := l.config.Heap()
	if live != l.live { // a collection has ended since the last survey
		l.live = live
		l.rest = max(live-max(waiting, l.waiting), 0)
	}
	l.waiting = waiting
	return short
}

// minAllowance is what responses may hold however full the memory is.
func (l *Ledger) minAllowance() int64 { return l.config.Memory / 16 }

// allowance is what responses may hold before unread ones are ended. It keeps the heap at 70% of the
// limit, below the 75% at which other calls are refused.
func (l *Ledger) allowance() int64 { return max(l.config.Memory/10*7-l.rest, l.minAllowance()) }

// reservable is what responses may hold before exports wait. It is well below the allowance, because a
// client that reads in bursts looks like one that has stopped, and must not lose its export to another.
func (l *Ledger) reservable() int64 { return l.allowance() - l.config.Memory/10 }

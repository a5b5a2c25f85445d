package writegate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// roundInterval is the time after the start of a round at which the next begins, at the latest.
	roundInterval = 4 * time.Millisecond

	// busyEntries is the number of unfinished entries from which writes are held. Fewer do not
	// saturate a leader, so a round would only delay them.
	busyEntries = 4

	maxRoundEntries = 256 // what raft appends at once

	// A write with less time than this is not held. Its expiration would return its whole batch to
	// the follower, and a write that is sent again has lost its place.
	minTimeToHold = 5 * roundInterval
)

// Entry is an admitted write on its way into the log.
type Entry struct {
	Context context.Context
	Kind    Kind

	// Submit hands the write to the log. It is called at most once, possibly by another goroutine.
	Submit func()

	claimed atomic.Bool   // for Submit or for a cancellation, whichever is first
	handled chan struct{} // closed when its turn has passed
	err     error         // of Context, if that had ended by its turn
}

func (e *Entry) mayBeHeld(now time.Time) bool {
	deadline, hasDeadline := e.Context.Deadline()
	return e.Kind == Small && (!hasDeadline || deadline.Sub(now) >= minTimeToHold)
}

// Await returns nil once Submit has returned. After an error, which is that of Context, Submit is never called.
func (e *Entry) Await() error {
	select {
	case <-e.handled: // Done may have to create a timer
		return e.err
	default:
	}
	select {
	case <-e.handled:
	case <-e.Context.Done():
		if e.claimed.CompareAndSwap(false, true) {
			return e.Context.Err()
		}
		<-e.handled
	}
	return e.err
}

// submit reports whether the entry was handed to the log.
func (e *Entry) submit() bool {
	defer close(e.handled)
	e.err = e.Context.Err()
	if e.err != nil || !e.claimed.CompareAndSwap(false, true) {
		return false
	}
	e.Submit()
	return true
}

// rounds is the queue between admission and the log. See Rounds in the package comment.
type rounds struct {
	mu         sync.Mutex
	held       []*Entry
	urgent     bool      // one of them must not be held
	submitting bool      // a goroutine submits a round, so the next one must wait
	unfinished int       // entries of the rounds that have begun
	began      time.Time // the last round
	timer      *time.Timer
}

// Append gives entries their places in the log, after those of all earlier calls. The caller must
// then call Await for each, and Finished once a submitted one has its result.
func (g *Gate) Append(entries ...*Entry) {
	if len(entries) == 0 {
		return
	}
	q := &g.rounds
	now := time.Now()
	q.mu.Lock()
	isFirst := len(q.held) == 0
	for _, e := range entries {
		e.handled = make(chan struct{})
		q.urgent = q.urgent || !e.mayBeHeld(now)
	}
	q.held = append(q.held, entries...)
	round := q.takeDue(now)
	if round == nil && isFirst {
		q.setTimer(now)
	}
	q.mu.Unlock()
	switch {
	case round == nil:
	case isFirst:
		q.submit(round)
	default: // the log may block for longer than this caller's deadline allows
		go q.submit(round)
	}
}

// Finished reports that a submitted entry was applied, or has failed.
func (g *Gate) Finished() {
	q := &g.rounds
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unfinished--
	if q.unfinished < busyEntries {
		q.startDue()
	}
}

// takeDue begins a round with all held entries, or returns nil if they must wait. It requires mu.
func (q *rounds) takeDue(now time.Time) []*Entry {
	due := q.urgent || q.unfinished < busyEntries || len(q.held) >= maxRoundEntries || now.Sub(q.began) >= roundInterval
	if !due || q.submitting || len(q.held) == 0 {
		return nil
	}
	round := q.held
	q.held = nil
	q.urgent = false
	q.submitting = true
	q.unfinished += len(round)
	q.began = now
	if q.timer != nil {
		q.timer.Stop()
	}
	return round
}

// startDue submits the next round in the background, if it is due. It requires mu.
func (q *rounds) startDue() {
	if round := q.takeDue(time.Now()); round != nil {
		go q.submit(round)
	}
}

// setTimer requires mu.
func (q *rounds) setTimer(now time.Time) {
	remaining := roundInterval - now.Sub(q.began)
	if q.timer != nil {
		q.timer.Reset(remaining)
		return
	}
	q.timer = time.AfterFunc(remaining, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.startDue()
	})
}

func (q *rounds) submit(round []*Entry) {
	cancelled := 0
	for _, e := range round {
		if !e.submit() {
			cancelled++
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unfinished -= cancelled
	q.submitting = false
	q.startDue()
}

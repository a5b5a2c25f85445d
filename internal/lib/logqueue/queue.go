// Package logqueue decouples logging from its destination, so that a stalled reader or handler
// cannot block the code that logs. Lines are delivered in order by another goroutine. When too
// many are waiting, further ones are dropped, and a notice in their place says how many.
package logqueue

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxWaiting bounds the bytes that wait, about 15,000 lines. As many again can be in delivery.
	maxWaiting = 4 << 20

	// Flush gives up on a destination that accepts nothing for stallTimeout, or is too slow for flushTimeout.
	stallTimeout = 2 * time.Second
	flushTimeout = 5 * time.Second
)

// DroppedMessage is the message of the notice. Its attribute "dropped" is the number of lines.
const DroppedMessage = "log lines were dropped: the destination of the log failed or was too slow"

// queue has a goroutine only while lines are waiting, so it needs no Close.
// No lock is held during deliver or report.
type queue[T any] struct {
	deliver func(lines []T) (taken int, err error) // takes at least the first line
	report  func(dropped uint64) error

	dropped atomic.Uint64

	mu         sync.Mutex
	waiting    []T
	bytes      int    // of waiting
	overflow   uint64 // lines dropped after the last of waiting
	running    bool
	progressed time.Time     // when the current call of deliver or report began
	next       chan struct{} // closed when waiting has been delivered; nil if nothing waits
	current    chan struct{} // the same for the lines in delivery

	unreported uint64 // used only by run
}

func (q *queue[T]) add(line T, size int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes >= maxWaiting {
		q.overflow++
		q.dropped.Add(1)
		return
	}
	q.waiting = append(q.waiting, line)
	q.bytes += size
	if q.next == nil {
		q.next = make(chan struct{})
	}
	if !q.running {
		q.running = true
		q.progressed = time.Now()
		go q.run()
	}
}

func (q *queue[T]) run() {
	for {
		lines, overflow := q.take()
		if len(lines) == 0 {
			return
		}
		for len(lines) > 0 {
			taken, err := q.deliver(lines)
			if err != nil {
				q.dropped.Add(uint64(taken))
				q.unreported += uint64(taken)
			}
			lines = lines[taken:]
			q.noteProgress()
		}
		q.unreported += overflow
		if q.unreported > 0 && q.report(q.unreported) == nil {
			q.unreported = 0
		}
	}
}

// take ends the previous delivery and begins the next. Without lines, run must return.
func (q *queue[T]) take() (lines []T, overflow uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.current != nil {
		close(q.current)
	}
	q.current = q.next
	q.next = nil
	lines = q.waiting
	q.waiting = nil
	q.bytes = 0
	overflow = q.overflow
	q.overflow = 0
	q.running = len(lines) > 0
	q.progressed = time.Now()
	return lines, overflow
}

func (q *queue[T]) noteProgress() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.progressed = time.Now()
}

// patience returns how much longer the current delivery may take before it counts as stalled.
func (q *queue[T]) patience() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return stallTimeout - time.Since(q.progressed)
}

// flush waits for the lines that were added before it.
func (q *queue[T]) flush() {
	q.mu.Lock()
	delivered := q.next
	if delivered == nil {
		delivered = q.current
	}
	q.mu.Unlock()
	if delivered == nil {
		return
	}
	timeout := time.After(flushTimeout)
	// Even after a long stall, the destination may just have resumed, or the process was paused.
	for wait := max(q.patience(), stallTimeout/8); wait > 0; wait = q.patience() {
		select {
		case <-delivered:
			return
		case <-timeout:
			return
		case <-time.After(wait):
		}
	}
}

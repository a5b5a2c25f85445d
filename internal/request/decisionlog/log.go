package decisionlog

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Sink is a destination for records. Its methods are called one at a time.
type Sink interface {
	// write writes all lines. If it returns an error, all of them count as lost, unless it is
	// a temporaryError.
	write(lines []line) error
	// reopen starts a new file if the sink is a file.
	reopen() error
	close() error
}

// temporaryError means that the same lines should be written again later.
type temporaryError struct{ error }

// Log writes decisions to a sink. It is safe for concurrent use.
type Log struct {
	config    Config
	hider     *hider // nil: nothing is hidden
	queue     chan Record
	again     chan struct{} // requests to reopen the sink
	filled    chan struct{} // ends the writer's wait for more records
	stop      chan struct{}
	closing   sync.Once
	ended     chan error // receives the result of the writer
	reporting sync.WaitGroup
	err       error // result of Close
	failing   bool  // the last write failed

	written, full, failed atomic.Uint64
	writing               atomic.Uint64 // records that have left the queue and are not counted yet
	contextual            atomic.Int64  // relationships of the records in the queue
}

// most is the largest number of records in one write.
const most = 512

// gatherTime is the longest time for which the writer lets records accumulate after a write.
// Waking the writer and a system call cost several times as much as encoding a line.
const gatherTime = 10 * time.Millisecond

// Contextual relationships make a record a hundred times as large, so they have their own limits.
const (
	contextualPerSlot  = 16     // of the queue
	contextualPerWrite = 20_000 // about a megabyte; collectors accept four
)

const (
	closeTime = 5 * time.Second // how long Close waits for the sink
	minRetry  = 100 * time.Millisecond
	maxRetry  = 2 * time.Second
)

// Open starts a log. The log closes the sink at its end.
func Open(c Config) (*Log, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	if c.Queue <= 0 {
		c.Queue = DefaultQueue
	}
	l := &Log{
		config: c, queue: make(chan Record, c.Queue), again: make(chan struct{}, 1), filled: make(chan struct{}, 1),
		stop: make(chan struct{}), ended: make(chan error, 1),
	}
	if len(c.Hide) > 0 {
		l.hider = newHider(c.Hide, c.Key)
	}
	go func() { l.ended <- errors.Join(l.run(), c.To.close()) }()
	if c.Dropped != nil {
		l.reporting.Go(l.report)
	}
	return l, nil
}

// Add adds a record to the queue. If the queue is full, Add counts the record as lost
// instead of waiting.
func (l *Log) Add(r Record) {
	listed := int64(len(r.Contextual))
	// The relationships of earlier records decide, so that an empty queue takes any record.
	if listed == 0 || l.contextual.Add(listed)-listed < int64(contextualPerSlot*cap(l.queue)) {
		select {
		case l.queue <- r:
			if l.backlogged() {
				signal(l.filled)
			}
			return
		default:
		}
	}
	l.contextual.Add(-listed)
	l.full.Add(1)
}

// backlogged reports whether the queue holds a whole write, or is an eighth full. The writer must
// not wait then, or it would drop records that the sink could take.
func (l *Log) backlogged() bool {
	slots := min(most, cap(l.queue)/8)
	return len(l.queue) >= slots || l.contextual.Load() >= int64(contextualPerSlot*slots)
}

// signal sends to a channel with a buffer of one, unless a signal is waiting already.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// dequeued returns the line of a record that has left the queue.
func (l *Log) dequeued(r *Record, paths bool) line {
	l.writing.Add(1)
	l.contextual.Add(-int64(len(r.Contextual)))
	return l.line(r, paths)
}

// Reopen makes the log start a new file soon. Call it after the old file was renamed.
func (l *Log) Reopen() { signal(l.again) }

// Counts returns how many records were written, how many did not fit into the queue, and
// how many could not be written.
func (l *Log) Counts() (written, full, failed uint64) {
	return l.written.Load(), l.full.Load(), l.failed.Load()
}

// Close writes the records in the queue and closes the sink. It gives up at the first write
// that fails, or after five seconds. Add must not be called after Close.
func (l *Log) Close() error {
	l.closing.Do(func() {
		close(l.stop)
		l.reporting.Wait()
		select {
		case l.err = <-l.ended:
		case <-time.After(closeTime): // a blocked write cannot be cancelled
			l.err = fmt.Errorf("the sink did not finish within %v: %d queued decisions were lost", closeTime, l.dropWaiting())
		}
	})
	return l.err
}

// dropWaiting counts all records that are not written yet as lost, and returns their number.
func (l *Log) dropWaiting() (n uint64) {
	for {
		select {
		case <-l.queue:
			n++
		default:
			n += l.writing.Swap(0)
			l.failed.Add(n)
			return n
		}
	}
}

// report calls Config.Dropped. The writer cannot, because it may be blocked.
func (l *Log) report() {
	var reported uint64
	for pause, open := time.Second, true; open; {
		open = l.pause(pause)
		pause = time.Second
		if lost := l.full.Load() + l.failed.Load(); lost > reported {
			l.config.Dropped(lost - reported)
			reported = lost
			pause = time.Minute
		}
	}
}

// pause waits, and returns false if the log is closed first.
func (l *Log) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-l.stop:
		return false
	}
}

// run writes records until the log is closed. Its error says how many were lost at the end.
func (l *Log) run() error {
	lines := make([]line, 0, most)
	for {
		select {
		case r := <-l.queue:
			kept := l.take(append(lines, l.dequeued(&r, l.config.Paths)), l.config.Paths)
			if !l.write(kept) {
				return l.finish(kept)
			}
			l.gather()
		case <-l.again:
			l.reopen()
		case <-l.stop:
			return l.finish(lines)
		}
	}
}

// gather lets records accumulate, so that a busy log writes many at once. With paths it does not
// wait: they cost far more than a write, and records that are queued at Close lose them.
func (l *Log) gather() {
	if l.config.Paths || l.backlogged() {
		return
	}
	select {
	case <-time.After(gatherTime):
	case <-l.filled:
	case <-l.again:
		l.reopen()
	case <-l.stop:
	}
}

func (l *Log) reopen() {
	if err := l.config.To.reopen(); err != nil && l.config.ReopenFailed != nil {
		l.config.ReopenFailed(err)
	}
}

// finish writes lines and the queue. The process should end quickly, so it leaves out the paths,
// which take a while to find, and stops at the first failure.
func (l *Log) finish(lines []line) error {
	for lines = l.take(lines, false); len(lines) > 0; lines = l.take(lines[:0], false) {
		if err := l.config.To.write(lines); err != nil {
			return fmt.Errorf("%d queued decisions were lost: %w", l.dropWaiting(), err)
		}
		l.written.Add(l.writing.Swap(0))
	}
	return nil
}

// take adds records from the queue to lines, up to the limits of a write.
func (l *Log) take(lines []line, paths bool) []line {
	for contextual := 0; len(lines) < most && contextual < contextualPerWrite; {
		select {
		case r := <-l.queue:
			contextual += len(r.Contextual)
			lines = append(lines, l.dequeued(&r, paths))
		default:
			return lines
		}
	}
	return lines
}

// write writes lines or counts them as lost. It retries after a temporary error, and returns
// false if the log is closed meanwhile.
func (l *Log) write(lines []line) bool {
	for pause := minRetry; ; pause = min(2*pause, maxRetry) {
		err := l.config.To.write(lines)
		if err != nil && !l.failing && l.config.Failing != nil {
			l.config.Failing(err)
		}
		l.failing = err != nil
		switch {
		case err == nil:
			l.written.Add(l.writing.Swap(0))
			return true
		case !errors.As(err, new(temporaryError)):
			l.failed.Add(l.writing.Swap(0))
			return true
		case !l.pause(pause):
			return false
		}
	}
}

package decisions

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// Sink is a destination for records. Its methods are called one at a time.
type Sink interface {
	// write writes all lines. If it returns an error, all of them count as lost.
	write(lines []line) error
	// reopen starts a new file if the sink is a file.
	reopen() error
	close() error
}

// Log writes decisions to a sink. It is safe for concurrent use.
type Log struct {
	config  Config
	hider   *hider // nil: nothing is hidden
	queue   chan Record
	again   chan struct{} // requests to reopen the sink
	stop    chan struct{}
	closing sync.Once
	running sync.WaitGroup
	err     error // result of Close
	failing bool  // the last write failed

	written, full, failed atomic.Uint64
}

// most is the largest number of records in one write.
const most = 512

// Open starts a log. The log closes the sink at its end.
func Open(c Config) (*Log, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	if c.Queue <= 0 {
		c.Queue = DefaultQueue
	}
	l := &Log{config: c, queue: make(chan Record, c.Queue), again: make(chan struct{}, 1), stop: make(chan struct{})}
	if len(c.Hide) > 0 {
		l.hider = newHider(c.Hide, c.Key)
	}
	l.running.Go(l.run)
	return l, nil
}

// Add adds a record to the queue. If the queue is full, Add counts the record as lost
// instead of waiting.
func (l *Log) Add(r Record) {
	select {
	case l.queue <- r:
	default:
		l.full.Add(1)
	}
}

// Reopen makes the log start a new file soon. Call it after the old file was renamed.
func (l *Log) Reopen() {
	select {
	case l.again <- struct{}{}:
	default: // a request is waiting already
	}
}

// Counts returns how many records were written, how many did not fit into the queue, and
// how many could not be written.
func (l *Log) Counts() (written, full, failed uint64) {
	return l.written.Load(), l.full.Load(), l.failed.Load()
}

// Close writes the records in the queue and closes the sink. It stops at the first write
// that fails. Add must not be called after Close.
func (l *Log) Close() error {
	l.closing.Do(func() {
		close(l.stop)
		l.running.Wait()
		l.err = errors.Join(l.err, l.config.To.close())
	})
	return l.err
}

func (l *Log) run() {
	lines := make([]line, 0, most)
	for {
		select {
		case r := <-l.queue:
			lines = l.take(append(lines[:0], l.line(&r, l.config.Paths)), l.config.Paths)
		case <-l.again:
			if err := l.config.To.reopen(); err != nil {
				l.failed.Add(1)
			}
		case <-l.stop:
			// The process should end quickly. So leave out the paths, which take a while
			// to find, and stop at the first failure, because a collector may be down.
			before := l.failed.Load()
			for len(l.queue) > 0 && l.failed.Load() == before {
				lines = l.take(lines[:0], false)
			}
			l.failed.Add(uint64(len(l.queue)))
			if lost := l.failed.Load() - before; lost > 0 {
				l.err = fmt.Errorf("%d that waited were lost", lost)
			}
			return
		}
	}
}

// take adds records from the queue to lines, up to the limit most, and writes the lines.
func (l *Log) take(lines []line, paths bool) []line {
	for len(lines) < most && len(l.queue) > 0 { // safe, because only this goroutine receives from the queue
		r := <-l.queue
		lines = append(lines, l.line(&r, paths))
	}
	err := l.config.To.write(lines)
	if err != nil && !l.failing && l.config.Failing != nil {
		l.config.Failing(err)
	}
	if l.failing = err != nil; l.failing {
		l.failed.Add(uint64(len(lines)))
	} else {
		l.written.Add(uint64(len(lines)))
	}
	return lines
}

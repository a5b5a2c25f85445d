package unread

import (
	"sync"
	"time"
)

// batchDelay is how long a result waits for further ones. It leaves room for a late timer within
// the 10 ms that the manual states.
const batchDelay = 5 * time.Millisecond

// batch collects the results of a stream, so that many share one system call. It is sent when it
// has pieceSize bytes, batchDelay after a flush was requested, and at the end of the handler.
//
// Invariants:
//
//   - Only the holder of mu writes to the Writer. So a timer that waits for a slow client blocks
//     the handler's next write, and is in the ledger, as the handler itself would be.
//   - The timer starts only after the handler has sent the header, whose map has no lock.
//   - Nothing is written after finish has returned, or after a write has failed.
type batch struct {
	to *Writer

	mu      sync.Mutex
	pending []byte
	timer   *time.Timer // nil unless a flush is due
	begun   bool        // the header and the first result have been sent
	err     error       // of the first write that failed
}

// Batch lets later results share writes: Flush then only promises to send them within batchDelay.
// The first is sent at once. Only the goroutine of the handler may call it.
func (w *Writer) Batch() {
	if w.batch == nil {
		w.batch = &batch{to: w}
	}
}

func (b *batch) write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.pending)+len(p) > pieceSize {
		b.writePending()
	}
	switch {
	case b.err != nil:
	case b.begun && len(p) < pieceSize:
		if b.pending == nil {
			b.pending = pieces.Get().(*[pieceSize]byte)[:0]
		}
		b.pending = append(b.pending, p...)
	default:
		b.writePending()
		_, b.err = b.to.write(p)
	}
	if b.err != nil {
		return 0, b.err
	}
	return len(p), nil
}

// pieces are held only while they have results, so a stream that waits for its handler has none.
var pieces = sync.Pool{New: func() any { return new([pieceSize]byte) }}

func (b *batch) writePending() {
	if b.pending == nil {
		return
	}
	_, b.err = b.to.write(b.pending)
	if b.err == nil { // after a failed write, HTTP/2 may still be reading it
		pieces.Put((*[pieceSize]byte)(b.pending[:pieceSize]))
	}
	b.pending = nil
}

func (b *batch) flushSoon() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !b.begun:
		b.begun = true
		b.flush()
	case b.timer == nil:
		b.timer = time.AfterFunc(batchDelay, b.flushDue)
	}
	return b.err
}

func (b *batch) flushDue() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.timer != nil { // otherwise the handler has finished
		b.timer = nil
		b.flush()
	}
}

func (b *batch) flush() {
	b.writePending()
	if b.err == nil {
		b.err = b.to.flush()
	}
}

// finish sends the rest. It waits for a timer that is already sending.
func (b *batch) finish() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.timer == nil {
		b.writePending() // the gateway does not flush an error
		return
	}
	b.timer.Stop()
	b.timer = nil
	b.flush()
}

package unread

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// pieceSize is how much is written at once, so that a slow client is seen to move.
	pieceSize = 32 << 10

	// A blocked handler holds the JSON, the buffer that it grew in, and the decoded message.
	httpCopies   = 3
	httpOverhead = 32 << 10 // goroutines and buffers of the request
)

// WriterKey is the context key for the *Writer of a request.
type WriterKey struct{}

type connKey struct{}

// WithConn is for http.Server.ConnContext. HTTP/2 cannot reset a stream while the client does not
// read the connection, so the ledger must be able to close that.
func WithConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// Writer is an http.ResponseWriter that is in the ledger while it waits for its client. A small
// response costs no lock and no allocation, if the Writer is a field of something else.
type Writer struct {
	http.ResponseWriter
	ledger  *Ledger
	request *http.Request
	written int
	largest int // write since the last flush
	entry   Entry
	batch   *batch // nil unless Batch was called

	timed http.Request // the copy of request that has body
	body  timedBody    // zero unless TimeBody replaced the body

	moves  atomic.Int64
	bytes  atomic.Int64 // 0 between writes
	ending atomic.Bool
	owner  atomic.Pointer[Owner]

	mu       sync.Mutex
	finished bool // the ResponseWriter must no longer be used
}

// Begin makes w write to a response. The handler must call Finish before it returns.
func (w *Writer) Begin(l *Ledger, to http.ResponseWriter, r *http.Request) {
	w.ResponseWriter = to
	w.ledger = l
	w.request = r
}

// WriterOf returns the Writer that w wraps, or nil.
func WriterOf(w http.ResponseWriter) *Writer {
	for {
		switch found := w.(type) {
		case *Writer:
			return found
		case interface{ Unwrap() http.ResponseWriter }:
			w = found.Unwrap()
		default:
			return nil
		}
	}
}

// Owner describes the call that a Writer answers.
type Owner struct {
	Key      string // of the caller
	Buffered int64  // bytes that can pile up for the Writer while it is blocked
	Ended    func() // called if the ledger ends the response
}

// Charge attributes w to a call.
func (w *Writer) Charge(o Owner) { w.owner.Store(&o) }

// Moves returns a number that changes when the client reads the response or sends the body.
func (w *Writer) Moves() int64 { return w.moves.Load() }

// Write implements http.ResponseWriter.
func (w *Writer) Write(p []byte) (int, error) {
	if w.batch != nil {
		return w.batch.write(p)
	}
	return w.write(p)
}

func (w *Writer) write(p []byte) (written int, err error) {
	w.written += len(p)
	w.largest = max(w.largest, len(p))
	if w.written <= Small || len(p) == 0 {
		return w.ResponseWriter.Write(p)
	}
	w.beginWait()
	defer w.bytes.Store(0)
	for written < len(p) && err == nil {
		var n int
		n, err = w.ResponseWriter.Write(p[written:min(written+pieceSize, len(p))])
		written += n
		w.moves.Add(1)
	}
	return written, err
}

// FlushError is called by http.ResponseController.
func (w *Writer) FlushError() error {
	if w.batch != nil {
		return w.batch.flushSoon()
	}
	return w.flush()
}

func (w *Writer) flush() error {
	w.beginWait()
	defer w.bytes.Store(0)
	err := http.NewResponseController(w.ResponseWriter).Flush()
	w.moves.Add(1)
	w.largest = 0
	return err
}

// Flush implements http.Flusher.
func (w *Writer) Flush() { _ = w.FlushError() } // the next write reports a failure too

// Unwrap gives http.ResponseController access to the features of the connection.
func (w *Writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *Writer) beginWait() {
	if w.entry.Response == nil {
		w.entry.Response = httpResponse{w}
	}
	bytes := httpCopies*int64(w.largest) + httpOverhead
	if w.batch != nil {
		bytes += pieceSize
	}
	w.bytes.Store(bytes)
	w.ledger.Add(&w.entry)
}

// Finish ends the use of the ResponseWriter. net/http then still writes the few kilobytes that it
// has buffered, which gets a deadline.
func (w *Writer) Finish() {
	if w.batch != nil {
		w.batch.finish()
	}
	w.body.limitDiscard()
	if w.entry.Response == nil && w.body.timer == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
	if w.entry.Response == nil {
		return
	}
	if !w.ending.Load() && w.request.Context().Err() == nil { // HTTP/2 would never stop the timer of a closed stream
		_ = w.setDeadline(time.Now().Add(w.ledger.config.Lifetime)) // not every writer has deadlines
	}
}

func (w *Writer) setDeadline(t time.Time) error {
	return http.NewResponseController(w.ResponseWriter).SetWriteDeadline(t)
}

// httpResponse implements Response without adding methods to Writer.
type httpResponse struct{ *Writer }

func (r httpResponse) State() State {
	s := State{Bytes: r.bytes.Load(), Moves: r.moves.Load(), Ending: r.ending.Load()}
	s.Waiting = s.Bytes > 0
	if o := r.owner.Load(); o != nil && s.Waiting {
		s.Key = o.Key
		s.Bytes += o.Buffered
	}
	if s.Ending {
		s.Conn, _ = r.request.Context().Value(connKey{}).(io.Closer)
	}
	return s
}

// End fails the blocked write. HTTP/2 then resets the stream, and HTTP/1.1 closes the connection.
func (r httpResponse) End() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.finished {
		return
	}
	if o := r.owner.Load(); o != nil {
		o.Ended()
	}
	r.ending.Store(true)
	_ = r.setDeadline(time.Unix(1, 0)) // without deadlines, the ledger closes the connection
}

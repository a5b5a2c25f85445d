package unread

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// chunkedRead limits one read of a chunked body. net/http waits until the buffer is full or the
// chunk ends, so a larger read would hide the progress of a slow client.
const chunkedRead = 512

// StalledError ends a request whose client stopped sending the body, with status 408.
type StalledError struct{ After time.Duration }

func (e *StalledError) Error() string {
	return fmt.Sprintf("the request body is incomplete: the client sent nothing for %v (--stream-idle-timeout)", e.After)
}

// GRPCStatus returns the status for the body of the answer.
func (e *StalledError) GRPCStatus() *status.Status {
	return status.New(codes.DeadlineExceeded, e.Error())
}

// timedBody is the body of a request. A read fails if the client sends nothing for the idle
// timeout. Only time inside Read counts, so neither a handler that is slow to read nor a long
// response can time out.
//
// HTTP/1.1 uses the connection's deadline, which has no effect while nothing reads. The deadline of
// an HTTP/2 stream would end the body even then, so a timer runs during each read instead.
type timedBody struct {
	io.ReadCloser
	w     *Writer
	timer *time.Timer // nil before the first read over HTTP/2
	err   error       // that ended the body, usually io.EOF

	deadline time.Time // of an HTTP/1.1 connection
}

// TimeBody returns the request with a body that fails with a *StalledError. It changes a copy,
// because net/http tells from the original's body whether the client waits for "100 Continue".
func (w *Writer) TimeBody() *http.Request {
	r := w.request
	if r.Body == nil || r.Body == http.NoBody {
		return r
	}
	if s, ok := r.Context().Value(http.ServerContextKey).(*http.Server); ok && s.ReadTimeout > 0 {
		return r // a program that embeds the handler has set its own deadline
	}
	w.body = timedBody{ReadCloser: r.Body, w: w}
	w.body.limitDiscard()
	w.timed = *r
	w.timed.Body = &w.body
	return &w.timed
}

// limitDiscard limits the wait for a body that the handler leaves unread. Over HTTP/1.1, net/http
// reads the rest before it sends the response's header.
func (b *timedBody) limitDiscard() {
	if b.w != nil && b.err == nil && b.w.request.ProtoMajor == 1 {
		b.extendDeadline()
	}
}

// extendDeadline leaves a recent deadline as it is, because setting one is a noticeable part of a
// check. In return, a stalled body may last 1 % longer than the timeout.
func (b *timedBody) extendDeadline() {
	if time.Until(b.deadline) < b.timeout() {
		b.deadline = time.Now().Add(b.timeout()).Add(b.timeout() / 100)
		b.setDeadline(b.deadline)
	}
}

func (b *timedBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	var n int
	if b.w.request.ProtoMajor == 1 {
		n, b.err = b.readConn(p)
	} else {
		n, b.err = b.readStream(p)
	}
	if n > 0 {
		b.w.moves.Add(1) // an import is not idle while one of its messages arrives
	}
	if errors.Is(b.err, os.ErrDeadlineExceeded) {
		b.err = &StalledError{After: b.timeout()}
	}
	return n, b.err
}

func (b *timedBody) readConn(p []byte) (int, error) {
	if b.w.request.ContentLength < 0 {
		p = p[:min(len(p), chunkedRead)]
	}
	b.extendDeadline()
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.setDeadline(time.Time{}) // net/http keeps reading, and would cancel the request at the deadline
	}
	return n, err
}

func (b *timedBody) readStream(p []byte) (int, error) {
	if b.timer == nil {
		b.timer = time.AfterFunc(b.timeout(), b.interrupt)
	} else {
		b.timer.Reset(b.timeout())
	}
	defer b.timer.Stop()
	return b.ReadCloser.Read(p)
}

// interrupt fails the blocked read.
func (b *timedBody) interrupt() {
	b.w.mu.Lock()
	defer b.w.mu.Unlock()
	if !b.w.finished {
		b.setDeadline(time.Unix(1, 0))
	}
}

func (b *timedBody) timeout() time.Duration { return b.w.ledger.config.IdleTimeout }

func (b *timedBody) setDeadline(t time.Time) {
	_ = http.NewResponseController(b.w.ResponseWriter).SetReadDeadline(t) // not every writer has deadlines
}

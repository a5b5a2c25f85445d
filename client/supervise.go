package client

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	// minPatience bounds the rate of probes when deadlines are short.
	minPatience = 100 * time.Millisecond
	// watchSilence exceeds the second between the checkpoints of an idle watch.
	watchSilence = 2 * time.Second
)

var errHung = status.Error(codes.Unavailable, "the member answers neither the request nor a probe")

// supervised returns a connection to m whose requests fail with errHung if m hangs. A call that
// has left all other members stays, because its own request may be what delays the probes.
func (ms *members) supervised(m *member, f *failover) grpc.ClientConnInterface {
	if f.hangs >= len(ms.all)-1 {
		return m.conn
	}
	return supervisedConn{ms, m}
}

type supervisedConn struct {
	members *members
	member  *member
}

// Invoke implements grpc.ClientConnInterface.
func (c supervisedConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	s := c.begin(ctx, method)
	defer s.cancel(nil)
	return s.wait(func() error { return c.member.conn.Invoke(s.ctx, method, request, reply, options...) })
}

// NewStream implements grpc.ClientConnInterface.
func (c supervisedConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	s := c.begin(ctx, method)
	var stream grpc.ClientStream
	err := s.wait(func() (err error) {
		stream, err = c.member.conn.NewStream(s.ctx, desc, method, options...)
		return err
	})
	if err != nil {
		s.cancel(nil)
		return nil, err
	}
	return supervisedStream{stream, s}, nil
}

// supervisor watches over one request.
type supervisor struct {
	supervisedConn
	ctx      context.Context
	cancel   context.CancelCauseFunc
	silence  time.Duration // after which the member is probed
	patience time.Duration // that it has to answer the probe
	answered bool          // a message has arrived
}

func (c supervisedConn) begin(ctx context.Context, method string) *supervisor {
	s := &supervisor{supervisedConn: c, patience: probeInterval}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	if deadline, ok := ctx.Deadline(); ok { // leave time for the other members
		share := time.Until(deadline) / time.Duration(2*len(c.members.all))
		s.patience = min(s.patience, max(share, minPatience))
	}
	s.silence = s.patience
	if method == v1.WatchService_Watch_FullMethodName {
		s.silence = watchSilence
	}
	return s
}

// wait runs a step that waits for the member. The caller's time between steps is not silence.
func (s *supervisor) wait(step func() error) error {
	var done atomic.Bool
	timer := time.AfterFunc(s.silence, func() { s.cancelIfHung(&done) })
	wasActive := s.ctx.Err() == nil
	err := step()
	done.Store(true)
	timer.Stop()
	if wasActive && !s.answered && s.ctx.Err() != nil {
		s.member.suspect()
	}
	if status.Code(err) == codes.Canceled && errors.Is(context.Cause(s.ctx), errHung) {
		return errHung
	}
	return err
}

func (s *supervisor) cancelIfHung(done *atomic.Bool) {
	for !done.Load() {
		if s.members.hangs(s.ctx, s.member, s.patience) && !done.Load() {
			s.cancel(errHung)
		}
		select {
		case <-time.After(s.silence):
		case <-s.ctx.Done():
			return
		}
	}
}

type supervisedStream struct {
	grpc.ClientStream
	supervisor *supervisor
}

// SendMsg implements grpc.ClientStream.
func (s supervisedStream) SendMsg(m any) error {
	err := s.supervisor.wait(func() error { return s.ClientStream.SendMsg(m) })
	if err != nil && !errors.Is(err, io.EOF) { // after io.EOF, RecvMsg returns the status
		s.supervisor.cancel(nil)
	}
	return err
}

// Header implements grpc.ClientStream.
func (s supervisedStream) Header() (header metadata.MD, err error) {
	err = s.supervisor.wait(func() (err error) {
		header, err = s.ClientStream.Header()
		return err
	})
	return header, err
}

// RecvMsg implements grpc.ClientStream.
func (s supervisedStream) RecvMsg(m any) error {
	if err := s.supervisor.wait(func() error { return s.ClientStream.RecvMsg(m) }); err != nil {
		s.supervisor.cancel(nil)
		return err
	}
	s.supervisor.answered = true
	return nil
}

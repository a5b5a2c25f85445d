package cli

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

// ratePatience is how long one call waits for its key's rate. Most commands make several
// calls, so repeating a whole command would exceed the rate again.
const ratePatience = time.Minute

// RateLimited reports whether a call exceeded its key's rate. Such a call had no effect.
func RateLimited(err error) bool {
	return IsCode(err, codes.ResourceExhausted) && refusal.KeyRate.Matches(err)
}

// hadNoEffect reports whether a call was refused for its key's rate, or because the server was paused.
func hadNoEffect(err error) bool {
	err = CallError("", err) // converts OpenFGA's codes
	return RateLimited(err) || reason.Paused.Matches(err)
}

// paced repeats a call while it has no effect, and returns the call's last error.
func paced(ctx context.Context, call func() error) (last error) {
	loop := retry.Loop{MaxWait: ratePatience, Retryable: hadNoEffect}
	_ = loop.Run(ctx, func() error { last = call(); return last })
	return last
}

func paceCall(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	return paced(ctx, func() error { return call(ctx, method, req, reply, conn, options...) })
}

func paceStream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	reopen := func() (grpc.ClientStream, error) { return open(ctx, desc, conn, method, options...) }
	s, err := reopen()
	if err != nil || desc.ClientStreams { // the server slows imports itself
		return s, err
	}
	return &pacedStream{ClientStream: s, ctx: ctx, reopen: reopen}, nil
}

// pacedStream repeats the request of a server stream that was refused for its key's rate.
type pacedStream struct {
	grpc.ClientStream
	ctx     context.Context
	reopen  func() (grpc.ClientStream, error)
	request any // nil after the first response
}

func (s *pacedStream) SendMsg(m any) error {
	s.request = m
	return s.ClientStream.SendMsg(m)
}

func (s *pacedStream) RecvMsg(m any) error {
	request := s.request
	refused := false
	s.request = nil
	if request == nil {
		return s.ClientStream.RecvMsg(m)
	}
	return paced(s.ctx, func() error {
		if refused {
			next, err := s.reopen()
			if err != nil {
				return err
			}
			s.ClientStream = next
			if err := errors.Join(next.SendMsg(request), next.CloseSend()); err != nil && !errors.Is(err, io.EOF) {
				return err
			}
		}
		refused = true
		return s.ClientStream.RecvMsg(m)
	})
}

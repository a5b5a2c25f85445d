package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ratePatience is how long one call waits for its key's rate. Most commands make several
// calls, so repeating a whole command would exceed the rate again.
const ratePatience = time.Minute

// RateLimited reports whether a call exceeded its key's rate. Such a call had no effect.
func RateLimited(err error) bool {
	return IsCode(err, codes.ResourceExhausted) && strings.Contains(err.Error(), " exceeded its rate of ")
}

// awaitRate waits as long as a rate refusal asks, and reports whether to repeat the call.
func awaitRate(ctx context.Context, began time.Time, err error) bool {
	if !RateLimited(CallError("", err)) { // converts OpenFGA's codes
		return false
	}
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.RetryInfo); ok && time.Since(began)+info.GetRetryDelay().AsDuration() < ratePatience {
			select {
			case <-time.After(info.GetRetryDelay().AsDuration()):
				return true
			case <-ctx.Done():
			}
		}
	}
	return false
}

func paceCall(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	for began := time.Now(); ; {
		if err := call(ctx, method, req, reply, conn, options...); !awaitRate(ctx, began, err) {
			return err
		}
	}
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
	for began := time.Now(); ; {
		if err := s.ClientStream.RecvMsg(m); s.request == nil || !awaitRate(s.ctx, began, err) {
			s.request = nil
			return err
		}
		next, err := s.reopen()
		if err != nil {
			return err
		}
		s.ClientStream = next
		if err := errors.Join(next.SendMsg(s.request), next.CloseSend()); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
}

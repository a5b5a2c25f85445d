// Package liveness detects a server that has vanished behind a proxy. The proxy answers keepalive
// pings itself, so only the absence of responses shows the fault.
package liveness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// Interval is the time between heartbeats.
const Interval = time.Second

const (
	baseLimit = 5 * Interval
	maxLimit  = time.Hour

	openGrowth    = 2 // small, because a balancer may choose a lost host several times in a row
	receiveGrowth = 4 // the third stream outlasts a comparison of permission sets, which may take a minute

	// recoveryCheckpoints is the number of consecutive prompt checkpoints that restore baseLimit.
	recoveryCheckpoints = 3
)

// Monitor limits the silence of the successive streams of one follower. The zero Monitor is ready.
//
// Silence can also mean a slow link, which would be as slow on the next
// stream. So each timeout raises the limit, until the follower advances promptly again.
type Monitor struct {
	mu           sync.Mutex
	openLimit    time.Duration // for the response header; 0 means baseLimit
	receiveLimit time.Duration // for each message; 0 means baseLimit
	checkpoints  int           // since the last wait that reached baseLimit
}

// Checkpoint records that the follower has reached a position from which it can resume.
func (m *Monitor) Checkpoint() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checkpoints++
	if m.checkpoints >= recoveryCheckpoints {
		m.openLimit = 0
		m.receiveLimit = 0
	}
}

// wait runs a step that waits for the server, and cancels it after one of the limits of m. The
// follower's own time between steps is not silence.
func (m *Monitor) wait(limit *time.Duration, growth time.Duration, cancel func(), step func() error) error {
	m.mu.Lock()
	allowed := cmp.Or(*limit, baseLimit)
	m.mu.Unlock()

	began := time.Now()
	timer := time.AfterFunc(allowed, cancel)
	err := step()
	expired := !timer.Stop()

	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(began) >= baseLimit {
		m.checkpoints = 0
	}
	if expired {
		*limit = min(growth*allowed, maxLimit)
		return lostError(fmt.Sprintf("the server has sent no heartbeat for %v", allowed))
	}
	if err != nil {
		cancel()
	}
	if isReset(err) {
		return lostError(status.Convert(err).Message())
	}
	return err
}

// Open calls open, and returns a stream whose Recv omits heartbeats. Both fail with an error that
// satisfies Lost if the server is silent for too long, or a proxy resets the stream.
func Open[T any](
	ctx context.Context, m *Monitor, open func(context.Context) (grpc.ServerStreamingClient[T], error),
) (grpc.ServerStreamingClient[T], error) {
	s := &stream[T]{monitor: m}
	ctx, s.cancel = context.WithCancel(metadata.AppendToOutgoingContext(ctx, headers.Heartbeats, "true"))
	err := m.wait(&m.openLimit, openGrowth, s.cancel, func() (err error) {
		s.ServerStreamingClient, err = open(ctx)
		if err == nil {
			_, _ = s.Header() // Recv reports the error
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

type stream[T any] struct {
	grpc.ServerStreamingClient[T]
	monitor *Monitor
	cancel  context.CancelFunc
}

// Recv implements grpc.ServerStreamingClient.
func (s *stream[T]) Recv() (*T, error) {
	for {
		var message *T
		err := s.monitor.wait(&s.monitor.receiveLimit, receiveGrowth, s.cancel, func() (err error) {
			message, err = s.ServerStreamingClient.Recv()
			return err
		})
		if err != nil {
			return nil, err
		}
		if !isHeartbeat(any(message).(proto.Message)) {
			return message, nil
		}
	}
}

func isHeartbeat(message proto.Message) bool {
	empty := true
	message.ProtoReflect().Range(func(protoreflect.FieldDescriptor, protoreflect.Value) bool {
		empty = false
		return false
	})
	return empty
}

// resetTexts occur in gRPC's errors for a stream that ended without a status. Only the text
// distinguishes these from a failure that the server has reported.
var resetTexts = []string{"RST_STREAM", "without sending trailers", "unexpected EOF"}

func isReset(err error) bool {
	if code := status.Code(err); code != codes.Internal && code != codes.Canceled {
		return false
	}
	return slices.ContainsFunc(resetTexts, func(text string) bool { return strings.Contains(err.Error(), text) })
}

type lostError string

func (e lostError) Error() string              { return string(e) }
func (e lostError) GRPCStatus() *status.Status { return status.New(codes.Unavailable, string(e)) }

// Lost reports whether a stream fell silent or was reset. Such an error has the code UNAVAILABLE.
func Lost(err error) bool {
	_, ok := errors.AsType[lostError](err)
	return ok
}

package liveness

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

type message = wrapperspb.BoolValue

const never = 1000 * time.Hour

// slowServer is a stream with delays before its header and before each message.
type slowServer struct {
	grpc.ClientStream
	ctx          context.Context
	header, each time.Duration
	heartbeats   int // before the first response
	err          error
}

func (s slowServer) open(ctx context.Context) (grpc.ServerStreamingClient[message], error) {
	s.ctx = ctx
	return &s, nil
}

func (s *slowServer) Header() (metadata.MD, error) { return nil, retry.Sleep(s.ctx, s.header) }

func (s *slowServer) Recv() (*message, error) {
	if err := retry.Sleep(s.ctx, s.each); err != nil {
		return nil, err
	}
	s.heartbeats--
	return &message{Value: s.heartbeats < 0}, s.err
}

// follow reads checkpoints from one stream, and pauses for long before each.
func follow(t *testing.T, m *Monitor, s slowServer, checkpoints int) error {
	stream, err := Open(t.Context(), m, s.open)
	if err != nil {
		return err
	}
	for range checkpoints {
		time.Sleep(never)
		got, err := stream.Recv()
		if err != nil {
			return err
		}
		if !got.Value {
			t.Error("Recv returned a heartbeat")
		}
		m.Checkpoint()
	}
	return nil
}

func TestSlowStreamsCauseNoLoop(t *testing.T) {
	for name, c := range map[string]struct {
		server        slowServer
		reconnections int
	}{
		"idle":                    {slowServer{each: time.Second}, 0},
		"busy":                    {slowServer{each: time.Second, heartbeats: 600}, 0},
		"busy without heartbeats": {slowServer{each: time.Minute}, 2},
		"slow to open":            {slowServer{header: 15 * time.Second}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m Monitor
			for range c.reconnections {
				if err := follow(t, &m, c.server, 10); !Lost(err) {
					t.Errorf("%s: got %v, want a timeout", name, err)
				}
			}
			if err := follow(t, &m, c.server, 10); err != nil {
				t.Errorf("%s: after %d reconnections: %v", name, c.reconnections, err)
			}
		})
	}
}

func TestEachLostHostCostsSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		for _, lost := range slices.Repeat([]slowServer{{header: never}, {each: never}}, 2) {
			err := follow(t, &m, lost, 1)
			if status.Code(err) != codes.Unavailable || err.Error() != "the server has sent no heartbeat for 5s" {
				t.Errorf("got %v", err)
			}
			if err := follow(t, &m, slowServer{each: time.Second}, recoveryCheckpoints); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestErrorOfTheServerIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := status.Error(codes.Internal, "the store is damaged")
		if err := follow(t, new(Monitor), slowServer{err: want}, 1); err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	})
}

// balancer takes turns among members with these delays. A member without one is unavailable.
type balancer struct {
	grpc.ClientConnInterface
	delays []time.Duration
	calls  atomic.Int32
}

func (b *balancer) Invoke(ctx context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	delay := b.delays[int(b.calls.Add(1)-1)%len(b.delays)]
	if delay == 0 {
		return status.Error(codes.Unavailable, "no leader")
	}
	reply.(*message).Value = true
	return retry.Sleep(ctx, delay)
}

func TestReads(t *testing.T) {
	for name, c := range map[string]struct {
		delays []time.Duration
		takes  time.Duration
		code   codes.Code
	}{
		"lost host":       {[]time.Duration{never, time.Second}, repeatAfter + time.Second, codes.OK},
		"slow read":       {[]time.Duration{time.Minute}, time.Minute, codes.OK},
		"one unavailable": {[]time.Duration{0, time.Second}, time.Second, codes.OK},
		"all unavailable": {[]time.Duration{0}, 0, codes.Unavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var reply message
			err := Reads{&balancer{delays: c.delays}, 1}.Invoke(t.Context(), "", nil, &reply)
			if status.Code(err) != c.code || reply.Value != (err == nil) || time.Since(began) != c.takes {
				t.Errorf("%s: got %v and %v after %v", name, reply.Value, err, time.Since(began))
			}
		})
	}
}

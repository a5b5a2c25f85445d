package synccmd

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/liveness"
)

// streamAttempts is the number of consecutive streams without a message after which a session ends.
const streamAttempts = 3

// resumable is a stream of rows that is reopened within its session if a balancer has chosen a
// failed member. A new session would repeat a load from its start.
type resumable[T any] struct {
	monitor *liveness.Monitor
	open    func(context.Context) (grpc.ServerStreamingClient[T], error) // at the current position
	receive func(*T) (more bool)
	lost    func(error) // called before the stream is reopened
}

// run returns nil when receive wants no more messages.
func (r resumable[T]) run(ctx context.Context) error {
	received := false // on the current stream
	loop := retry.Loop{
		MaxAttempts: streamAttempts,
		Retryable: func(err error) bool {
			return liveness.Lost(err) || (!received && cli.IsCode(err, codes.Unavailable))
		},
		Notify: func(err error, _ time.Duration) { r.lost(err) },
		// The session observes the delay that a server requests, and counts it toward oncePatience.
		Wait: func(ctx context.Context, _ time.Duration) error { return retry.Sleep(ctx, retry.FirstPause) },
	}
	return loop.Run(ctx, func() error {
		received = false
		stream, err := liveness.Open(ctx, r.monitor, r.open)
		if err != nil {
			return err
		}
		for {
			m, err := stream.Recv()
			if err != nil || !r.receive(m) {
				return err
			}
			received = true
			loop.Reset()
		}
	})
}

func (s *syncer) noteReconnection(err error) {
	s.app.Note("pemba: %s; reconnecting", cli.Message(err))
}

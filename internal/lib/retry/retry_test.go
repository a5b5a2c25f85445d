package retry

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
)

func TestLoop(t *testing.T) {
	reset := fmt.Errorf("watch: %w", status.Error(codes.Internal, "RST_STREAM"))
	busy, err := status.New(codes.ResourceExhausted, "busy").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(7 * time.Second)})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		loop       Loop
		err, want  error
		progressAt int
		pauses     string
	}{
		"until success":   {err: reset, pauses: "[100ms 200ms 400ms 800ms 1.6s 3.2s 5s 5s]"},
		"permanent":       {err: errors.ErrUnsupported, want: errors.ErrUnsupported, pauses: "[]"},
		"progress":        {loop: Loop{MaxAttempts: 3}, err: reset, want: reset, progressAt: 3, pauses: "[100ms 200ms 100ms 200ms]"},
		"requested pause": {loop: Loop{MaxWait: 20 * time.Second}, err: busy.Err(), want: busy.Err(), pauses: "[7s 7s]"},
	} {
		var pauses []time.Duration
		c.loop.Wait = func(_ context.Context, d time.Duration) error { pauses = append(pauses, d); return nil }
		err := c.loop.Run(t.Context(), func() error {
			switch len(pauses) + 1 {
			case c.progressAt:
				c.loop.Reset()
			case 9:
				return nil
			}
			return c.err
		})
		if !errors.Is(err, c.want) || fmt.Sprint(pauses) != c.pauses {
			t.Errorf("%s: %v after %v, want %v after %s", name, err, pauses, c.want, c.pauses)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := new(Loop).Run(ctx, func() error { return reset }); !errors.Is(err, context.Canceled) {
		t.Errorf("after cancellation: %v", err)
	}
}

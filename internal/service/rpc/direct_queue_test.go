package rpc

import (
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/request/unread"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

func TestResultQueueKeepsItsOrderAndBound(t *testing.T) {
	const results, largest = 20_000, 8 << 10
	var q resultQueue
	q.init()
	go func() {
		costs := rand.New(rand.NewPCG(1, 2))
		for i := range results {
			q.Add(costs.Int64N(largest))
			if err := q.put(i); err != nil {
				t.Error(err)
			}
		}
		q.end(nil)
	}()
	for want := range results {
		if want%5000 == 0 {
			time.Sleep(10 * time.Millisecond) // lets the queue fill
		}
		if bytes, _ := q.Queued(); bytes > GatewayWindow+decodedFactor*largest {
			t.Fatalf("the queue holds %d bytes", bytes)
		}
		if got, err := q.take(); got != want {
			t.Fatalf("took %v with error %v, want %d", got, err, want)
		}
	}
	_, err := q.take()
	if bytes, _ := q.Queued(); !errors.Is(err, io.EOF) || bytes != 0 {
		t.Errorf("the queue ended with %v and %d bytes", err, bytes)
	}
}

// The handler has succeeded, so only the ledger can still free its results.
func TestUnreadResultsAreFreedAndNeverLookComplete(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		ledger := unread.New(unread.Config{IdleTimeout: time.Second, Lifetime: time.Minute, Log: slog.New(slog.DiscardHandler)})
		server := &Server{backend: &backend.Backend{Gates: &backend.Gates{Unread: ledger}, Metrics: metrics.New(func(string) bool { return true })}}
		var stream directStream
		stream.queue.init()
		ctx := &backend.CallContext{Context: grpc.NewContextWithServerTransportStream(t.Context(), (*directTransport)(&stream))}
		out := server.deliverStream(ctx)
		for _, result := range []string{"first", "second"} {
			out.beginSend(len(result))
			out.endSend(len(result), stream.queue.put(result))
		}
		out.finish(ctx)
		stream.queue.end(nil)

		time.Sleep(time.Minute / 2)
		if got, err := stream.queue.take(); got != "first" {
			t.Fatalf("a slow caller took %v with error %v", got, err)
		}
		time.Sleep(2 * time.Minute)
		got, err := stream.queue.take()
		if bytes, _ := stream.queue.Queued(); status.Code(err) != codes.ResourceExhausted || bytes != 0 {
			t.Errorf("took %v with error %v, and %d bytes remain", got, err, bytes)
		}
	})
}

package peer

import (
	"context"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// echoTerm responds with the request's term as the revision. A request of term 0 first calls hold.
func echoTerm(hold func()) *service {
	return &service{index: func(_ context.Context, r *peerv1.ReadIndexRequest) (*peerv1.ReadIndexResponse, error) {
		if r.GetTerm() == 0 {
			hold()
		}
		return &peerv1.ReadIndexResponse{Revision: r.GetTerm()}, nil
	}}
}

func readIndex(ctx context.Context, from *Network, address string, term uint64) (*peerv1.ReadIndexResponse, error) {
	client, err := from.Peer(address)
	if err != nil {
		return nil, err
	}
	return client.ReadIndex(ctx, &peerv1.ReadIndexRequest{Term: term})
}

// echoes expects the response to its own request, and reports whether a stream has carried it.
func echoes(t *testing.T, from *Network, address string, term uint64) (streamed bool) {
	t.Helper()
	response, err := readIndex(t.Context(), from, address, term)
	if err != nil || response.GetRevision() != term {
		t.Errorf("request %d: %v, %v", term, response, err)
	}
	return err == nil && !response.GetOffersStream()
}

func awaitStream(t *testing.T, from *Network, address string) {
	t.Helper()
	until(t, "a stream carries the calls", func() bool { return echoes(t, from, address, 1) })
}

func TestReadStreamKeepsCallsApart(t *testing.T) {
	secured(t, func(t *testing.T, config func() Config) {
		a := start(t, config(), nil)
		b := start(t, config(), echoTerm(nil))
		awaitStream(t, a, b.Address())
		var running sync.WaitGroup
		for caller := range uint64(4) {
			running.Go(func() {
				for i := range uint64(200) {
					echoes(t, a, b.Address(), 1+caller*1000+i)
				}
			})
		}
		running.Wait()
		if n := b.Stats().Calls.Accepted; n != 2 {
			t.Errorf("the calls took %d connections, want one for gRPC and one stream", n)
		}
	})
}

// A late response would give a later read an index from before that read began.
func TestReadStreamDropsAbandonedResponse(t *testing.T) {
	secured(t, func(t *testing.T, config func() Config) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		release := make(chan struct{})
		a := start(t, config(), nil)
		b := start(t, config(), echoTerm(func() {
			cancel()
			<-release
		}))
		awaitStream(t, a, b.Address())
		if _, err := readIndex(ctx, a, b.Address(), 0); status.Code(err) != codes.Canceled {
			t.Errorf("the canceled call: %v", err)
		}
		close(release)
		awaitStream(t, a, b.Address())
	})
}

func TestReadStreamFallsBack(t *testing.T) {
	limits := defaultTimes()
	limits.silence = 2 * patience // a call must not wait for this
	log := &logged{}
	release := make(chan struct{})
	defer close(release)
	first := make(chan struct{}, 1)
	first <- struct{}{}
	a := start(t, Config{times: limits, Logger: log.logger()}, nil)
	b := start(t, Config{times: limits}, echoTerm(func() {
		select {
		case <-first:
			<-release
		default:
		}
	}))
	awaitStream(t, a, b.Address())
	b.hangUp(func(c *conn) bool { return c.listener == b.reads })
	if echoes(t, a, b.Address(), 2) {
		t.Error("a closed stream has carried a call")
	}
	awaitStream(t, a, b.Address())
	if echoes(t, a, b.Address(), 0) {
		t.Error("a silent stream has carried a call")
	}
	if !strings.Contains(log.String(), "no response on the connection for consistent reads") {
		t.Errorf("the log does not give the cause: %s", log)
	}
	awaitStream(t, a, b.Address())
}

// A member of 0.9.0 would log a warning for each attempt.
func TestReadStreamNeedsAnOffer(t *testing.T) {
	a := start(t, Config{}, nil)
	old := start(t, Config{}, nil)
	old.server = grpc.NewServer()
	old.Serve(echoTerm(nil))
	for range 100 {
		echoes(t, a, old.Address(), 1)
	}
	if n := old.Stats().Calls.Accepted; n != 1 {
		t.Errorf("the calls took %d connections, want only gRPC's", n)
	}
}

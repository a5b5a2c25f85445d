package rpc

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/liveness"
)

// startHeartbeats lets a follower that asks for it distinguish a busy handler from a lost host.
// A heartbeat is an empty message, which is valid in any type and confirms no revision.
func (s *supervised) startHeartbeats(policy Policy) (stop func()) {
	if !policy.Has(Watches|ServesSets) || !slices.Contains(metadata.ValueFromIncomingContext(s.ctx, headers.Heartbeats), "true") {
		return func() {}
	}
	// The header of a watch has the retention, so a heartbeat must not replace it. Streams of sets
	// have nothing in theirs, and may work for long before it.
	awaitHeader := !policy.Has(ServesSets)
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(liveness.Interval):
				s.heartbeat(awaitHeader)
			}
		}
	})
	return func() {
		defer s.wait()() // a heartbeat blocks if the client does not read
		close(stopped)
		running.Wait()
	}
}

// heartbeat sends one, unless the handler has sent a message since the last call.
func (s *supervised) heartbeat(awaitHeader bool) {
	s.sending.Lock()
	defer s.sending.Unlock()
	if !s.active && (s.headerSent || !awaitHeader) {
		_ = s.sendLocked(&emptypb.Empty{}) // a failure also cancels the handler
	}
	s.active = false
}

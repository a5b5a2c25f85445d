package liveness

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// repeatAfter is the time until a read is first repeated. It doubles with each repetition.
const repeatAfter = 2 * time.Second

// Reads is a connection for the unary reads of a follower, which a balancer may send to a lost
// host. It repeats a call that has no response yet, and returns the first response. Earlier
// attempts continue, so a slow read still succeeds. Calls must not write, or use an option that
// stores a result, such as grpc.Header.
type Reads struct {
	grpc.ClientConnInterface
	Retries int // after UNAVAILABLE; without a pause, because a balancer chooses another member
}

// Invoke implements grpc.ClientConnInterface.
func (c Reads) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		reply proto.Message
		err   error
	}
	results := make(chan result)
	running := 0
	defer func() { // the caller may change the request afterward
		cancel()
		for range running {
			<-results
		}
	}()
	retries := c.Retries
	for delay := repeatAfter; ; {
		own := reply.(proto.Message).ProtoReflect().New().Interface()
		running++
		go func() { results <- result{own, c.ClientConnInterface.Invoke(ctx, method, request, own, options...)} }()
		select {
		case <-time.After(delay):
			delay *= 2
		case r := <-results:
			running--
			if status.Code(r.err) != codes.Unavailable || retries == 0 {
				proto.Merge(reply.(proto.Message), r.reply)
				return r.err
			}
			retries--
		}
	}
}

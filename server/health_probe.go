package server

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/pemba-authz/pemba/internal/service/health"
)

// inside sends a request to the server in the way of its clients: over the
// connection that all HTTP streams use, and through gRPC. This finds a server that
// looks healthy to itself but answers nobody.
type inside struct {
	conn     atomic.Pointer[grpc.ClientConn] // nil if HTTP is not served
	failures atomic.Int64                    // consecutive

	mu    sync.Mutex
	asked time.Time // time of the last request
	err   error     // result of the last request
}

const (
	insideTimeout = time.Second
	insideEvery   = time.Second // how long a result is used
)

// answers returns an error if clients would get no answer.
func (i *inside) answers() error {
	conn := i.conn.Load()
	if conn == nil {
		return nil
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if time.Since(i.asked) < insideEvery {
		return i.err
	}
	ctx, cancel := context.WithTimeout(context.Background(), insideTimeout)
	defer cancel()
	_, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{Service: health.SelfTestService})
	i.err = nil
	if err != nil {
		i.err = fmt.Errorf("the self-test request got no response within %v: %w", insideTimeout, err)
		i.failures.Add(1)
	} else {
		i.failures.Store(0)
	}
	i.asked = time.Now()
	return i.err
}

// keepsFailing is answers, but tolerates the few failures that a load spike can cause on all nodes.
func (i *inside) keepsFailing() error {
	const tolerated = 2
	if i.failures.Load() <= tolerated {
		return nil
	}
	return i.answers()
}

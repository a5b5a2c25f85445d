package embedded

import (
	"context"
	"sync"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
)

// directChecks runs checks in the caller's goroutine, and sends other calls through the pipe.
type directChecks struct {
	*grpc.ClientConn
	invoke grpc.UnaryClientInterceptor

	running sync.RWMutex // held for reading during a check, which the gRPC server does not wait for
	closed  bool
}

func (d *directChecks) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if method == v1.PermissionsService_CheckPermission_FullMethodName {
		d.running.RLock()
		defer d.running.RUnlock()
		if !d.closed {
			return d.invoke(ctx, method, request, reply, d.ClientConn, nil, options...)
		}
	}
	return d.ClientConn.Invoke(ctx, method, request, reply, options...)
}

func (d *directChecks) Close() error {
	err := d.ClientConn.Close()
	d.running.Lock()
	defer d.running.Unlock()
	d.closed = true
	return err
}

package server

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/portal"
)

// callers implements rpc.Callers without exporting its methods from Server.
type callers struct{ *Server }

func (s callers) Authenticate(ctx context.Context, method string) (context.Context, error) {
	return s.authenticate(ctx, method)
}

func (callers) Received(ctx context.Context, method string, req proto.Message) (context.Context, error) {
	return portal.Asked(ctx, method, req)
}

func (s callers) Admit(ctx context.Context, c *backend.Call, req any) error {
	if err := s.admitRole(c, req); err != nil {
		return err
	}
	if k := keyOf(c); k != nil {
		return s.admitMessage(ctx, c, k, req)
	}
	return nil
}

func (s callers) Settle(c *backend.Call, err error) {
	if k := keyOf(c); k != nil {
		s.settle(c, k, err)
	}
}

func (s callers) Count(c *backend.Call, err error) {
	if k := keyOf(c); k != nil {
		s.countOutcome(k, c.Method, err)
	}
}

func (callers) Throttled(err error) bool {
	return errors.Is(err, errTooManyFailures) || errors.Is(err, throttle.ErrTooManyVisits) || overRate(err)
}

func (s callers) Lease(ctx context.Context) (context.Context, func()) { return s.lease(ctx) }

func (callers) StreamError(cause error, method string, req any) error {
	return streamError(cause, method, req)
}

func (s callers) WatchContext(method string) context.Context {
	return s.reconnects.watchContext(method)
}

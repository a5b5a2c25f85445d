package rpc

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
)

// Callers decides who may make a call, and for how long.
type Callers interface {
	// Authenticate identifies the caller and checks its role, before the request is read.
	Authenticate(ctx context.Context, method string) (context.Context, error)
	// Received returns the context for the handler of a unary request.
	Received(ctx context.Context, method string, req proto.Message) (context.Context, error)
	// Admit applies the key's scope and rate to a valid message.
	Admit(ctx context.Context, c *backend.Call, req any) error
	// Settle corrects what Admit has charged, once the result of the call is known.
	Settle(c *backend.Call, err error)
	// Count records the outcome of a call for its key.
	Count(c *backend.Call, err error)
	// Throttled reports whether err refuses a caller who sent too many requests.
	Throttled(err error) bool
	// OpenFGACode returns OpenFGA's code if err is a failed authentication, and otherwise 0.
	OpenFGACode(ctx context.Context, err error) fga.AuthErrorCode

	// Lease returns a context that ends with the credential of a stream.
	Lease(ctx context.Context) (valid context.Context, release func())
	// StreamError converts the cause of that end. req is the stream's last message, or nil.
	StreamError(cause error, method string, req any) error
	// WatchContext ends when a stream must move to another node.
	WatchContext(method string) context.Context
}

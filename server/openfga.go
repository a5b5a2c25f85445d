package server

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/rpc"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
)

// OpenFGAConfig configures OpenFGA's API. The zero value serves it with OpenFGA's limits.
type OpenFGAConfig struct {
	Off    bool
	Limits openfga.Limits
}

func (s *Server) routeOpenFGA(mux *http.ServeMux, c HTTPConfig, conn *grpc.ClientConn, direct *rpc.DirectCalls) error {
	gateway, err := openfga.Gateway{
		PassHeader: wire.PassHeader, Succeeded: core.TellStaleness, RetryAfter: wire.SetRetryAfter, JSON: wire.NewRequestJSON(s.unknown, true),
		Wrap: func(gateway *runtime.ServeMux, passHeader runtime.HeaderMatcherFunc) http.Handler {
			return s.withUnaryRoutes(direct, gateway, passHeader)
		},
	}.Handler(conn)
	for _, path := range []string{openfga.Path, openfga.Path + "/"} {
		mux.Handle(path, withCookies(wire.LimitBody(c.MaxBody, gateway)))
	}
	return err
}

func (s callers) OpenFGACode(ctx context.Context, err error) fga.AuthErrorCode {
	var denied fga.AuthErrorCode
	switch d, ok := errors.AsType[*wire.Denial](err); {
	case d == errMissingToken:
		denied = fga.AuthErrorCode_bearer_token_missing
	case !ok || !d.OfToken():
	case s.config.Auth.oidc != nil && strings.Count(wire.Header(ctx, "authorization"), ".") == 2: // it looks like a JWT
		denied = fga.AuthErrorCode_invalid_claims
	default:
		denied = fga.AuthErrorCode_unauthenticated
	}
	return denied
}

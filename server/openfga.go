package server

import (
	"context"
	"errors"
	"net/http"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
)

// OpenFGAConfig configures OpenFGA's API. The zero value serves it with OpenFGA's limits.
type OpenFGAConfig struct {
	Off    bool
	Limits openfga.Limits
}

func (s *Server) openFGAHandler(c HTTPConfig, conn *grpc.ClientConn, unary *unaryRoutes) (http.Handler, error) {
	gateway, err := openfga.Gateway{
		PassHeader: wire.PassHeader, Succeeded: core.TellStaleness, RetryAfter: wire.SetRetryAfter,
		JSON: wire.NewRequestJSON(s.unknown, true), Wrap: unary.wrap,
	}.Handler(conn)
	return withCookies(wire.LimitBody(c.MaxBody, gateway)), err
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

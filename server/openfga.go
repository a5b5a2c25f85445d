package server

import (
	"context"
	"errors"
	"net/http"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/service/openfgaapi"
)

// OpenFGAConfig configures OpenFGA's API. The zero value serves it with OpenFGA's limits.
type OpenFGAConfig struct {
	Off    bool
	Limits openfga.Limits
}

func (s *Server) openFGAHandler(c HTTPConfig, conn *grpc.ClientConn, unary *unaryRoutes) (http.Handler, error) {
	gateway, err := openfgaapi.Gateway{
		PassHeader: apiconv.PassHeader, Succeeded: backend.TellStaleness, RetryAfter: apiconv.SetRetryAfter,
		JSON: apiconv.NewRequestJSON(s.unknown, true), Rewrite: apiconv.EncodeListResult, Wrap: unary.wrap,
	}.Handler(conn)
	return withCookies(apiconv.LimitBody(c.MaxBody, gateway)), err
}

func (s callers) OpenFGACode(ctx context.Context, err error) fga.AuthErrorCode {
	var denied fga.AuthErrorCode
	switch d, ok := errors.AsType[*apiconv.Denial](err); {
	case d == errMissingToken:
		denied = fga.AuthErrorCode_bearer_token_missing
	case !ok || !d.OfToken():
	case s.config.Auth.oidc != nil && strings.Count(apiconv.Header(ctx, "authorization"), ".") == 2: // it looks like a JWT
		denied = fga.AuthErrorCode_invalid_claims
	default:
		denied = fga.AuthErrorCode_unauthenticated
	}
	return denied
}

package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/portal/idp"
)

// Over gRPC, a wrong or expired token is PERMISSION_DENIED, as in SpiceDB. Over
// HTTP that would be status 403, which OAuth clients treat as final: they get a new
// token only after a 401. So the HTTP side answers with 401, and each 401 says how
// to authenticate.

// httpDenial returns a denial with the code for callers over HTTP.
func httpDenial(ctx context.Context, err error) error {
	d, ok := errors.AsType[*apiconv.Denial](err)
	if p, known := peer.FromContext(ctx); !ok || !d.OfToken() || !known || !throttle.InProcess(p) {
		return err
	}
	told := *d
	told.Code = codes.Unauthenticated
	return &told
}

// userinfoPath is the only path of the identity provider that takes access tokens.
const userinfoPath = idp.Path + "/userinfo"

// needsChallenge reports whether an answer with status 401 must get the authentication scheme.
// The other paths of the identity provider need other proofs, and answer for themselves.
func needsChallenge(r *http.Request) bool {
	return !strings.HasPrefix(r.URL.Path, idp.Path+"/") || r.URL.Path == userinfoPath
}

// challenger adds the challenge to an answer with status 401.
type challenger struct {
	http.ResponseWriter
	request *http.Request
}

// WriteHeader implements http.ResponseWriter.
func (c *challenger) WriteHeader(code int) {
	if code == http.StatusUnauthorized {
		c.Header().Set("WWW-Authenticate", challenge(c.request))
	}
	c.ResponseWriter.WriteHeader(code)
}

// Unwrap gives http.ResponseController access to the features of the connection.
func (c *challenger) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// Flush implements http.Flusher, which streams need.
func (c *challenger) Flush() {
	// An error means that the client is gone, or that nothing is buffered.
	_ = http.NewResponseController(c.ResponseWriter).Flush()
}

// challenge returns the header for a request without a valid token. It reports an
// invalid token if the request had one.
func challenge(r *http.Request) string {
	const realm = "pemba"
	if bearer(r.Header.Get("Authorization")) == "" {
		return fmt.Sprintf("Bearer realm=%q", realm)
	}
	return fmt.Sprintf("Bearer realm=%q, error=%q", realm, "invalid_token")
}

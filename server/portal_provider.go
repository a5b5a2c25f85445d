package server

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/rs/cors"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/idp"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// newProvider makes the identity provider of the portal.
func (s *Server) newProvider() (*idp.Provider, error) {
	p := s.config.Portal
	return idp.New(idp.Config{
		Portal: p, Session: s.browserSession, Ended: p.Lasts, SignOut: p.EndSession, Logger: s.backend.Log, Now: s.config.Now,
		SignIn: func(returnTo string) string {
			if returnTo == "" {
				return "/console/sign-in"
			}
			return "/console/sign-in?to=" + url.QueryEscape(returnTo)
		},
	})
}

// browserSession returns who is signed in in the browser that makes a request, and when
// they authenticated.
func (s *Server) browserSession(r *http.Request) (*portal.Caller, time.Time, error) {
	from := s.fromHTTP(r)
	c, err := s.signedIn(r.Context(), sessionToken(r))
	if err != nil {
		return nil, time.Time{}, err
	}
	if c.User == "" { // an operator who came with a key belongs to no company
		return nil, time.Time{}, portal.ErrEnded
	}
	c.Address = from.String()
	c.Agent = r.UserAgent()
	c.RequestID = r.Header.Get(requestIDHeader)
	since, err := s.config.Portal.AuthTime(r.Context(), c)
	return c, since, err
}

// ofService are the calls that the portal of a service may make for a person, by their
// access token: what belongs to workspaces and diagrams, and nothing of their account. The
// portal further limits each permission to the service's own subscription.
func ofService(method string) bool {
	for _, prefix := range []string{rpc.PortalPrefix + "WorkspaceService/", rpc.PortalPrefix + "DiagramService/"} {
		if strings.HasPrefix(method, prefix) {
			return true
		}
	}
	return method == portalv1.SessionService_GetMe_FullMethodName
}

// withServicePages lets the pages of a service that runs in the browser call the
// portal's API with the access token that they got for their user. What else
// comes from other origins goes to guarded. Any page may ask whether it may ask: that
// says nothing, and it is not known yet which token it will show.
func (s *Server) withServicePages(open, guarded http.Handler) http.Handler {
	if s.provider == nil {
		return guarded
	}
	policy := cors.New(cors.Options{
		AllowOriginVaryRequestFunc: func(r *http.Request, origin string) (bool, []string) {
			return r.Method == http.MethodOptions || s.provider.Serves(r.Context(), bearer(r.Header.Get("Authorization")), origin), nil
		},
		AllowedMethods: []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete},
		AllowedHeaders: corsHeaders, ExposedHeaders: []string{requestIDHeader, "Retry-After", "WWW-Authenticate"}, MaxAge: int(corsAge / time.Second),
	})
	pages := policy.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !policy.OriginAllowed(r) {
			guarded.ServeHTTP(w, r)
			return
		}
		r.Header.Del("Cookie")
		open.ServeHTTP(w, r)
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !fromElsewhere(r) || !strings.HasPrefix(r.URL.Path, "/portal/v1/") {
			guarded.ServeHTTP(w, r)
			return
		}
		pages.ServeHTTP(w, r)
	})
}

// serviceCaller returns the person for whom a service makes a call.
func (s *Server) serviceCaller(ctx context.Context, method, token string) (*portal.Caller, error) {
	c, err := s.provider.Caller(ctx, token)
	if err == nil && !ofService(method) {
		err = &portal.Error{Code: portal.NotAllowed, Msg: "a service's token is valid only for workspaces and diagrams; " + method + " requires the user's own session"}
	}
	return c, err
}

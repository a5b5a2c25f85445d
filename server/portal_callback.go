package server

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/browser"
)

// callback ends a sign-in by an outside authenticator, with which the browser comes
// back: it begins a session and sends the browser where it wanted to go, or to a page
// that says that it failed.
func (s *Server) callback(w http.ResponseWriter, r *http.Request) {
	if err := s.visitors.Admit(s.fromHTTP(r), s.config.Now()); err != nil {
		browser.WriteErrorPage(w, http.StatusTooManyRequests, err.Error())
		return
	}
	q := r.URL.Query()
	answer := portal.Answer{State: q.Get("state"), Code: q.Get("code"), Issuer: q.Get("iss"), Error: q.Get("error")}
	answer.Cookie = takeAttempt(w, r, answer.State)
	w.Header().Set("Referrer-Policy", "no-referrer") // the address holds the code
	caller := &portal.Caller{Address: s.fromHTTP(r).String(), Agent: r.UserAgent(), RequestID: r.Header.Get(requestIDHeader)}
	token := sessionToken(r)
	if present, err := s.signedIn(r.Context(), token); err == nil {
		caller.Session = present.Session
	}
	session, to, err := s.config.Portal.FinishSignIn(portal.WithCaller(r.Context(), caller), answer)
	if err != nil {
		if _, refused := errors.AsType[*portal.Error](err); !refused {
			s.backend.Log.Error("sign-in through an external identity provider failed", "request_id", r.Header.Get(requestIDHeader), "error", err)
		}
		s.backend.Metrics.Denials.WithLabelValues("session").Inc()
		http.Redirect(w, r, to, http.StatusFound)
		return
	}
	setCookie(w, sessionCookie, cmp.Or(session.Token, token), session.ExpiresAt.AsTime())
	http.Redirect(w, r, to, http.StatusFound)
}

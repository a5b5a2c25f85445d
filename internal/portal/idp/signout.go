package idp

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/browser"
)

// endSession signs a user out at the request of a service (OpenID Connect RP-Initiated
// Logout). It ends the sessions of the browser and that of id_token_hint. It does not ask
// for confirmation, because users who sign out of a service want to be signed out.
func (p *Provider) endSession(w http.ResponseWriter, r *http.Request) {
	if err := r.ParseForm(); err != nil {
		browser.WriteErrorPage(w, http.StatusBadRequest, "The sign-out request is not valid.")
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	hint, strange := p.hint(r)
	caller, _, err := p.config.Session(r)
	refusal, refused := errors.AsType[*portal.Error](err)
	nobody := refused && refusal.Code == portal.NotSignedIn
	if err != nil && !nobody {
		p.unavailable(w, err)
		return
	}
	if nobody && browser.HasCookie(r.Context()) { // an idle session, or a key's, may have replaced valid ones
		caller = &portal.Caller{}
	}
	for _, ended := range []*portal.Caller{caller, hint.session} {
		if ended == nil || p.config.SignOut == nil {
			continue
		}
		if err := p.config.SignOut(r.Context(), ended); err != nil {
			p.unavailable(w, err)
			return
		}
	}
	// Browsers send no cookies with a form from another site, but they do when they
	// follow a redirect.
	if nobody && r.Method == http.MethodPost && strange == nil {
		q := url.Values{"client_id": {hint.client}}
		for _, name := range []string{"post_logout_redirect_uri", "state"} {
			if value := r.Form.Get(name); value != "" {
				q.Set(name, value)
			}
		}
		http.Redirect(w, r, Path+"/end_session?"+q.Encode(), http.StatusSeeOther)
		return
	}
	if strange != nil {
		browser.WriteErrorPage(w, http.StatusBadRequest, "You are signed out. The id_token_hint of the service is not valid here, so you are not sent back to it.")
		return
	}
	p.leave(w, r, hint.client)
}

// hinted says for which service a user signs out, and in which session they signed in to
// it.
type hinted struct {
	client  string
	session *portal.Caller // nil: the hint names none
}

// hint reads client_id and id_token_hint. An expired id token is valid here. The result
// is never nil, even with an error.
func (p *Provider) hint(r *http.Request) (*hinted, error) {
	h := &hinted{client: r.Form.Get("client_id")}
	text := r.Form.Get("id_token_hint")
	if text == "" {
		return h, nil
	}
	ctx := r.Context()
	claims, err := op.VerifyIDTokenHint[*oidc.IDTokenClaims](ctx, text, p.provider.IDTokenHintVerifier(ctx))
	if _, expired := errors.AsType[op.IDTokenHintExpiredError](err); err != nil && !expired {
		return h, err
	}
	if h.client != "" && h.client != claims.AuthorizedParty {
		return h, errors.New("the id token belongs to another client")
	}
	h.client = claims.AuthorizedParty
	known, err := p.config.Portal.ServiceClient(ctx, h.client)
	if err == nil && claims.SessionID != "" {
		h.session = &portal.Caller{User: claims.Subject, Company: known.Company, Session: claims.SessionID}
	}
	if _, gone := errors.AsType[*portal.Error](err); gone { // the client has been deleted since
		err = nil
	}
	return h, err
}

// leave sends a signed-out browser to the URL that the service asks for, if it is
// registered, and otherwise to the sign-in page.
func (p *Provider) leave(w http.ResponseWriter, r *http.Request, clientID string) {
	to := r.Form.Get("post_logout_redirect_uri")
	if to == "" || clientID == "" { // without a client, the URL cannot be checked
		http.Redirect(w, r, p.config.SignIn(""), http.StatusFound)
		return
	}
	known, err := p.config.Portal.ServiceClient(r.Context(), clientID)
	if _, refused := errors.AsType[*portal.Error](err); err != nil && !refused {
		p.unavailable(w, err)
		return
	}
	address, fault := url.Parse(to)
	if err != nil || fault != nil || !registered(known.LogoutURLs, to) {
		browser.WriteErrorPage(w, http.StatusBadRequest, "You are signed out. The redirect URI (post_logout_redirect_uri) is not registered for the service.")
		return
	}
	if state := r.Form.Get("state"); state != "" {
		q := address.Query()
		q.Set("state", state)
		address.RawQuery = q.Encode()
	}
	http.Redirect(w, r, address.String(), http.StatusFound)
}

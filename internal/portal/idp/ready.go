package idp

import (
	"errors"
	"net/http"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/session"
)

// ready tells the sign-in page whether it may continue an authorization request without asking
// for credentials. It changes nothing, and does not count as use of the session.
func (p *Provider) ready(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	ready, err := p.sessionSuffices(r.WithContext(session.Passive(r.Context())))
	if err != nil && !errtype.Is[*portal.Error](err) {
		p.unavailable(w, err)
		return
	}
	apiconv.WriteJSON(w, http.StatusOK, map[string]any{"ready": ready})
}

// sessionSuffices reports whether the browser's session satisfies a request. It is stricter than
// proceed, which would otherwise send the browser back to the sign-in page in a loop: a demand
// for a new sign-in is not met by one in another tab.
func (p *Provider) sessionSuffices(r *http.Request) (bool, error) {
	ctx := r.Context()
	caller, since, err := p.config.Session(r)
	if err != nil {
		return false, err
	}
	request, err := p.store.request(ctx, r.URL.Query().Get("request"))
	if errors.Is(err, errGone) { // another sign-in would lead to expiredPage too
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if request.demandsNewer(since, p.config.Now()) || request.expectsOther(caller.User) {
		return false, nil
	}
	if err := p.store.sessionValid(ctx, caller); err != nil {
		return false, err
	}
	// A user without access stays on the page, where they can use another account.
	client, err := p.config.Portal.ServiceClient(ctx, request.Client)
	if err == nil {
		_, err = p.config.Portal.Enter(portal.WithCaller(ctx, caller), caller.User, client)
	}
	return err == nil, err
}

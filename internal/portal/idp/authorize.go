package idp

import (
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/browser"
)

// authorize handles an authorization request. If the client or redirect URL is unknown,
// it shows an error page. All other errors are sent to the service.
func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	asked, err := op.ParseAuthorizeRequest(r, p.provider.Decoder())
	if err != nil {
		browser.WriteErrorPage(w, http.StatusBadRequest, "The request of the service is not valid: a parameter has a value of the wrong type.")
		return
	}
	known, err := p.config.Portal.ServiceClient(ctx, asked.ClientID)
	refusal, refused := errors.AsType[*portal.Error](err)
	switch {
	case refused:
		browser.WriteErrorPage(w, http.StatusBadRequest, "The service is not registered (client_id): "+refusal.Msg+".")
		return
	case err != nil:
		p.unavailable(w, err)
		return
	case !registered(known.RedirectURLs, asked.RedirectURI):
		browser.WriteErrorPage(w, http.StatusBadRequest, "The redirect URI (redirect_uri) is not registered for the service. It must match a registered URI exactly.")
		return
	}
	to := &authRequest{Redirect: asked.RedirectURI, State: asked.State, Mode: asked.ResponseMode}
	if no := refuses(r, asked, known); no != nil {
		p.reply(w, r, to, no)
		return
	}
	expected, err := p.check(r, asked, known)
	var request op.AuthRequest
	if err == nil {
		request, err = p.store.CreateAuthRequest(ctx, asked, expected)
	}
	if said, ok := errors.AsType[*oidc.Error](err); ok {
		p.reply(w, r, to, &reply{Error: string(said.ErrorType), Description: said.Description})
		return
	}
	if err != nil {
		p.config.Logger.Error("an authorization request failed", "error", err)
		p.reply(w, r, to, &reply{Error: "temporarily_unavailable", Description: "try again"})
		return
	}
	http.Redirect(w, r, client{known}.LoginURL(request.GetID()), http.StatusFound)
}

// refuses returns the error for a request that this service may not make; nil: the
// request is valid.
//
// Services with a secret may omit PKCE, as OpenID Connect allows and many do (RFC 9700,
// 2.1.1). Public services cannot, because nothing else proves who they are.
func refuses(r *http.Request, asked *oidc.AuthRequest, known *portal.ServiceClient) *reply {
	const invalid = "invalid_request"
	switch {
	case asked.RequestParam != "":
		return &reply{Error: "request_not_supported", Description: "send the parameters themselves instead of request"}
	case r.Form.Get("request_uri") != "":
		return &reply{Error: "request_uri_not_supported", Description: "send the parameters themselves instead of request_uri"}
	case r.Form.Get("registration") != "":
		return &reply{Error: "registration_not_supported", Description: "services are registered by an administrator"}
	case asked.ResponseType == "":
		return &reply{Error: invalid, Description: "response_type is missing; use code"}
	case asked.ResponseType != oidc.ResponseTypeCode:
		return &reply{Error: "unsupported_response_type", Description: "use response_type code"}
	case asked.ResponseMode != "" && !slices.Contains(responseModes(), string(asked.ResponseMode)):
		return &reply{Error: invalid, Description: "use response_mode query, fragment or form_post"}
	case known.Public && asked.CodeChallenge == "":
		return &reply{Error: invalid, Description: "a public client needs PKCE: send code_challenge with code_challenge_method S256"}
	case asked.CodeChallenge != "" && asked.CodeChallengeMethod != oidc.CodeChallengeMethodS256:
		return &reply{Error: invalid, Description: "use code_challenge_method S256"}
	}
	return nil
}

// check checks prompt, scopes and id_token_hint. It returns the user whom the hint names.
func (p *Provider) check(r *http.Request, asked *oidc.AuthRequest, known *portal.ServiceClient) (expected string, err error) {
	if asked.MaxAge, err = op.ValidateAuthReqPrompt(asked.Prompt, asked.MaxAge); err != nil {
		return "", err
	}
	if asked.Scopes, err = op.ValidateAuthReqScopes(client{known}, asked.Scopes); err != nil {
		return "", err
	}
	return op.ValidateAuthReqIDTokenHint(r.Context(), asked.IDTokenHint, p.provider.IDTokenHintVerifier(r.Context()))
}

// registered reports whether a URL is one of those registered for a service. On loopback
// addresses it accepts any port, because programs listen on any free one (RFC 8252, 7.3).
func registered(known []string, asked string) bool {
	if slices.Contains(known, asked) {
		return true
	}
	to, err := url.Parse(asked)
	if err != nil || to.User != nil || to.Fragment != "" || !netaddr.URLLoopback(to.Hostname()) {
		return false
	}
	return slices.ContainsFunc(known, func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && u.Scheme == to.Scheme && u.Hostname() == to.Hostname() && u.Path == to.Path && u.RawQuery == to.RawQuery
	})
}

// reply is what a browser takes back to a service (RFC 6749, 4.1.2).
type reply struct{ Code, Error, Description string }

// formPost is a page that submits its form at once (OAuth 2.0 Form Post Response Mode).
var formPost = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en">
<head><meta charset="utf-8"><title>Going back to the service</title></head>
<body onload="document.forms[0].submit()">
<form method="post" action="{{.To}}">
{{range $name, $value := .Fields}}<input type="hidden" name="{{$name}}" value="{{index $value 0}}">
{{end}}<noscript><button>Go back to the service</button></noscript>
</form>
</body>
</html>
`))

// reply sends a browser back to the service in the response mode that it asked for, and
// names the issuer (RFC 9207). The caller must have checked the redirect URL.
func (p *Provider) reply(w http.ResponseWriter, r *http.Request, to *authRequest, what *reply) {
	fields := url.Values{"iss": {p.config.Portal.Issuer()}}
	for name, value := range map[string]string{"code": what.Code, "error": what.Error, "error_description": what.Description, "state": to.State} {
		if value != "" {
			fields.Set(name, value)
		}
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Referrer-Policy", "no-referrer") // the URL may contain the code
	if to.Mode == oidc.ResponseModeFormPost {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		// An error means that the browser is gone.
		_ = formPost.Execute(w, map[string]any{"To": to.Redirect, "Fields": fields})
		return
	}
	sign := "?"
	switch {
	case to.Mode == oidc.ResponseModeFragment:
		sign = "#"
	case strings.Contains(to.Redirect, "?"):
		sign = "&"
	}
	http.Redirect(w, r, to.Redirect+sign+fields.Encode(), http.StatusFound)
}

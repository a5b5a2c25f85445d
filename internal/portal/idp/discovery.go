package idp

import (
	"encoding/json"
	"net/http"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

const metadata = "/.well-known/oauth-authorization-server"

// MetadataPath is where OAuth clients without OpenID Connect find the metadata of an
// issuer whose URL has a path (RFC 8414, 3.1).
const MetadataPath = metadata + Path

// description is the provider's metadata. It lists only what works.
type description struct {
	*oidc.DiscoveryConfiguration
	Iss     bool     `json:"authorization_response_iss_parameter_supported"`
	Prompts []string `json:"prompt_values_supported"`
}

// responseModes are the supported ways to send an answer to a service.
func responseModes() []string {
	return []string{string(oidc.ResponseModeQuery), string(oidc.ResponseModeFragment), string(oidc.ResponseModeFormPost)}
}

// describe returns the provider's metadata.
func (p *Provider) describe(w http.ResponseWriter, r *http.Request) {
	d := op.CreateDiscoveryConfig(op.ContextWithIssuer(r.Context(), p.config.Portal.Issuer()), p.provider, p.store)
	d.DeviceAuthorizationEndpoint = ""
	d.ResponseTypesSupported = []string{string(oidc.ResponseTypeCode)}
	d.ResponseModesSupported = responseModes()
	d.GrantTypesSupported = []oidc.GrantType{oidc.GrantTypeCode, oidc.GrantTypeRefreshToken}
	d.ACRValuesSupported = []string{oneFactor, twoFactors}
	d.IntrospectionEndpointAuthSigningAlgValuesSupported = nil
	d.RevocationEndpointAuthSigningAlgValuesSupported = nil
	d.BackChannelLogoutSupported = true
	d.BackChannelLogoutSessionSupported = true
	writeJSON(w, http.StatusOK, description{d, true, []string{oidc.PromptNone, oidc.PromptLogin, oidc.PromptConsent, oidc.PromptSelectAccount}})
}

// writeJSON writes a value as the JSON response.
func writeJSON(w http.ResponseWriter, code int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	// An error means that the caller is gone.
	_ = json.NewEncoder(w).Encode(value)
}

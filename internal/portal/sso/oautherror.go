package sso

const (
	checkRegistration = "register Pemba at the provider as a web application with the authorization code flow"
	checkProvider     = "the provider has an outage; try again later"
	finishSignIn      = "the user must complete the sign-in at the provider"
)

// remedies has the codes of RFC 6749, 4.1.2.1 and 5.2, and OpenID Connect Core, 3.1.2.6.
var remedies = map[string]string{
	"invalid_client":             "the client secret has expired, or it or the client ID is wrong; save a new secret",
	"invalid_grant":              "the code has expired or belongs to another sign-in; try again",
	"invalid_request":            "check the client secret, and the redirect URI at the provider",
	"invalid_scope":              "allow the scopes openid, email and profile at the provider",
	"access_denied":              "unless the user canceled, assign them to the application at the provider",
	"consent_required":           "grant consent for the application at the provider",
	"unauthorized_client":        "check the client ID and secret, and " + checkRegistration,
	"unsupported_grant_type":     checkRegistration,
	"unsupported_response_type":  checkRegistration,
	"server_error":               checkProvider,
	"temporarily_unavailable":    checkProvider,
	"login_required":             finishSignIn,
	"interaction_required":       finishSignIn,
	"account_selection_required": finishSignIn,
}

// ExplainError appends an error code and its remedy to the step that failed. It omits a code that
// is not standard, which could contain anything, including a secret.
func ExplainError(step, code string) string {
	remedy, ok := remedies[code]
	if !ok {
		return step + "; see the provider's sign-in log"
	}
	return step + " (" + code + "): " + remedy
}

// ProviderFault marks an error as caused by the provider or its settings, whatever the
// browser sent. Such an error affects every user.
type ProviderFault struct{ Err error }

func (e *ProviderFault) Error() string { return e.Err.Error() }
func (e *ProviderFault) Unwrap() error { return e.Err }

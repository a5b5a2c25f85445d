package portal

import (
	"fmt"

	"github.com/pemba-authz/pemba/engine"
)

// A service that holds a user's access token acts only within its own subscription (rule 4).
// Every permission that a view evaluates for its caller passes through inScope, so a handler
// that authorizes its caller needs no check of its own. The service is that of the token's
// client, which cannot change, so no claim of the token is involved.

// inScope reports whether the caller's credential can use a permission at all. The engine
// still decides whether the user has it, and separates companies.
func (v *view) inScope(on engine.Object, permission string) (bool, error) {
	c := v.caller
	if c.Service == "" {
		return true, nil
	}
	own := subscription(c.Company + "-" + c.Service)
	switch on.Type {
	case "company":
		return permission == "sign_in", nil // lists need it, and then check each row
	case "subscription":
		return on == own, nil
	case "model", "diagram":
		return workspaceKind(c.Service) == "model", nil
	case "project":
		return v.has(on, "subscription", subject(own, ""))
	}
	return false, nil
}

// outOfScope returns the refusal for a permission that fails inScope. It names neither the
// object nor its owners, because they belong to another service.
func (v *view) outOfScope(on engine.Object, permission string) error {
	return &Error{Code: NotAllowed, Rule: "4", Resource: on, Permission: permission, Msg: fmt.Sprintf(
		"a token of %s is valid only within that service, and %s is outside it; use a token of the right service, or the user's own session",
		serviceName(v.caller.Service), on)}
}

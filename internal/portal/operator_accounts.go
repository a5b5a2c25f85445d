package portal

import (
	"context"

	"github.com/pemba-authz/pemba/engine"
)

// Operators and observers are users of a company, but their role covers all companies. The
// company's administrators and its directory must not gain that role by taking over the account.

// outranks reports whether a user has a permission on the installation that other lacks.
func (v *view) outranks(ctx context.Context, userID string, other engine.Subject) (bool, error) {
	for _, permission := range []string{"operate", "observe"} {
		has, err := v.can(ctx, userID, installation, permission)
		if err != nil {
			return false, err
		}
		if !has {
			continue
		}
		answer, err := v.engine.Check(ctx, installation, permission, other)
		return answer.State != engine.Yes, err
	}
	return false, nil
}

// checkInstallationRole refuses if a user outranks the caller. remedy is what an operator can do
// instead.
func (v *view) checkInstallationRole(ctx context.Context, userID, remedy string) error {
	outranks, err := v.outranks(ctx, userID, v.caller.subject())
	if err != nil || !outranks {
		return err
	}
	return ruleViolation("12", "%s has a role on the installation that you lack; ask an operator to %s", v.person(userID), remedy)
}

// suspendRole is a remedy that is also open to the operators of other companies.
const suspendRole = "remove that role temporarily (pemba operator set)"

package portal

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/store"
)

// AuditedAction is what an audit record in a backup says was done. It has no names or addresses,
// because their user may have been erased since.
type AuditedAction struct {
	Company, Action, Target string
}

// revokingActions can end access or a credential without changing a relationship.
var revokingActions = []string{
	"user.deactivate", "user.delete", "user.erase", "token.revoke", "scim.token.revoke", "password.set", "password.change",
	"factor.reset", "identity.unlink", "authenticator.save", "authenticator.delete", "client.save", "client.delete",
	"domain.release", "policies.set", "signing_keys.replace", "subscription.end", "diagram.unpublish",
}

// ActionOf reports false unless a document is a new audit record of an action that was allowed.
func ActionOf(doc store.Document) (AuditedAction, bool) {
	company, isAudit := strings.CutPrefix(doc.Chain(), auditChain(""))
	if !isAudit {
		return AuditedAction{}, false
	}
	link, err := store.ParseLink(doc.Value)
	var e struct{ Action, Target, Result string }
	if err != nil || link.RedactedBy != 0 || json.Unmarshal(link.Record, &e) != nil {
		return AuditedAction{}, false
	}
	return AuditedAction{company, e.Action, e.Target}, e.Result == resultAllowed
}

// Deactivates reports whether the action deactivated its target.
func (a AuditedAction) Deactivates() bool { return a.Action == "user.deactivate" }

// MayRevoke reports whether the action can take something away, whatever relationships it changed.
func (a AuditedAction) MayRevoke() bool { return slices.Contains(revokingActions, a.Action) }

package portal

import (
	"context"
	"encoding/json"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A provider's health is read from the audit log, which every member has, and which already
// limits how much failed sign-ins can write.

// signInDetails is the After of the audit record of a sign-in through an authenticator.
type signInDetails struct {
	Authenticator string `json:"authenticator"`
	ProviderFault bool   `json:"provider_fault,omitempty"`
}

func (d signInDetails) encode() json.RawMessage {
	text, _ := json.Marshal(d) // a string and a bool always encode
	return text
}

// signedInBy is the sentence of a successful sign-in through an authenticator.
func signedInBy(name string) string { return "signed in by “" + name + "”" }

// addHealth gives each enabled authenticator its latest success or fault, whichever is newer.
func (v *view) addHealth(ctx context.Context, all []*portalv1.Authenticator) error {
	unknown := slices.DeleteFunc(slices.Clone(all), func(a *portalv1.Authenticator) bool { return !a.Enabled })
	seen := 0
	return v.auditEntries(ctx, 0, func(e *auditEntry) bool {
		unknown = slices.DeleteFunc(unknown, e.setHealth)
		seen++
		return len(unknown) > 0 && seen < activityScan
	})
}

// setHealth sets an authenticator's health if the record shows it, and reports whether it does.
func (e *auditEntry) setHealth(a *portalv1.Authenticator) bool {
	// A count of repetitions is written up to a minute late, perhaps after the repair.
	if e.doc.Action != actionSignIn || e.doc.Repeated > 0 {
		return false
	}
	var details signInDetails
	if json.Unmarshal(e.doc.After, &details) != nil && e.doc.Sentence == signedInBy(a.Name) {
		details.Authenticator = a.Id // records of 0.8.0 and earlier have no details
	}
	switch {
	case details.Authenticator != a.Id:
		return false
	case e.doc.Result == resultAllowed:
		a.SignedInAt = timestamppb.New(e.Time)
		return true
	case details.ProviderFault:
		a.Failure = &portalv1.AuthenticatorFailure{FailedAt: timestamppb.New(e.Time), Reason: e.doc.Reason}
		return true
	}
	return false
}

package portal

import (
	"encoding/json"
	"strings"

	"github.com/pemba-authz/pemba/internal/protocol/keysession"
)

// EndsWithRestore reports whether a sealed document is a session, a sign-in that awaits its second
// factor, a one-time link or a first-run code. A restore leaves these out, because it cannot know
// which of them were ended or used after the backup. The codes and tokens of services depend on
// their session, and whatever else refers to a session tolerates its absence. Machine tokens stay,
// because a script cannot sign in again.
//
// The key does not suffice: applications may use the portal's prefix where the portal is off.
func EndsWithRestore(key string, value []byte) bool {
	if !strings.HasPrefix(key, DocumentPrefix) {
		return false
	}
	var d struct {
		Company, User, Proof, Hash string
		Machine                    bool
	}
	if json.Unmarshal(value, &d) != nil {
		return false
	}
	ofUser := d.Company != "" && d.User != ""
	company, _, _ := strings.Cut(strings.TrimPrefix(key, companyPrefixes), "/")
	switch {
	case strings.HasPrefix(key, keysession.RecordPrefix):
		return !d.Machine && (ofUser || d.Proof != "")
	case strings.HasPrefix(key, ticketPrefix), strings.HasPrefix(key, linkPrefix):
		return ofUser
	case strings.HasPrefix(key, userLinkKey(company, "")), strings.HasPrefix(key, firstRunPrefix):
		return d.Hash != ""
	}
	return false
}

// VisitPrefix begins the names under which the identity provider records in the Vault which
// services to notify when a session ends.
const VisitPrefix = "visit/"

// IsVisit reports whether a sealed document is such a record. A copy that runs beside the original
// leaves these out: it lacks the sessions, so it would sign the original's users out of their
// services.
func IsVisit(key string, value []byte) bool {
	if !strings.HasPrefix(key, vaultPrefix+VisitPrefix) {
		return false
	}
	var d struct{ Session, Client string }
	err := json.Unmarshal(value, &d)
	return err == nil && d.Session != "" && d.Client != ""
}

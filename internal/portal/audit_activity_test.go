package portal

import "testing"

// TestGetActivity tells the latest changes and the sign-ins of today, and no reading.
func TestGetActivity(t *testing.T) {
	t.Parallel()
	f := customers(t)
	f.by("company_admin", "AuditService/ListAuditRecords", `{}`)
	f.by("company_admin", "GroupService/CreateGroup", `{"name": "the latest"}`)
	v, err := f.portal.read(f.as("company_admin"))
	done(t, err)
	defer v.close()
	e := v.entry("session.begin", "", "")
	e.Result, e.Sentence = resultAllowed, "signed in with a password"
	f.portal.notes.add("acme", e)
	entered := v.entry("service.enter", "", "")
	entered.Result = resultAllowed
	f.portal.notes.add("acme", entered)
	f.portal.FlushAudit(t.Context())

	answer := f.by("company_admin", "AuditService/GetActivity", `{}`)
	changes := answer["changes"].([]any)
	if got := changes[0].(map[string]any)["action"]; len(changes) != activityChanges || got != "group.create" {
		t.Errorf("%d changes, the latest is %v", len(changes), got)
	}
	days := answer["signIns"].([]any)
	if len(days) != activityDays || days[activityDays-1].(float64) != 1 {
		t.Errorf("sign-ins are %v, want 1 today", days)
	}
}

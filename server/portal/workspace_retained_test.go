package portal

import (
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestMove_Sharing(t *testing.T) {
	m := newMover(t)
	m.leave()
	done(t, m.give("ada", m.own, "cora", roleEditor, ""))
	ruled(t, m.give("ada", m.own, "otto", "", roleOwner), "12")
	done(t, m.give("ada", m.own, "eli", roleOwner, ""))
	done(t, m.give("eli", m.own, "otto", "", roleOwner))
	_, err := (&workspaceService{Portal: m.Portal}).ChangeAccess(m.as("ada"), &portalv1.ChangeAccessRequest{
		Id: m.shared, Changes: []*portalv1.AccessChange{{Member: m.member("otto"), Role: roleEditor, Include: true}},
	})
	done(t, err)
	if !m.may(m.shared, "otto", "edit") || m.may(m.own, "otto", "read") {
		t.Error("sharing did not include the user, or a removed role came back")
	}
}

package portal

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestPastAccess(t *testing.T) {
	o := newOffice(t)
	audit, workspaces := &auditService{Portal: o.Portal}, &workspaceService{Portal: o.Portal}
	model := o.workspace("vera", "acme-modeler")
	done(t, o.give("vera", model, "eli", roleOwner, ""))
	r := &portalv1.ListAccessToRequest{Resource: "model:" + model, Permission: "edit", Why: true, At: fmt.Sprint(o.replica.Head())}
	done(t, o.give("vera", model, "eli", "", roleOwner))
	listsEli := func(caller string) string {
		t.Helper()
		got, err := audit.ListAccessTo(o.as(caller), r)
		done(t, err)
		i := slices.IndexFunc(got.Holders, func(h *portalv1.AccessHolder) bool { return h.Person.Id == o.id["eli"] })
		if i < 0 || !slices.ContainsFunc(got.Holders[i].Why, func(s *portalv1.Step) bool { return s.Relation == roleOwner && s.WrittenBy == "Vera Acme" }) {
			t.Fatalf("Vera's grant to Eli is missing: %v", got)
		}
		return got.String()
	}
	listsEli("vera")
	_, err := audit.ListAccessTo(o.as("eli"), r)
	missing(t, err, "share")
	_, err = audit.ListAccessTo(as(t, "other", acme(t, o.Portal, "other")), r)
	refuses(t, err, NotFound, "")

	_, err = workspaces.DeleteWorkspace(o.as("vera"), &portalv1.DeleteWorkspaceRequest{Id: model})
	done(t, err)
	o.deactivate("eli")
	_, err = (&peopleService{Portal: o.Portal}).EraseUser(o.as("ada"), &portalv1.EraseUserRequest{Id: o.id["eli"]})
	done(t, err)
	if got := listsEli("ada"); strings.Contains(got, "Eli") || strings.Contains(got, "eli@") {
		t.Errorf("an erased user is named: %s", got)
	}
	why, err := audit.Explain(o.as("ada"), &portalv1.ExplainRequest{Resource: r.Resource, Permission: "edit", UserId: o.id["eli"], At: r.At})
	done(t, err)
	if !why.Holds || strings.Contains(why.String(), "Eli") {
		t.Errorf("explanation: %v", why)
	}
	for _, r.At = range []string{"yesterday", "1", "99999"} {
		_, err = audit.ListAccessTo(o.as("ada"), r)
		refuses(t, err, Invalid, "")
	}
}

func TestHandOverIsLoggedUnderItsWorkspace(t *testing.T) {
	o := newOffice(t)
	movers := o.group("Movers", o.member("otto"))
	done(t, o.includeGroup(movers))
	model := o.workspace("vera", "acme-modeler")
	done(t, o.give("vera", model, "otto", roleOwner, ""))
	done(t, o.give("otto", model, "vera", "", roleOwner))
	done(t, o.changes("ada", movers, nil, o.member("otto")))
	log, err := (&auditService{Portal: o.Portal}).ListAuditRecords(o.as("ada"), &portalv1.ListAuditRecordsRequest{Target: "model:" + model, Actor: o.id["ada"]})
	done(t, err)
	if text := log.String(); len(log.Records) != 2 || !strings.Contains(text, "removed Otto Acme as owner") || !strings.Contains(text, "made ") {
		t.Errorf("records: %s", text)
	}
}

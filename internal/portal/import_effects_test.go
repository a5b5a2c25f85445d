package portal

import (
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestImport_BeginsWithLosses(t *testing.T) {
	o := newOffice(t)
	analysts := o.group("Analysts", o.titled("otto", "Analyst"))
	done(t, o.includeGroup(analysts))
	o.changeAccess(t, o.workspace("cora", "acme-modeler"), oneChange(theGroup(analysts), roleEditor, ""))
	o.workspace("otto", "acme-modeler")
	const file = "email,job_title,active\notto@acme.example,Lead,true\neli@acme.example,,false\nuli@acme.example,,false\n"
	for _, dry := range []bool{true, false} {
		got, err := (&peopleService{Portal: o.Portal}).ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{Csv: file, Update: true, DryRun: dry})
		done(t, err)
		wantLines(t, got.Effects, "2 users are deactivated and lose all access", "Otto Acme is no longer in", "as owner", "as editor", "1 role is retained")
	}
}

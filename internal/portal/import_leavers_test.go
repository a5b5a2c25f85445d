package portal

import (
	"slices"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestImport_WrongColumnKeepsNoLeaver(t *testing.T) {
	d := newDoor(t)
	people, ada := &peopleService{Portal: d.Portal}, as(t, "acme", d.ada)
	rows := func(text string, dryRun bool) []*portalv1.ImportRow {
		t.Helper()
		resp, err := people.ImportUsers(ada, &portalv1.ImportUsersRequest{Csv: "email,given_name,manager_email,active\n" + text, Update: true, DryRun: dryRun})
		done(t, err)
		return resp.Rows
	}
	const hired = "lea@acme.example,Lea,,true\nleo@acme.example,Leo,,true\n"
	rows(hired, false)
	for _, dryRun := range []bool{true, false} {
		for _, row := range rows("lea@acme.example,Lea,4711,false\nleo@acme.example,,,false\n", dryRun) {
			if row.Result != portalv1.ImportRow_RESULT_ERROR || !strings.HasSuffix(row.Error, "only the deactivation applies") {
				t.Errorf("dry run %t: %v", dryRun, row)
			}
		}
		for _, row := range rows(hired, true) {
			if deactivated := slices.Equal(row.Changes, []string{"active"}); deactivated == dryRun {
				t.Errorf("after dry run %t: %v", dryRun, row)
			}
		}
	}
}

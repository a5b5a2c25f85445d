package portal

import (
	"encoding/csv"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// officeWithWays has otto in Modeler only through a job title, and uli directly and through
// two groups.
func officeWithWays(t *testing.T) *office {
	o := newOffice(t)
	finance := o.group("Finance (EU); Automation", o.titled("otto", "Analyst"))
	done(t, o.includeGroup(o.group("Staff", theGroup(finance), o.member("uli"))))
	done(t, o.includeGroup(o.group("Inactive", o.member("uli"))))
	return o
}

const ottosWay = "through Staff > Finance [EU]; Automation > job title Analyst"

func TestInclusions_ShowTheWay(t *testing.T) {
	f := officeWithWays(t).firm()
	for name, want := range map[string]string{"otto": ottosWay, "uli": "directly, through Inactive, through Staff", "eli": "directly"} {
		list, err := f.people.ListUsers(as(t, f.id, f.ada), &portalv1.ListUsersRequest{Search: name, Service: portalv1.Service_SERVICE_MODELER})
		done(t, err)
		if len(list.Users) != 1 {
			t.Fatalf("%s: got %v", name, list.Users)
		}
		in := list.Users[0].Inclusions[0]
		if in.Description != want || in.Direct != (name != "otto") || len(in.Groups) != strings.Count(want, "through") {
			t.Errorf("%s: got %v, want %s", name, in, want)
		}
	}
}

func TestInclusions_ImportAddsNoDirectEntry(t *testing.T) {
	f := officeWithWays(t).firm()
	direct := &portalv1.ExportUsersRequest{Service: portalv1.Service_SERVICE_MODELER, DirectOnly: true}
	before := f.exports(direct)
	exported := f.exports(&portalv1.ExportUsersRequest{Service: portalv1.Service_SERVICE_MODELER})
	if !strings.Contains(exported, ottosWay) || strings.Contains(before, "otto") || strings.Contains(before, inclusionColumn) {
		t.Fatalf("all users:\n%s\ndirect users:\n%s", exported, before)
	}
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(exported, byteOrderMark))).ReadAll()
	done(t, err)
	var saved strings.Builder
	spreadsheet := csv.NewWriter(&saved)
	spreadsheet.Comma = ';'
	spreadsheet.UseCRLF = true
	done(t, spreadsheet.WriteAll(rows))
	listed := "email,services\notto@acme.example,modeler (" + ottosWay + ")\n"
	for _, file := range []string{exported, saved.String(), listed} {
		resp, err := f.people.ImportUsers(as(t, f.id, f.ada), &portalv1.ImportUsersRequest{Csv: file, Update: true})
		done(t, err)
		if resp.Unchanged == 0 || int(resp.Unchanged) != len(resp.Rows) {
			t.Errorf("%s\ngave %v", file, resp)
		}
	}
	same(t, "direct users", f.exports(direct), before)

	asked := &portalv1.ImportUsersRequest{Csv: "email,services\notto@acme.example,Modeler\n", Update: true}
	same(t, "a service without a way", f.imports(asked), "2 changed services")
}

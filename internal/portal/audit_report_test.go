package portal

import (
	"encoding/csv"
	"fmt"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestAccessReport(t *testing.T) {
	o := newOffice(t)
	audit := &auditService{Portal: o.Portal}
	workspaces := &workspaceService{Portal: o.Portal}
	model := o.workspace("uli", "acme-modeler")
	_, err := workspaces.UpdateWorkspace(o.as("uli"), &portalv1.UpdateWorkspaceRequest{Id: model, Name: new(`=1+1, "x"`)})
	done(t, err)
	team := o.group("Reviewers", o.member("otto"))
	_, err = workspaces.ChangeAccess(o.as("ada"), &portalv1.ChangeAccessRequest{Id: model, Changes: []*portalv1.AccessChange{{Member: theGroup(team), Role: roleEditor, Include: true}}})
	done(t, err)
	request := &portalv1.ExportAccessRequest{Resource: "model:" + model, Permission: "read", Search: "acme otto", At: fmt.Sprint(o.replica.Head())}
	done(t, o.changes("ada", team, nil, o.member("otto")))
	report := func() [][]string {
		t.Helper()
		lines, err := audit.accessReport(o.as("uli"), request)
		done(t, err)
		rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(strings.Join(lines, ""), byteOrderMark))).ReadAll()
		done(t, err)
		return rows
	}

	rows := report()
	if len(rows) != 2 {
		t.Fatalf("want a header and Otto: %q", rows)
	}
	cells := map[string]string{}
	for i, column := range rows[0] {
		cells[column] = rows[1][i]
	}
	for column, want := range map[string]string{
		"name": "Otto Acme", "resource_name": `'=1+1, "x"`, "roles": "model editor through Reviewers", "edit": "true", "share": "false",
	} {
		if cells[column] != want {
			t.Errorf("%s is %q, want %q", column, cells[column], want)
		}
	}

	_, err = audit.accessReport(o.as("eli"), request)
	missing(t, err, "share")
	request.At = ""
	if rows := report(); len(rows) != 1 {
		t.Errorf("Otto still has access: %q", rows)
	}

	_, err = (&diagramService{Portal: o.Portal}).Publish(o.as("uli"), &portalv1.PublishRequest{Id: o.diagram("uli", model)})
	done(t, err)
	for name, permission := range map[string]string{"eli": viewPublished, "uli": "read"} {
		request.Search = name
		rows := report()
		if len(rows) != 2 || rows[1][3] != permission || rows[1][len(rows[1])-1] != "true" {
			t.Errorf("want %s for %s: %q", permission, name, rows)
		}
	}
}

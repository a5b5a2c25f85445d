package main

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// TestDocsPermissionsByRole checks each cell of the tables in the services' guide against the portal's schema.
func TestDocsPermissionsByRole(t *testing.T) {
	text, err := os.ReadFile("../../internal/portal/schema.zed")
	if err != nil {
		t.Fatal(err)
	}
	compiled, err := schema.Compile(string(text), schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	roles := map[string][]string{
		"subscription owner": {"subscription:s#owner"}, "subscription viewer": {"subscription:s#viewer"}, "workspace owner": {"model:x#owner", "project:x#owner"},
		"editor": {"model:x#editor"}, "contributor": {"model:x#contributor"}, "developer": {"project:x#developer"},
	}
	allowed := func(typeName, permission, role string) bool {
		texts := []string{
			"company:c#pool_user@user:u", "subscription:s#company@company:c", "subscription:s#participant@user:u",
			"subscription:s#create_open@user:*", "subscription:s#publish_open@user:*",
			"model:x#subscription@subscription:s", "project:x#subscription@subscription:s", "diagram:x#model@model:x",
		}
		for _, relation := range roles[role] {
			texts = append(texts, relation+"@user:u")
		}
		var stored []engine.Relationship
		for _, text := range texts {
			r, err := engine.ParseRelationship(text)
			if err != nil {
				t.Fatal(err)
			}
			stored = append(stored, r)
		}
		e := engine.Engine{Schema: compiled, Reader: engine.NewMemory(stored...)}
		answer, err := e.Check(t.Context(), engine.Object{Type: typeName, ID: "x"}, permission, engine.Subject{Object: engine.Object{Type: "user", ID: "u"}})
		if err != nil || roles[role] == nil {
			t.Fatalf("%s#%s for %q: %v", typeName, permission, role, err)
		}
		return answer.State == engine.Yes
	}

	_, section, _ := strings.Cut(pages(t)["docs/portal/services.md"], "## Permissions by role")
	var header []string
	checked := 0
	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := strings.Split(strings.ReplaceAll(line, "`", ""), "|")
		cells = cells[1 : len(cells)-1]
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		if slices.Contains(cells, "subscription owner") {
			header = cells
			continue
		}
		for permission := range strings.SplitSeq(cells[0], ", ") {
			checked++
			for i := 1; i < len(cells); i++ {
				if got := allowed(header[0], permission, header[i]); got != (cells[i] == "yes") {
					t.Errorf("%s#%s is %t for the role %s", header[0], permission, got, header[i])
				}
			}
		}
	}
	if checked < 25 {
		t.Errorf("the tables have only %d permissions", checked)
	}
}

func TestReportsExampleHasCurrentNames(t *testing.T) {
	portal, portalErr := os.ReadFile("../../internal/portal/schema.zed")
	own, ownErr := os.ReadFile("../../examples/reports/reports.zed")
	generate := exec.CommandContext(t.Context(), "pemba", "schema", "generate", "-", "--lang", "go", "--package", "main")
	generate.Stdin = bytes.NewReader(slices.Concat(portal, own))
	want, generateErr := generate.Output()
	got, readErr := os.ReadFile("../../examples/reports/authz.go")
	if err := errors.Join(portalErr, ownErr, generateErr, readErr); err != nil || !bytes.Equal(got, want) {
		t.Errorf("examples/reports/authz.go is not generated from internal/portal/schema.zed and reports.zed (error: %v)", err)
	}
}

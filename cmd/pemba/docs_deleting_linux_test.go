package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const tenantTables = `DROP TABLE IF EXISTS orgs, members, bans, documents;
CREATE TABLE orgs (id text PRIMARY KEY);
CREATE TABLE members (org text REFERENCES orgs ON DELETE CASCADE, login text, PRIMARY KEY (org, login));
CREATE TABLE bans (org text REFERENCES orgs ON DELETE CASCADE, login text, PRIMARY KEY (org, login));
CREATE TABLE documents (id text PRIMARY KEY, org text REFERENCES orgs ON DELETE CASCADE, owner text);
INSERT INTO orgs VALUES ('acme');
INSERT INTO members VALUES ('acme', 'ana'), ('acme', 'eve');
INSERT INTO bans VALUES ('acme', 'eve');
INSERT INTO documents VALUES ('plan', 'acme', 'ana'), ('notes', 'acme', 'eve')`

const tenantSchema = `definition user {}
definition org {
	relation member: user
	relation banned: user
}
definition document {
	relation org: org
	relation owner: user
	relation viewer: user
	permission view = (viewer + owner + org->member) - org->banned
}`

const tenantStore = `name: docs
model: |
  model
    schema 1.1
  type user
  type org
    relations
      define member: [user]
      define banned: [user]
  type document
    relations
      define org: [org]
      define owner: [user]
      define viewer: [user]
      define view: (viewer or owner or member from org) but not banned from org
`

// Eve has a grant from each writer, and one ban overrides them all.
var tenantRelationships = []string{
	"org:acme#member@user:ana", "org:acme#member@user:eve", "org:acme#banned@user:eve",
	"document:plan#org@org:acme", "document:plan#owner@user:ana", "document:plan#viewer@user:eve",
	"document:notes#org@org:acme", "document:notes#owner@user:eve", "document:notes#viewer@user:eve",
}

const (
	tenantGrantRules = `rules:
  - {gives: org#member@user, table: members, resource: org, subject: login}
  - {gives: document#owner@user, table: documents, resource: id, subject: owner}
`
	tenantBanRule  = "  - {gives: org#banned@user, table: bans, resource: org, subject: login}\n"
	tenantLinkRule = "  - {gives: document#org@org, table: documents, resource: id, subject: org}\n"
)

// TestDocsTenantWithSource deletes a tenant as the manual prints it, whoever writes its bans and links.
func TestDocsTenantWithSource(t *testing.T) {
	url := startPostgres(t)
	for _, program := range []string{"bash", "curl", "psql"} {
		testenv.Tool(t, program, program)
	}
	printed := slices.DeleteFunc(blocksOf(pages(t)["docs/reference/sources.md"]), func(b block) bool { return !strings.Contains(b.text, "psql") })
	if len(printed) != 2 {
		t.Fatalf("the page has %d blocks with psql, want one for a store and one for the main schema", len(printed))
	}
	const deleteLinks = "pemba relationship bulk-delete document org org:acme --yes\n"
	const deleteBans = "pemba relationship bulk-delete org:acme banned --yes\n"
	for _, c := range []struct {
		name, rules string
		rest        string // step 4 in the main schema, which names the application's relations
	}{
		{"bans", tenantBanRule, deleteLinks},
		{"links", tenantLinkRule, deleteBans},
		{"both", tenantBanRule + tenantLinkRule, ""},
		{"neither", "", deleteLinks + deleteBans},
	} {
		t.Run("store/"+c.name, func(t *testing.T) {
			deleteTenant(t, url, true, c.rules, printed[0].text)
		})
		t.Run("schema/"+c.name, func(t *testing.T) {
			deleteTenant(t, url, false, c.rules, strings.Replace(printed[1].text, deleteLinks, c.rest, 1))
		})
	}
}

func deleteTenant(t *testing.T, url string, inStore bool, rules, script string) {
	w := &appWorld{pgWorld: &pgWorld{synced: newSynced(t, url)}}
	address := testenv.FreeAddresses(t, 1)[0]
	w.serve("--in-memory", "--http-addr", address)
	w.dial()
	w.connect()
	w.exec(tenantTables)
	rules = "name: app\n" + tenantGrantRules + rules
	if inStore {
		w.run("import", "openfga", w.file(tenantStore), "--store", fedStore)
		w.writeTuples(tenantRelationships...)
		rules += "store: docs\n"
	} else {
		w.run("schema", "write", w.file(tenantSchema))
		w.change(tenantRelationships...)
	}
	w.install(rules)
	connector := w.start(w.command("follow", "app")...)

	first := w.head()
	variables := fmt.Sprintf("export PEMBA_ENDPOINT=%s PEMBA_INSECURE=true\nDATABASE_URL=%q API=http://%s\nSTORE=$API/stores/%s\n", w.endpoint, url, address, fedStore)
	runPage(t, t.TempDir(), pageScript([]block{{kind: "sh", text: variables + script}}))
	connector.kill()

	if !w.mayViewAt(first, inStore, "ana", "plan") {
		t.Error("a member had no access before the deletion")
	}
	last := w.head()
	for revision := first; revision <= last; revision++ {
		if w.mayViewAt(revision, inStore, "eve", "plan") || w.mayViewAt(revision, inStore, "eve", "notes") {
			t.Errorf("the banned user has access at revision %d of %d to %d", revision, first, last)
		}
	}
	left := w.stored()
	if inStore {
		var err error
		left, err = w.tuples()
		w.ok(err)
	}
	if left != "" {
		t.Errorf("the deletion left %s", left)
	}
	w.run(w.command("remove", "app")...)
}

func (w *appWorld) mayViewAt(revision uint64, inStore bool, user, document string) bool {
	w.Helper()
	if !inStore {
		out, err := w.pemba("check", "document:"+document, "view", "user:"+user, "--at", fmt.Sprint(revision), "--exit-status=false").Output()
		w.ok(err)
		return strings.HasPrefix(string(out), "allow")
	}
	ctx := metadata.AppendToOutgoingContext(w.Context(), "pemba-at", fmt.Sprint(revision))
	answer, err := w.cl.OpenFGA.Check(ctx, &fga.CheckRequest{
		StoreId: fedStore, TupleKey: &fga.CheckRequestTupleKey{Object: "document:" + document, Relation: "view", User: "user:" + user},
	})
	w.ok(err)
	return answer.Allowed
}

package scim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const patchOp = `"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"]`

// TestEntra goes through what Microsoft Entra ID does with a person, in its words.
func TestEntra(t *testing.T) {
	o := newOffice(t)
	o.is(o.ask("GET", "/Users?startIndex=1&count=1", "", 200), "itemsPerPage", 1.0)
	if got := o.find("Users", `userName eq "nia@corp.example"`); len(got) != 0 {
		t.Errorf("nobody has the name, and %v is found", got)
	}
	made := o.ask("POST", "/Users", `{
		"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User", "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"],
		"externalId": "0a21f0f2", "userName": "nia@corp.example", "active": true, "displayName": "Nia Holm",
		"emails": [{"primary": true, "type": "work", "value": "Nia.Holm@acme.example"}],
		"meta": {"resourceType": "User"}, "name": {"formatted": "Nia Holm", "familyName": "Holm", "givenName": "Nia"}, "roles": [],
		"title": "Analyst", "phoneNumbers": [{"type": "work", "value": "55555"}]}`, 201)
	id := made["id"].(string)
	for path, want := range map[string]any{
		"userName": "nia@corp.example", "externalId": "0a21f0f2", "name/givenName": "Nia", "name/familyName": "Holm", "title": "Analyst",
		"emails/0/value": "Nia.Holm@acme.example", "emails/0/type": "work", "active": true, "meta/resourceType": "User",
		"meta/location": "https://portal.example/scim/v2/Users/" + id,
	} {
		o.is(made, path, want)
	}
	o.is(o.ask("POST", "/Users", `{"userName": "NIA@corp.example", "emails": [{"value": "other@acme.example"}]}`, 409), "scimType", "uniqueness")
	o.is(o.ask("POST", "/Users", `{"userName": "other", "emails": [{"value": "nia.holm@acme.example"}]}`, 409), "scimType", "uniqueness")
	for _, filter := range []string{
		`userName eq "nia@corp.example"`, `userName eq "NIA@CORP.EXAMPLE"`, `externalId eq "0a21f0f2"`,
		`emails[type eq "work"].value eq "nia.holm@acme.example"`, `id eq "` + id + `" and active eq true`,
	} {
		if got := o.find("Users", filter); len(got) != 1 || at(got, "0/id") != id {
			t.Errorf("%s finds %v", filter, got)
		}
	}

	// Changes as they come without and with the flag aadOptscim062020.
	old := o.ask("PATCH", "/Users/"+id, `{`+patchOp+`, "Operations": [
		{"op": "Replace", "path": "emails[type eq \"work\"].value", "value": "nia@acme.example"},
		{"op": "Replace", "path": "name.familyName", "value": "Berg"},
		{"op": "Add", "path": "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:manager", "value": "`+o.second+`"},
		{"op": "Add", "path": "nickName", "value": "N"}]}`, 200)
	o.is(old, "emails/0/value", "nia@acme.example")
	o.is(old, "name/familyName", "Berg")
	o.is(old, "name/givenName", "Nia")
	o.is(old, enterpriseSchema+"/manager/value", o.second)
	o.is(old, enterpriseSchema+"/manager/displayName", "Zoe")
	now := o.ask("PATCH", "/Users/"+id, `{`+patchOp+`, "Operations": [
		{"op": "replace", "path": "emails[type eq \"work\"].value", "value": "nia.berg@acme.example"},
		{"op": "replace", "value": {"displayName": "N", "name.givenName": "Niamh", "title": "Lead",
			"urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:employeeNumber": "7"}}]}`, 200)
	o.is(now, "name/givenName", "Niamh")
	o.is(now, "name/familyName", "Berg")
	o.is(now, "title", "Lead")
	o.is(now, "userName", "nia@corp.example")
	o.is(now, enterpriseSchema+"/manager/value", o.second)

	for _, value := range []string{`"False"`, `"True"`, `false`} {
		got := o.ask("PATCH", "/Users/"+id, `{`+patchOp+`, "Operations": [{"op": "Replace", "path": "active", "value": `+value+`}]}`, 200)
		want := value == `"True"`
		o.is(got, "active", want)
		if o.active(id) != want {
			t.Errorf("after active %s the user is active: %t", value, !want)
		}
	}
	o.is(o.find("Users", `userName eq "nia@corp.example"`), "0/active", false)
	o.ask("DELETE", "/Users/"+id, "", 204)
	o.ask("GET", "/Users/"+id, "", 404)
	o.ask("DELETE", "/Users/"+id, "", 404)
	if got := o.find("Users", `externalId eq "0a21f0f2"`); len(got) != 0 {
		t.Errorf("who was deleted is found: %v", got)
	}

	// The same name and address now make another user.
	again := o.ask("POST", "/Users", `{"userName": "nia@corp.example", "externalId": "new", "emails": [{"value": "nia.berg@acme.example"}], "name": {"givenName": "Nia"}}`, 201)
	o.ask("GET", "/Users/"+id, "", 404)
	o.is(again, "active", true)
}

// TestOkta goes through what Okta does with a person, in its words.
func TestOkta(t *testing.T) {
	o := newOffice(t)
	if got := o.find("Users", `userName eq "test.user@acme.example"`); len(got) != 0 {
		t.Errorf("%v is found", got)
	}
	body := func(name string, active bool) string {
		return fmt.Sprintf(`{"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": "test.user@acme.example",
			"name": {"givenName": %q, "familyName": "User"}, "emails": [{"primary": true, "value": "test.user@acme.example", "type": "work"}],
			"displayName": "Test User", "locale": "en-US", "externalId": "00ujl29u0le5T6Aj10h7", "groups": [], "password": "1mz050nq", "active": %t}`, name, active)
	}
	made := o.ask("POST", "/Users", body("Test", true), 201)
	id := made["id"].(string)
	o.is(o.ask("PUT", "/Users/"+id, body("Another", true), 200), "name/givenName", "Another")
	o.is(o.ask("PATCH", "/Users/"+id, `{`+patchOp+`, "Operations": [{"op": "replace", "value": {"active": false}}]}`, 200), "active", false)
	if o.active(id) {
		t.Error("the user is active")
	}
	o.is(o.ask("PUT", "/Users/"+id, body("Another", true), 200), "active", true)
	if !o.active(id) {
		t.Error("the user is not active")
	}
}

// TestGroups keeps groups in the words of both.
func TestGroups(t *testing.T) {
	o := newOffice(t)
	a, b := o.create("a@acme.example", "A"), o.create("b@acme.example", "B")
	made := o.ask("POST", "/Groups", `{"schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"], "externalId": "8aa1a0c0", "displayName": "Claims",
		"members": [{"value": "`+a+`", "display": "a@acme.example"}], "meta": {"resourceType": "Group"}}`, 201)
	id := made["id"].(string)
	o.is(made, "members/0/value", a)
	o.is(made, "members/0/display", "A")
	o.is(o.ask("POST", "/Groups", `{"displayName": "claims"}`, 409), "scimType", "uniqueness")
	if got := o.ask("GET", "/Groups/"+id+"?excludedAttributes=members", "", 200); got["members"] != nil || got["displayName"] != "Claims" {
		t.Errorf("without members it is %v", got)
	}
	members := func(want ...string) {
		t.Helper()
		got, _ := o.ask("GET", "/Groups/"+id, "", 200)["members"].([]any)
		has := map[any]bool{}
		for _, m := range got {
			has[at(m, "value")] = true
		}
		for _, m := range want {
			if !has[m] {
				t.Errorf("%s is missing in %v", m, got)
			}
		}
		if len(got) != len(want) {
			t.Errorf("there are %d members, want %d", len(got), len(want))
		}
	}
	for _, step := range []struct {
		operations string
		want       []string
	}{
		{`{"op": "Add", "path": "members", "value": [{"$ref": null, "value": "` + b + `"}]}`, []string{a, b}},
		{`{"op": "Add", "path": "members", "value": [{"value": "` + b + `"}]}`, []string{a, b}},
		{`{"op": "Remove", "path": "members", "value": [{"$ref": null, "value": "` + a + `"}]}`, []string{b}},
		{`{"op": "remove", "path": "members[value eq \"` + b + `\"]"}, {"op": "add", "path": "members", "value": [{"value": "` + a + `", "display": "A"}]}`, []string{a}},
		{`{"op": "replace", "path": "members", "value": [{"value": "` + a + `"}, {"value": "` + b + `"}]}`, []string{a, b}},
		{`{"op": "replace", "value": {"id": "` + id + `", "displayName": "Claims team"}}`, []string{a, b}},
		{`{"op": "remove", "path": "members"}`, nil},
		{`{"op": "replace", "value": {"members": [{"value": "` + b + `"}]}}`, []string{b}},
	} {
		if got := o.ask("PATCH", "/Groups/"+id, `{`+patchOp+`, "Operations": [`+step.operations+`]}`, 204); got != nil {
			t.Errorf("the answer is %v", got)
		}
		members(step.want...)
	}
	for filter, want := range map[string]int{
		`displayName eq "claims team"`: 1, `displayName eq "Claims"`: 0, `id eq "` + id + `" and members eq "` + b + `"`: 1, `members.value eq "` + a + `"`: 0,
	} {
		if got := o.find("Groups", filter); len(got) != want {
			t.Errorf("%s finds %v", filter, got)
		}
	}
	o.is(o.ask("PATCH", "/Groups/"+id, `{`+patchOp+`, "Operations": [{"op": "add", "path": "members", "value": [{"value": "nobody"}]}]}`, 400), "scimType", "invalidValue")
	o.ask("DELETE", "/Groups/"+id, "", 204)
	o.ask("GET", "/Groups/"+id, "", 404)
	empty := o.ask("POST", "/Groups", `{"displayName": "Claims team"}`, 201)
	if members, ok := empty["members"].([]any); !ok || len(members) != 0 {
		t.Errorf("an empty group has the members %v, want []", empty["members"])
	}
}

// TestLeavers has people leave who alone own something.
func TestLeavers(t *testing.T) {
	o := newOffice(t)
	owner := at(o.find("Users", `userName eq "owen@acme.example"`), "0/id").(string)
	made, err := of[portalv1.WorkspaceServiceServer](o.services, "WorkspaceService").CreateWorkspace(o.as(owner), &portalv1.CreateWorkspaceRequest{SubscriptionId: o.subscription, Name: "Plan"})
	o.ok(err)
	leaves := func(id string, status int) object {
		t.Helper()
		return o.ask("PATCH", "/Users/"+id, `{`+patchOp+`, "Operations": [{"op": "replace", "path": "active", "value": false}]}`, status)
	}
	leaves(owner, 200)
	if o.active(owner) {
		t.Error("the owner is active")
	}
	access, err := of[portalv1.WorkspaceServiceServer](o.services, "WorkspaceService").ListAccess(o.as(o.admin), &portalv1.ListAccessRequest{Id: made.Workspace.Id})
	o.ok(err)
	owns := false
	for _, line := range access.Entries {
		owns = owns || line.GetMember().GetUser() == o.admin && line.GetRole() == "owner"
	}
	if !owns {
		t.Errorf("the administrator does not own what nobody else does: %v", access)
	}
	leaves(o.second, 200)
	got := leaves(o.admin, 400)
	o.is(got, "scimType", "mutability")
	if !strings.Contains(got["detail"].(string), "the only active administrator") {
		t.Errorf("the refusal says %v", got)
	}
}

// TestTokens: a token is good for its company alone, and no longer than it is there; what
// it does is in the log.
func TestTokens(t *testing.T) {
	o := newOffice(t)
	o.ask("POST", "/Users", `{"userName": "nia@acme.example"}`, 201)
	records, err := of[portalv1.AuditServiceServer](o.services, "AuditService").ListAuditRecords(o.as(o.admin), &portalv1.ListAuditRecordsRequest{Action: "user.create", Actor: "scim_token:" + o.id})
	o.ok(err)
	if len(records.Records) != 1 || records.Records[0].Permission != "company:acme#create_user" || !strings.Contains(records.Records[0].Actor.GivenName+" "+records.Records[0].Actor.Surname, "Entra ID") {
		t.Errorf("the log says %v", records.Records)
	}
	o.company("globex", "gus@globex.example")
	if got := o.find("Users", `userName eq "gus@globex.example"`); len(got) != 0 {
		t.Errorf("people of another company are found: %v", got)
	}
	good := o.token
	for _, bad := range []string{"", "x", scimLike(good, "0"), good + "0"} {
		o.token = bad
		o.ask("GET", "/Users", "", 401)
	}
	o.token = good
	_, err = of[portalv1.ScimServiceServer](o.services, "ScimService").RevokeScimToken(o.as(o.admin), &portalv1.RevokeScimTokenRequest{Id: o.id})
	o.ok(err)
	o.ask("GET", "/Users", "", 401)
	o.token = ""
	for _, path := range []string{"/ServiceProviderConfig", "/ResourceTypes", "/ResourceTypes/User", "/Schemas", "/Schemas/" + userSchema} {
		o.ask("GET", path, "", 200)
	}
}

func scimLike(token, end string) string { return token[:len(token)-len(end)] + end }

// TestWrong says what is wrong with what directories send.
func TestWrong(t *testing.T) {
	o := newOffice(t)
	id := o.ask("POST", "/Users", `{"userName": "nia@acme.example"}`, 201)["id"].(string)
	for _, c := range []struct {
		method, path, body string
		status             int
		kind               any
	}{
		{"POST", "/Users", `{`, 400, "invalidSyntax"},
		{"POST", "/Users", `[]`, 400, "invalidSyntax"},
		{"POST", "/Users", `{} {}`, 400, "invalidSyntax"},
		{"POST", "/Users", `{}`, 400, "invalidValue"},
		{"POST", "/Users", `{"userName": 7}`, 400, "invalidValue"},
		{"POST", "/Users", `{"userName": "nobody"}`, 400, "invalidValue"},
		{"POST", "/Users", `{"userName": "x@acme.example", "active": "maybe"}`, 400, "invalidValue"},
		{"POST", "/Users", `{"userName": "x@acme.example", "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User": {"manager": {"value": true}}}`, 400, "invalidValue"},
		{"PATCH", "/Users/" + id, `{}`, 400, "invalidSyntax"},
		{"PATCH", "/Users/" + id, `{"Operations": [{"op": "move"}]}`, 400, "invalidSyntax"},
		{"PATCH", "/Users/" + id, `{"Operations": [{"op": "remove"}]}`, 400, "noTarget"},
		{"PATCH", "/Users/" + id, `{"Operations": [{"op": "replace", "path": "emails[", "value": "x"}]}`, 400, "invalidPath"},
		{"PATCH", "/Users/" + id, `{"Operations": [{"op": "remove", "path": "userName"}]}`, 400, "invalidValue"},
		{"GET", "/Users?filter=userName", "", 400, "invalidFilter"},
		{"GET", "/Users?filter=" + strings.Repeat("(", 100), "", 400, "invalidFilter"},
		{"GET", "/Users?count=many", "", 400, "invalidValue"},
		{"GET", "/Users/nobody", "", 404, nil},
		{"GET", "/Bulk", "", 404, nil},
	} {
		got := o.ask(c.method, c.path, c.body, c.status)
		o.is(got, "scimType", c.kind)
		o.is(got, "status", fmt.Sprint(c.status))
		if at(got, "detail") == "" || at(got, "schemas/0") != errorSchema {
			t.Errorf("%s %s: the error is %v", c.method, c.path, got)
		}
	}
	seen := o.ask("GET", "/Users/"+id, "", 200)
	version := at(seen, "meta/version").(string)
	rename := `{"Operations": [{"op": "replace", "path": "name.givenName", "value": "Nia"}]}`
	o.ask("PATCH", "/Users/"+id, rename, 200, "If-Match", version)
	o.ask("PATCH", "/Users/"+id, rename, 412, "If-Match", version)
}

// TestPages reads everybody page by page.
func TestPages(t *testing.T) {
	o := newOffice(t)
	for i := range 5 {
		o.create(fmt.Sprintf("p%d@acme.example", i), "P")
	}
	seen := map[any]bool{}
	for start := 1; ; start += 3 {
		got := o.ask("GET", fmt.Sprintf("/Users?startIndex=%d&count=3", start), "", 200)
		o.is(got, "totalResults", 8.0)
		o.is(got, "startIndex", float64(start))
		page := got["Resources"].([]any)
		for _, u := range page {
			seen[at(u, "id")] = true
		}
		if len(page) < 3 {
			break
		}
	}
	if len(seen) != 8 {
		t.Errorf("%d people were seen", len(seen))
	}
	o.is(o.ask("GET", "/Users?count=0", "", 200), "totalResults", 8.0)
}

// FuzzFilter: a filter never panics, and neither does asking it.
func FuzzFilter(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	for _, text := range []string{`userName eq "a"`, `emails[type eq "work" and value co "@"].value sw "x" or not (active eq true)`, `meta.created gt "2026-01-01T00:00:00Z"`, `title pr`, `"\`} {
		f.Add(text)
	}
	u := attributesOf(&portal.DirectoryUser{ID: "1", UserName: "a", Email: "a@b.example", ManagerEmail: "c@b.example"})
	f.Fuzz(func(_ *testing.T, text string) {
		if filter, err := parseFilter(text); err == nil {
			filter.holds(u)
		}
		if p, err := parsePath(text); err == nil {
			for _, name := range []string{"add", "replace", "remove"} {
				_ = clone(u).(attributes).change(name, p, attributes{"value": "x"})
			}
		}
	})
}

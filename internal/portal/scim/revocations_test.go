package scim

import (
	"net/url"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const deactivation = `{"op": "replace", "path": "active", "value": false}`

func operations(list ...string) string { return `{"Operations": [` + strings.Join(list, ",") + `]}` }

// post creates a resource and returns its id.
func (o *office) post(kind, body string) string {
	o.Helper()
	return o.ask("POST", "/"+kind, body, 201)["id"].(string)
}

func (o *office) groups() portalv1.GroupServiceServer {
	return of[portalv1.GroupServiceServer](o.services, "GroupService")
}

// includeGroup includes a group in Modeler.
func (o *office) includeGroup(id string) {
	o.Helper()
	_, err := of[portalv1.SubscriptionServiceServer](o.services, "SubscriptionService").IncludeUsers(o.as(o.admin), &portalv1.IncludeUsersRequest{
		Id: o.subscription, Members: []*portalv1.Member{{Member: &portalv1.Member_Group{Group: id}}}, Role: "viewer",
	})
	o.ok(err)
}

// fullGroup creates a group whose members use all free licenses.
func (o *office) fullGroup() (id string, members []string) {
	o.Helper()
	for _, name := range []string{"a", "b", "c", "d"} {
		members = append(members, o.create(name+"@acme.example", name))
	}
	id = o.post("Groups", `{"displayName": "Staff", "members": ["`+strings.Join(members, `","`)+`"]}`)
	o.includeGroup(id)
	return id, members
}

func (o *office) inGroup(group, user string) bool {
	o.Helper()
	return len(o.find("Groups", `id eq "`+group+`" and members eq "`+user+`"`)) == 1
}

func TestNothingBlocksDeactivation(t *testing.T) {
	o := newOffice(t)
	id := o.post("Users", `{"userName": "nia@acme.example"}`)
	try := func(method, body string) {
		t.Helper()
		got := o.ask(method, "/Users/"+id, body, 200)
		o.is(got, "externalId", "left")
		o.is(got, "emails/0/value", "nia@acme.example")
		if o.active(id) {
			t.Errorf("%s %s leaves the user active", method, body)
		}
		o.ask("PUT", "/Users/"+id, `{"userName": "nia@acme.example", "active": true}`, 200)
	}
	bad := []string{
		`"title": 7`, `"title": "` + strings.Repeat("x", 101) + `"`, `"name": "Nia"`, `"name": {"givenName": []}`, `"manager": true`,
		`"emails": [{"value": "zoe@acme.example"}]`, `"emails": [{"value": "no address"}]`, `"emails": 7`, `"userName": "zoe@acme.example"`, `"userName": 7`,
	}
	for _, attribute := range bad {
		body := `{"userName": "nia@acme.example", "externalId": "left", "active": "False", ` + attribute + `}`
		try("PUT", body)
		try("PATCH", operations(`{"op": "replace", "value": `+body+`}`))
	}
	malformed := []string{`7`, `{"op": "move"}`, `{"op": "remove"}`, `{"op": "add", "path": "emails[", "value": 1}`}
	for _, step := range malformed {
		try("PATCH", operations(step, deactivation, `{"op": "add", "path": "externalId", "value": "left"}`))
	}
	log, err := of[portalv1.AuditServiceServer](o.services, "AuditService").ListAuditRecords(o.as(o.admin), &portalv1.ListAuditRecordsRequest{Action: "user.skip_attributes"})
	o.ok(err)
	if want := 2*len(bad) + len(malformed); len(log.Records) != want {
		t.Errorf("%d records report skipped attributes, want %d", len(log.Records), want)
	}
	o.ask("PATCH", "/Users/"+id, operations(deactivation), 412, "If-Match", `W/"stale"`)
	o.is(o.ask("PATCH", "/Users/"+id, operations(deactivation, `{"op": "replace", "path": "active", "value": true}`), 200), "active", true)
	o.is(o.ask("PUT", "/Users/"+id, `{"active": false}`, 200), "active", false)
}

func TestOwnerLeavesWithoutFreeLicense(t *testing.T) {
	o := newOffice(t)
	o.fullGroup()
	owner := at(o.find("Users", `userName eq "owen@acme.example"`), "0/id").(string)
	o.is(o.ask("PATCH", "/Users/"+owner, operations(deactivation), 200), "active", false)
}

func TestTokenRemovesItsCreator(t *testing.T) {
	o := newOffice(t)
	o.is(o.ask("PATCH", "/Users/"+o.admin, operations(deactivation, `{"op": "add", "path": "title", "value": "Retired"}`), 200), "title", "Retired")
	o = newOffice(t)
	o.ask("DELETE", "/Users/"+o.admin, "", 204)
}

func TestNothingBlocksRemovalOfMembers(t *testing.T) {
	o := newOffice(t)
	id, members := o.fullGroup()
	o.post("Groups", `{"displayName": "Taken"}`)
	path, leaver, rest := "/Groups/"+id, members[0], `"`+strings.Join(members[1:], `","`)+`"`
	remove := `{"op": "remove", "path": "members[value eq \"` + leaver + `\"]"}`
	for _, c := range []struct {
		method, body string
		status       int
		removed      bool
	}{
		{"PATCH", operations(`{"op": "replace", "path": "displayName", "value": "Taken"}`, remove), 409, true},
		{"PATCH", operations(`{"op": "move"}`, remove), 400, true},
		{"PATCH", operations(remove, `{"op": "add", "path": "members", "value": ["nobody"]}`), 400, true},
		{"PATCH", operations(remove, `{"op": "add", "path": "members", "value": [7]}`), 400, true},
		{"PATCH", operations(remove, `{"op": "add", "path": "members", "value": ["`+o.admin+`", "`+o.second+`"]}`), 400, true},
		{"PATCH", operations(`{"op": "remove", "path": "members", "value": [7, "` + leaver + `"]}`), 400, true},
		{"PUT", `{"displayName": 7, "members": [` + rest + `]}`, 400, true},
		{"PUT", `{"displayName": "Staff", "members": ["nobody", ` + rest + `]}`, 400, true},

		{"PUT", `{}`, 400, false},
		{"PUT", `{"displayName": "Staff", "member": [` + rest + `]}`, 400, false},
		{"PUT", `{"displayName": "Staff", "members": [{"id": "x"}]}`, 400, false},
		{"PATCH", operations(`{"op": "add", "path": "members", "value": null}`), 400, false},
		{"PATCH", operations(`{"op": "replace", "path": "members"}`), 400, false},
		{"PATCH", operations(`{"op": "remove", "path": "members", "values": ["x"]}`), 400, false},
		{"PATCH", operations(`{"op": "remove", "path": "members[display eq \"a\"]"}`), 400, false},
		{"PATCH", operations(`{"op": "remove", "path": "members", "value": [{"id": "x"}]}`), 400, false},
		{"PATCH", operations(`{"op": "remove", "path": "member"}`), 400, false},
	} {
		detail := o.ask(c.method, path, c.body, c.status)["detail"].(string)
		if o.inGroup(id, leaver) == c.removed || !o.inGroup(id, members[1]) || strings.Contains(detail, "was applied") != c.removed {
			t.Errorf("%s %s: want removed=%t: %s", c.method, c.body, c.removed, detail)
		}
		o.ask("PATCH", path, operations(`{"op": "add", "path": "members", "value": ["`+leaver+`"]}`), 204)
	}
}

func TestNothingIsInherited(t *testing.T) {
	o := newOffice(t)
	staff, members := o.fullGroup()
	old := members[0]
	o.ask("PATCH", "/Users/"+old, operations(`{"op": "replace", "path": "userName", "value": "login"}`), 200)
	report := o.post("Users", `{"userName": "report@acme.example", "manager": "`+old+`"}`)
	o.ask("DELETE", "/Users/"+old, "", 204)
	o.post("Users", `{"userName": "login", "emails": ["other@acme.example"]}`)
	next := o.post("Users", `{"userName": "a@acme.example"}`)
	o.is(o.ask("GET", "/Users/"+report, "", 200), enterpriseSchema+"/manager/value", nil)
	o.ask("PATCH", "/Groups/"+staff, operations(`{"op": "add", "path": "members", "value": ["`+old+`", "`+next+`"]}`), 204)
	if o.inGroup(staff, old) || !o.inGroup(staff, next) {
		t.Error("the new user did not replace the deleted one")
	}

	parent := o.post("Groups", `{"displayName": "All", "members": ["`+staff+`"]}`)
	o.ask("DELETE", "/Groups/"+staff, "", 204)
	uses, err := o.groups().ListUses(o.as(o.admin), &portalv1.ListUsesRequest{Id: o.post("Groups", `{"displayName": "Staff"}`)})
	o.ok(err)
	if len(uses.Uses) > 0 || o.inGroup(parent, staff) {
		t.Errorf("the deleted group left roles: %v", uses.Uses)
	}
}

func TestTitleAndGroupShareName(t *testing.T) {
	o := newOffice(t)
	sales := o.post("Groups", `{"displayName": "Sales"}`)
	nia := o.post("Users", `{"userName": "nia@acme.example", "title": "Sales"}`)
	o.ask("DELETE", "/Groups/"+sales, "", 204)
	bo := o.post("Users", `{"userName": "bo@acme.example", "title": "sales"}`)
	titles, err := o.groups().ListJobTitles(o.as(o.admin), &portalv1.ListJobTitlesRequest{})
	o.ok(err)
	if len(titles.JobTitles) != 1 || titles.JobTitles[0].Holders != 2 {
		t.Fatalf("the titles are %v", titles.JobTitles)
	}

	// A refused request takes a title away only if it grants access.
	retitle := operations(`{"op": "replace", "value": {"title": "Intern", "emails": ["zoe@acme.example"]}}`)
	o.ask("PATCH", "/Users/"+nia, retitle, 409)
	o.is(o.ask("GET", "/Users/"+nia, "", 200), "title", "Sales")
	made, err := o.groups().CreateGroup(o.as(o.admin), &portalv1.CreateGroupRequest{
		Name: "Sales", Members: []*portalv1.Member{{Member: &portalv1.Member_JobTitle{JobTitle: titles.JobTitles[0].Id}}},
	})
	o.ok(err)
	o.ask("PATCH", "/Users/"+nia, retitle, 409)
	o.is(o.ask("GET", "/Users/"+nia, "", 200), "title", nil)

	o.ask("DELETE", "/Groups/"+made.Group.Id, "", 204)
	o.post("Groups", `{"displayName": "Sales"}`)
	o.ask("DELETE", "/Users/"+bo, "", 204) // the last holder
	o.ask("POST", "/Groups", `{"displayName": "Sales"}`, 409)
}

func TestUnderstoodOrRefused(t *testing.T) {
	o := newOffice(t)
	id := o.post("Users", `{"userName": "nia@acme.example", "`+enterpriseSchema+`": {"manager": {"value": "10042"}}}`)
	path := "/Users/" + id
	o.ask("PATCH", path, operations(`{"op": "Add", "path": "manager", "value": [{"$ref": null, "value": "`+o.second+`"}]}`), 200)
	o.is(o.find("Users", `id eq "`+id+`" and manager eq "`+o.second+`"`), "0/id", id)
	o.is(o.ask("PATCH", path, operations(`{"op": "Remove", "path": "manager"}`), 200), enterpriseSchema+"/manager/value", nil)
	o.is(o.ask("PATCH", path, operations(`{"op": "add", "path": "emails", "value": [{"value": "new@acme.example", "primary": true}]}`), 200), "emails/0/value", "new@acme.example")
	for _, step := range []string{
		`{"op": "replace", "path": "activ", "value": false}`, `{"op": "replace", "value": {"isActive": false}}`, `{"op": "remove", "path": "active"}`,
		`{"op": "replace", "path": "active", "value": 0}`, `{"op": "add", "path": "emails", "value": null}`, `{"op": "remove", "path": "groups"}`,
	} {
		o.ask("PATCH", path, operations(step), 400)
	}
	for _, filter := range []string{
		`meta.lastModified gt "2020-01-01T00:00:00Z"`, `not (nickName pr)`, `emails[kind eq "work"]`, `active gt true`, `externalId eq 7`, `meta.created gt "yesterday"`,
	} {
		for _, kind := range []string{"/Users", "/Groups"} {
			o.is(o.ask("GET", kind+"?filter="+url.QueryEscape(filter), "", 400), "scimType", "invalidFilter")
		}
	}
}

package scim

import (
	"strings"
	"testing"
)

func TestReusedAddress(t *testing.T) {
	o := newOffice(t)
	path := "/Users/" + o.post("Users", `{"userName": "js@acme.example", "externalId": "a", "name": {"givenName": "John"}}`)
	o.ask("PATCH", path, operations(deactivation), 200)
	const (
		jane     = `{"userName": "js@acme.example", "externalId": "b", "name": {"givenName": "Jane"}, "active": true}`
		activate = `{"op": "replace", "path": "active", "value": true}`
		remove   = `{"op": "remove", "path": "externalId"}`
		replace  = `{"op": "add", "path": "externalId", "value": "b"}`
	)
	refuse := func(method, path, body string, status int) {
		t.Helper()
		if detail, _ := o.ask(method, path, body, status)["detail"].(string); !strings.Contains(detail, "pemba user erase") {
			t.Errorf("%s %s: the error is %q", method, body, detail)
		}
	}
	refuse("POST", "/Users", jane, 409)
	refuse("PUT", path, jane, 400)
	refuse("PATCH", path, operations(activate, replace), 400)
	refuse("PATCH", path, operations(remove, replace, activate), 400)
	o.is(o.ask("PATCH", path, operations(remove), 200), "externalId", "a")
	o.ask("PATCH", path, operations(activate), 200)
	refuse("PUT", path, jane, 400)
	got := o.ask("GET", path, "", 200)
	o.is(got, "active", false)
	o.is(got, "name/givenName", "John")

	o.ask("PUT", path, `{"userName": "former@acme.example", "externalId": "a", "name": {"givenName": "John"}}`, 200)
	o.ask("POST", "/Users", jane, 201)
}

package releases

import (
	"fmt"
	"strings"
)

// scim is a request of the company's directory.
func scim(method, resource, body string) step {
	collection, _, _ := strings.Cut(resource, "/")
	return task(fmt.Sprintf("%s %s (SCIM)", method, collection), resource+" "+body, func(c *company) error {
		_, err := c.request(c.scimToken, method+" /scim/v2/"+resource, c.expand(body))
		return err
	})
}

func scimPatch(resource, operations string) step {
	return scim("PATCH", resource, `{"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": [`+operations+`]}`)
}

func scimUser(name, title string, active bool) string {
	return encode(object{
		"schemas":  []string{"urn:ietf:params:scim:schemas:core:2.0:User"},
		"userName": name + "@",
		"emails":   []object{{"value": name + "@", "type": "work", "primary": true}},
		"name":     object{"givenName": name},
		"title":    title,
		"active":   active,
	})
}

func scimGroup(name, members string) string {
	return fmt.Sprintf(`{"schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"], "displayName": %q, "members": [%s]}`, name, members)
}

// scimWork uses the forms of both Entra ID, which capitalizes its operations, and Okta.
func scimWork(p *portalRun) {
	p.compare("hires",
		scim("POST", "Users", scimUser("hal", "Analyst", true)),
		scim("POST", "Users", scimUser("ivy", "Analyst", false)),
		scimPatch("Users/<ivy>", `{"op": "Replace", "path": "active", "value": "True"}`),
		refusable(scim("POST", "Users", scimUser("lea", "Analyst", true)))) // the address is taken
	p.compare("attributes",
		scimPatch("Users/<fay>", `{"op": "Replace", "path": "title", "value": "Analyst"}`),
		scimPatch("Users/<lea>", `{"op": "Replace", "path": "title", "value": "Analyst"}`),
		scimPatch("Users/<cai>", `{"op": "Remove", "path": "title"}`),
		scimPatch("Users/<bea>", `{"op": "Replace", "path": "emails[type eq \"work\"].value", "value": "berg@"}`),
		refusable(scim("PUT", "Users/<gus>", scimUser("fay", "Director", true)))) // the address is taken
	p.compare("leavers",
		scimPatch("Users/<bea>", `{"op": "Replace", "path": "active", "value": "False"}`),
		scimPatch("Users/<dan>", `{"op": "replace", "value": {"active": false}}`),
		scim("PUT", "Users/<gus>", scimUser("gus", "Director", false)),
		scim("PUT", "Users/<dan>", scimUser("dan", "Clerk", true)),
		scim("DELETE", "Users/<eli>", ""),
		scim("DELETE", "Users/<bea>", ""),
		scim("POST", "Users", scimUser("bea", "Analyst", true)))
	p.compare("groups",
		scim("POST", "Groups", scimGroup("Legal", `{"value": "<fay>"}, {"value": "<lea>"}`)),
		admin("workspace share Budget editor Legal --include"),
		scim("PUT", "Groups/<Legal>", scimGroup("Legal", `{"value": "<bea>"}, {"value": "<Finance>"}`)),
		scimPatch("Groups/<Legal>", `{"op": "remove", "path": "members[value eq \"<bea>\"]"}`),
		scimPatch("Groups/<Legal>", `{"op": "replace", "path": "members", "value": [{"value": "<cai>"}]}`),
		scim("DELETE", "Groups/<Legal>", ""),
		scim("POST", "Groups", scimGroup("Legal", `{"value": "<cai>"}`)))

	join := scimPatch("Groups/<Finance>", `{"op": "Add", "path": "members", "value": [{"value": "<dan>"}]}`)
	leave := scimPatch("Groups/<Sales>", `{"op": "Remove", "path": "members", "value": [{"value": "<dan>"}]}`)
	p.compare("transfer, addition first", join, leave)
	p.compare("transfer, removal first", leave, join)
}

package scim

import (
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestErasureRemovesRejectedValues(t *testing.T) {
	o := newOffice(t)
	o.post("Users", `{"userName": "nia@acme.example"}`)
	id := o.post("Users", `{"userName": "zelda.wumpus@acme.example"}`)
	for _, step := range []string{
		`{"op": "replace", "path": "emails", "value": [{"value": "zelda.wumpus@@acme.example"}]}`,
		`{"op": "replace", "path": "emails[value eq zwumpus", "value": "x"}`,
	} {
		o.ask("PATCH", "/Users/"+id, operations(step), 400)
		o.ask("PATCH", "/Users/"+id, operations(deactivation, step), 200)
	}
	o.ask("PUT", "/Users/"+id, `{"userName": "nia@acme.example", "name": {"givenName": "Zwumpus"}, "active": true}`, 409)
	_, err := of[portalv1.PeopleServiceServer](o.services, "PeopleService").EraseUser(o.as(o.admin), &portalv1.EraseUserRequest{Id: id})
	o.ok(err)
	log, err := of[portalv1.AuditServiceServer](o.services, "AuditService").ListAuditRecords(o.as(o.admin), &portalv1.ListAuditRecordsRequest{})
	o.ok(err)
	if text := strings.ToLower(log.String()); strings.Contains(text, "wumpus") || !strings.Contains(text, "user.skip_attributes") {
		t.Errorf("want the records of skipped attributes without the name: %v", log)
	}
}

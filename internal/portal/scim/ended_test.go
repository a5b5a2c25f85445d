package scim

import (
	"fmt"
	"slices"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestProvisioningWhileSubscriptionIsEnded(t *testing.T) {
	o := newOffice(t)
	operators := of[portalv1.OperatorServiceServer](o.services, "OperatorService")
	subscriptions := of[portalv1.SubscriptionServiceServer](o.services, "SubscriptionService")
	ids := map[string]string{"owen": at(o.find("Users", `userName eq "owen@acme.example"`)[0], "id").(string)}
	for _, name := range []string{"stays", "moves", "leaves", "joins"} {
		ids[name] = o.create(name+"@acme.example", name)
	}
	team := func(first, second, third string) string {
		return fmt.Sprintf(`{"schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"], "displayName": "Team",
			"members": [{"value": %q}, {"value": %q}, {"value": %q}]}`, ids[first], ids[second], ids[third])
	}
	group := o.ask("POST", "/Groups", team("stays", "moves", "leaves"), 201)["id"].(string)
	_, err := subscriptions.IncludeUsers(o.as(o.admin), &portalv1.IncludeUsersRequest{
		Id: o.subscription, Role: "user", Members: []*portalv1.Member{{Member: &portalv1.Member_Group{Group: group}}},
	})
	o.ok(err)
	_, err = operators.SetLicences(o.operator(), &portalv1.SetLicencesRequest{Id: o.subscription, Licences: 1})
	o.ok(err)
	_, err = operators.EndSubscription(o.operator(), &portalv1.EndSubscriptionRequest{Id: o.subscription})
	o.ok(err)

	o.ask("PUT", "/Groups/"+group, team("stays", "joins", "leaves"), 200)
	o.ask("DELETE", "/Users/"+ids["leaves"], "", 204)
	o.ask("DELETE", "/Users/"+ids["owen"], "", 204) // the only owner

	_, err = operators.ResumeSubscription(o.operator(), &portalv1.ResumeSubscriptionRequest{Id: o.subscription})
	o.ok(err)
	for name, id := range ids {
		got, err := subscriptions.GetSubscription(o.as(id), &portalv1.GetSubscriptionRequest{Id: o.subscription})
		if (err == nil) != slices.Contains([]string{"stays", "joins"}, name) || got.GetSubscription().GetNoActiveOwner() {
			t.Errorf("%s gets %v, %v", name, got, err)
		}
	}
}

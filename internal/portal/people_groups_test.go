package portal

import (
	"slices"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestListUsers_ThroughGroups(t *testing.T) {
	const modeler, automation = portalv1.Service_SERVICE_MODELER, portalv1.Service_SERVICE_AUTOMATION
	o := newOffice(t)
	movers := o.group("Movers", o.member("otto"))
	done(t, o.includeGroup(movers))
	_, err := (&subscriptionService{Portal: o.Portal}).IncludeUsers(o.as("ada"), &portalv1.IncludeUsersRequest{
		Id: "acme-automation", Role: roleViewer, Members: []*portalv1.Member{theGroup(movers)},
	})
	done(t, err)
	for r, found := range map[*portalv1.ListUsersRequest]bool{
		{Service: modeler}:                                      true,
		{Role: roleViewer}:                                      true,
		{Service: modeler, DirectOnly: true}:                    false,
		{Indirect: true, Service: modeler}:                      true,
		{Indirect: true, Service: portalv1.Service_SERVICE_BI}:  false,
		{Indirect: true, Role: roleViewer}:                      true,
		{Indirect: true, Service: modeler, Role: roleViewer}:    false,
		{Indirect: true, Service: automation, Role: roleViewer}: true,
		{Indirect: true, Service: automation, Role: roleOwner}:  false,
	} {
		r.Search = "otto"
		list, err := (&peopleService{Portal: o.Portal}).ListUsers(o.as("ada"), r)
		done(t, err)
		if (len(list.Users) == 1) != found || found && !slices.Equal(list.Users[0].Services, []portalv1.Service{modeler, automation}) {
			t.Errorf("%v: got %v", r, list.Users)
		}
	}
}

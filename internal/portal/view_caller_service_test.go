package portal

import (
	"context"
	"slices"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func withService(ctx context.Context, service string) context.Context {
	c := *CallerOf(ctx)
	c.Service = service
	c.Machine = true
	return WithCaller(ctx, &c)
}

// TestRule04_ServiceReachesNoOther sends every request of endpoints.txt about workspaces and
// diagrams with the token of a service that none of them names.
func TestRule04_ServiceReachesNoOther(t *testing.T) {
	f := customers(t)
	f.ids["diagram:free"] = f.by("model_owner", "DiagramService/CreateDiagram", `{"workspaceId": "$model:sales", "name": "free"}`)["diagram"].(map[string]any)["id"].(string)
	lists := []string{"WorkspaceService/ListMyWorkspaces", "DiagramService/ListMyProcesses", "DiagramService/ListPublishedDiagrams"}
	called := map[string]bool{}
	for _, row := range endpointRows(t) {
		if !strings.HasPrefix(row.method, "WorkspaceService/") && !strings.HasPrefix(row.method, "DiagramService/") {
			continue
		}
		called[row.method] = true
		resp, err := f.call(withService(f.as("model_owner"), "studio"), row.method, row.request)
		if slices.Contains(lists, row.method) {
			done(t, err)
			if page := resp.(interface{ GetPage() *portalv1.Page }).GetPage(); page.Total != 0 {
				t.Errorf("%s: got %v", row.method, resp)
			}
		} else if r := refusal(t, err); r.Code != NotAllowed || r.Rule != "4" || len(r.Grantors) > 0 || strings.Contains(r.Msg, "“") {
			t.Errorf("%s: got %+v", row.method, r)
		}
	}
	for _, method := range f.names() {
		if (strings.HasPrefix(method, "WorkspaceService/") || strings.HasPrefix(method, "DiagramService/")) && !called[method] {
			t.Errorf("%s has no request in endpoints.txt", method)
		}
	}
}

func TestRule04_ServiceKeepsItsOwn(t *testing.T) {
	o := newOffice(t)
	s := &workspaceService{Portal: o.Portal}
	workspaces := map[string]string{"modeler": o.workspace("ada", "acme-modeler"), "automation": o.workspace("ada", "acme-automation")}
	for service, own := range workspaces {
		ctx := withService(o.as("ada"), service)
		mine, err := s.ListMyWorkspaces(ctx, &portalv1.ListMyWorkspacesRequest{})
		done(t, err)
		if len(mine.Workspaces) != 1 || mine.Workspaces[0].Id != own || !slices.Contains(mine.Workspaces[0].Allowed, "delete") {
			t.Errorf("%s lists %v", service, mine.Workspaces)
		}
		me, err := o.SessionService().GetMe(ctx, &portalv1.GetMeRequest{})
		done(t, err)
		if len(me.Services) != 1 || me.Services[0].Service != serviceNumber(service) || !slices.Equal(me.CompanyPermissions, []string{"sign_in"}) {
			t.Errorf("%s is told %v", service, me)
		}
		for _, other := range []string{"modeler", "automation", "ai"} {
			_, err := s.GetWorkspace(withService(o.as("ada"), other), &portalv1.GetWorkspaceRequest{Id: own})
			if (err == nil) != (other == service) {
				t.Errorf("%s reads a workspace of %s: %v", other, service, err)
			}
		}
		_, err = s.ChangeAccess(ctx, &portalv1.ChangeAccessRequest{Id: own, Changes: []*portalv1.AccessChange{{Member: o.member("otto"), Role: roleOwner, Include: true}}})
		done(t, err)
		_, err = s.DeleteWorkspace(ctx, &portalv1.DeleteWorkspaceRequest{Id: own})
		done(t, err)
	}
}

package portal

import (
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestRule14_PublishedDiagramsAreFound has every user of the subscription find what is
// published in any model, and nobody else.
func TestRule14_PublishedDiagramsAreFound(t *testing.T) {
	o := newOffice(t)
	s := &diagramService{Portal: o.Portal}
	w := o.workspace("uli", "acme-modeler")
	var ids []string
	for _, name := range []string{"Motor claims", "Home claims", "Draft"} {
		made, err := s.CreateDiagram(o.as("uli"), &portalv1.CreateDiagramRequest{WorkspaceId: w, Name: name})
		done(t, err)
		ids = append(ids, made.Diagram.Id)
		if name != "Draft" {
			_, err := s.Publish(o.as("uli"), &portalv1.PublishRequest{Id: made.Diagram.Id})
			done(t, err)
		}
	}
	// The order is that of the last change.
	propose(t, o.Portal, store.Transaction{Documents: []store.DocumentUpdate{put(diagramKey("acme", ids[1]), diagramDoc{Workspace: w, Name: "Home claims", ChangedBy: o.id["uli"]})}})
	list := func(who string, r *portalv1.ListPublishedDiagramsRequest) string {
		got, err := s.ListPublishedDiagrams(o.as(who), r)
		done(t, err)
		var names []string
		for _, d := range got.Diagrams {
			names = append(names, d.Name)
			if !d.Published || d.WorkspaceName != "Claims of uli" {
				t.Errorf("%v", d)
			}
		}
		return strings.Join(names, ", ")
	}
	for _, c := range []struct{ who, search, order, want string }{
		{"eli", "", "", "Home claims, Motor claims"}, {"eli", "MOTOR", "", "Motor claims"}, {"eli", "of uli", "-name", "Motor claims, Home claims"},
		{"uli", "", "-changed", "Motor claims, Home claims"}, {"otto", "", "", ""},
	} {
		if got := list(c.who, &portalv1.ListPublishedDiagramsRequest{Search: c.search, Order: c.order}); got != c.want {
			t.Errorf("%s finds %q for %q, want %q", c.who, got, c.search, c.want)
		}
	}
	_, err := s.Unpublish(o.as("uli"), &portalv1.UnpublishRequest{Id: ids[0]})
	done(t, err)
	if got := list("eli", &portalv1.ListPublishedDiagramsRequest{}); got != "Home claims" {
		t.Errorf("eli finds %q", got)
	}
	_, err = s.ListPublishedDiagrams(o.as("eli"), &portalv1.ListPublishedDiagramsRequest{Order: "size"})
	refuses(t, err, Invalid, "")
}

// TestWorkspaceOpensInItsPortal leads to the very model.
func TestWorkspaceOpensInItsPortal(t *testing.T) {
	o := newOffice(t)
	w, project := o.workspace("uli", "acme-modeler"), o.workspace("uli", "acme-automation")
	save := func(service portalv1.Service, at, each string) error {
		_, err := (&settingsService{Portal: o.Portal}).SaveClient(o.as("ada"), &portalv1.SaveClientRequest{
			Name: "P", Service: service, Public: true, RedirectUrls: []string{"https://p.example/cb"}, PortalUrl: at, WorkspaceUrl: each,
		})
		return err
	}
	opens := func(id string) string {
		got, err := (&workspaceService{Portal: o.Portal}).GetWorkspace(o.as("uli"), &portalv1.GetWorkspaceRequest{Id: id})
		done(t, err)
		list, err := (&workspaceService{Portal: o.Portal}).ListWorkspaces(o.as("ada"), &portalv1.ListWorkspacesRequest{SubscriptionId: got.Workspace.SubscriptionId})
		done(t, err)
		if len(list.Workspaces) != 1 || list.Workspaces[0].PortalUrl != got.Workspace.PortalUrl {
			t.Errorf("the list lacks the URL %q: %v", got.Workspace.PortalUrl, list.Workspaces)
		}
		return got.Workspace.PortalUrl
	}
	done(t, save(portalv1.Service_SERVICE_MODELER, "https://modeler.example/", ""))
	done(t, save(portalv1.Service_SERVICE_AUTOMATION, "https://auto.example/", "https://auto.example/#/p/{id}/board"))
	if got := opens(w); got != "https://modeler.example/models/"+w {
		t.Errorf("the model opens at %s", got)
	}
	if got := opens(project); got != "https://auto.example/#/p/"+project+"/board" {
		t.Errorf("the project opens at %s", got)
	}
	for _, bad := range []string{"https://auto.example/", "http://auto.example/{id}", "{id}", "javascript:alert({id})"} {
		refuses(t, save(portalv1.Service_SERVICE_BI, "https://bi.example/", bad), Invalid, "")
	}
}

// TestExplanationBeginsWithTheReason names the role that gives a permission, and the groups
// from there to the person.
func TestExplanationBeginsWithTheReason(t *testing.T) {
	o := newOffice(t)
	w := o.workspace("uli", "acme-modeler")
	inner := o.group("Claims team", o.member("otto"))
	outer := o.group("Insurance", theGroup(inner))
	_, err := (&workspaceService{Portal: o.Portal}).ChangeAccess(o.as("ada"), &portalv1.ChangeAccessRequest{Id: w, Changes: []*portalv1.AccessChange{{Member: theGroup(outer), Role: roleEditor, Include: true}}})
	done(t, err)
	for who, want := range map[string]string{
		"otto": "Otto Acme has the permission edit on the model “Claims of uli”: The members of the group “Insurance” are editor of the model “Claims of uli”, the members of the group “Claims team” are in the group “Insurance” and Otto Acme is in the group “Claims team”.",
		"uli":  "Uli Acme has the permission edit on the model “Claims of uli”: Uli Acme is owner of the model “Claims of uli”.",
	} {
		got, err := (&auditService{Portal: o.Portal}).Explain(o.as("ada"), &portalv1.ExplainRequest{Resource: "model:" + w, Permission: "edit", UserId: o.id[who]})
		done(t, err)
		if got.Sentence != want {
			t.Errorf("%s", got.Sentence)
		}
	}
}

func TestExplanationCoversConditions(t *testing.T) {
	o := newOffice(t)
	request := &portalv1.ExplainRequest{Resource: "model:" + o.workspace("uli", "acme-modeler"), Permission: "edit", UserId: o.id["uli"]}
	s := &auditService{Portal: o.Portal}
	got, err := s.Explain(o.as("ada"), request)
	done(t, err)
	for _, want := range []string{"is owner of", "is included in", "is not deactivated"} {
		if !slices.ContainsFunc(got.Why, func(s *portalv1.Step) bool { return strings.Contains(s.Sentence, want) }) {
			t.Errorf("no step says %q: %v", want, got.Why)
		}
	}
	o.deactivate("uli")
	got, err = s.Explain(o.as("ada"), request)
	done(t, err)
	if got.Holds || !strings.HasSuffix(got.Sentence, ". Uli Acme is deactivated.") {
		t.Errorf("after deactivation: %s", got.Sentence)
	}
}

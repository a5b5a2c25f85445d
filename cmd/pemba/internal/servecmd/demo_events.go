package servecmd

import (
	"context"
	"strings"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/portalcmd"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// deed is something that a user of the demo does.
type deed func(ctx context.Context, p *portalcmd.Client) error

// demoEvent is a deed in the history of the company.
type demoEvent struct {
	who  *account
	does deed
}

// demoNewcomers is how many users the events invite.
const demoNewcomers = 2

// events returns what happens besides the daily work, by how many days ago; at most three
// things a day. They leave an old invitation, models without an owner and few licences.
func (d *demo) events() map[int][]demoEvent {
	admin := &d.admin
	owner := &d.owner
	editor := &d.editor
	colleague := &d.staff[1]
	return map[int][]demoEvent{
		36: {{owner, startsProject("automation", "Invoice matching")}},
		33: {{owner, d.delegates}},
		30: {{owner, d.sharesWithEditor}},
		27: {{owner, startsProject("bi", "Claims dashboard")}},
		22: {{editor, d.onTour("Intake", d.revise)}, {editor, d.onTour("Intake", d.namesAudience)}},
		20: {{owner, startsProject("studio", "Customer app")}},
		15: {{owner, startsProject("ai", "Fraud signals")}},
		13: {{admin, d.cutsLicenses}},
		10: {{admin, d.invites("Noor", "Halvorsen", "Claims Specialist")}},
		8:  {{colleague, d.onTour("Triage", d.revise)}},
		6:  {{owner, d.onTour("Assessment", says("Do we really need an inspection for glass damage?"))}},
		5:  {{editor, d.onTour("Assessment", says("Only above the limit. I have added that to the description."))}, {editor, d.onTour("Assessment", d.revise)}},
		2:  {{admin, d.deactivatesLeaver}},
		1:  {{colleague, d.onTour("Payment", checksOut)}},
		0:  {{admin, d.invites("Theo", "Marchetti", "Finance Analyst")}, {owner, d.sharesWithTeam}, {editor, d.onTour("Decision", says("Legal has agreed. Ready to publish?"))}},
	}
}

// demoDiagram is a diagram that the demo has created.
type demoDiagram struct {
	id      string
	process demoProcess
}

type diagramDeed func(ctx context.Context, p *portalcmd.Client, on demoDiagram) error

// onTour does something to a diagram in the model of the tour, unless --diagrams is too
// small for it to exist.
func (d *demo) onTour(name string, does diagramDeed) deed {
	return func(ctx context.Context, p *portalcmd.Client) error {
		for _, on := range d.diagrams[d.model] {
			if on.process.name == name {
				return does(ctx, p, on)
			}
		}
		return nil
	}
}

func checksOut(ctx context.Context, p *portalcmd.Client, on demoDiagram) error {
	_, err := p.Diagrams.CheckOut(ctx, &portalv1.CheckOutRequest{Id: on.id})
	return err
}

func (d *demo) revise(ctx context.Context, p *portalcmd.Client, on demoDiagram) error {
	if err := checksOut(ctx, p, on); err != nil {
		return err
	}
	on.process.about += d.clock.now().Format(" Last reviewed on 2 January.")
	if _, err := p.Diagrams.Save(ctx, &portalv1.SaveRequest{Id: on.id, Content: on.process.content()}); err != nil {
		return err
	}
	_, err := p.Diagrams.CheckIn(ctx, &portalv1.CheckInRequest{Id: on.id})
	return err
}

func (d *demo) namesAudience(ctx context.Context, p *portalcmd.Client, on demoDiagram) error {
	_, err := p.Diagrams.SetAudience(ctx, &portalv1.SetAudienceRequest{Id: on.id, Members: []*portalv1.Member{demoUser(d.editor.id), demoUser(d.owner.id)}})
	return err
}

func says(text string) diagramDeed {
	return func(ctx context.Context, p *portalcmd.Client, on demoDiagram) error {
		_, err := p.Diagrams.AddComment(ctx, &portalv1.AddCommentRequest{Id: on.id, Text: text})
		return err
	}
}

func startsProject(service, name string) deed {
	return func(ctx context.Context, p *portalcmd.Client) error {
		_, err := p.Workspaces.CreateWorkspace(ctx, &portalv1.CreateWorkspaceRequest{SubscriptionId: "harbour-" + service, Name: name})
		return err
	}
}

func (d *demo) invites(given, surname, title string) deed {
	return func(ctx context.Context, p *portalcmd.Client) error {
		_, err := p.Subscriptions.CreateSubscriptionUser(ctx, &portalv1.CreateSubscriptionUserRequest{
			Id: "harbour-modeler", Role: "user", Email: strings.ToLower(given+"."+surname) + "@" + demoDomain,
			GivenName: given, Surname: surname, JobTitle: title, ManagerEmail: d.owner.email,
		})
		return err
	}
}

// delegates makes the leaver the only owner of up to three models.
func (d *demo) delegates(ctx context.Context, p *portalcmd.Client) error {
	for _, id := range d.modelIDs[1:min(4, len(d.modelIDs))] {
		_, err := p.Workspaces.ChangeAccess(ctx, &portalv1.ChangeAccessRequest{Id: id, Changes: []*portalv1.AccessChange{
			{Member: demoUser(d.leaver.id), Role: "owner"}, {Member: demoUser(d.owner.id), PresentRole: "owner"},
		}})
		if err != nil {
			return err
		}
	}
	return nil
}

// sharesWithEditor lets the editor comment on the next three models.
func (d *demo) sharesWithEditor(ctx context.Context, p *portalcmd.Client) error {
	for _, id := range d.modelIDs[min(4, len(d.modelIDs)):min(7, len(d.modelIDs))] {
		_, err := p.Workspaces.ChangeAccess(ctx, &portalv1.ChangeAccessRequest{Id: id, Changes: []*portalv1.AccessChange{{Member: demoUser(d.editor.id), Role: "contributor"}}})
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *demo) deactivatesLeaver(ctx context.Context, p *portalcmd.Client) error {
	_, err := p.People.DeactivateUser(ctx, &portalv1.DeactivateUserRequest{Id: d.leaver.id, WithoutOwner: true})
	return err
}

// cutsLicenses leaves Business Insights a tenth more licences than it uses.
func (d *demo) cutsLicenses(ctx context.Context, p *portalcmd.Client) error {
	got, err := p.Subscriptions.GetSubscription(ctx, &portalv1.GetSubscriptionRequest{Id: "harbour-bi"})
	if err != nil {
		return err
	}
	_, err = p.Operators.SetLicences(ctx, &portalv1.SetLicencesRequest{Id: "harbour-bi", Licences: got.GetSubscription().GetLicencesUsed() * 11 / 10})
	return err
}

// sharesWithTeam lets the team of the first department comment on the model of the tour.
func (d *demo) sharesWithTeam(ctx context.Context, p *portalcmd.Client) error {
	if _, err := p.Subscriptions.IncludeUsers(ctx, &portalv1.IncludeUsersRequest{Id: "harbour-modeler", Role: "user", Members: d.teams[:1]}); err != nil {
		return err
	}
	_, err := p.Workspaces.ChangeAccess(ctx, &portalv1.ChangeAccessRequest{Id: d.model, Changes: []*portalv1.AccessChange{{Member: d.teams[0], Role: "contributor"}}})
	return err
}

package portal

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// publishing is a draft that the editor Eli has checked out, in a model of Uli's.
type publishing struct {
	*office
	diagrams *diagramService
	id       string
}

func newPublishing(t *testing.T) *publishing {
	o := newOffice(t)
	model := o.workspace("uli", "acme-modeler")
	done(t, o.give("uli", model, "eli", roleEditor, ""))
	p := &publishing{o, &diagramService{Portal: o.Portal}, o.diagram("uli", model)}
	done(t, o.checkOut("eli", p.id))
	return p
}

func (p *publishing) setOpen(open bool) {
	_, err := (&subscriptionService{Portal: p.Portal}).SetSwitches(p.as("ada"), &portalv1.SetSwitchesRequest{Id: "acme-modeler", PublishOpen: &open})
	done(p.t, err)
}

func (p *publishing) publish() {
	_, err := p.diagrams.Publish(p.as("uli"), &portalv1.PublishRequest{Id: p.id})
	done(p.t, err)
}

func TestRule14_ChangingPublishedDiagramsNeedsPublish(t *testing.T) {
	for name, change := range map[string]func(p *publishing, by string) error{
		"save": func(p *publishing, by string) error { return p.save(by, p.id) },
		"rename": func(p *publishing, by string) error {
			_, err := p.diagrams.Save(p.as(by), &portalv1.SaveRequest{Id: p.id, Content: "<xml/>", Name: new("Other")})
			return err
		},
		"audience": func(p *publishing, by string) error {
			_, err := p.diagrams.SetAudience(p.as(by), &portalv1.SetAudienceRequest{Id: p.id, Members: []*portalv1.Member{p.member("eli")}})
			return err
		},
		"delete": func(p *publishing, by string) error {
			_, err := p.diagrams.DeleteDiagram(p.as(by), &portalv1.DeleteDiagramRequest{Id: p.id})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPublishing(t)
			p.setOpen(false)
			p.publish()
			missing(t, change(p, "eli"), "publish")
			got, err := p.diagrams.GetDiagram(p.as("eli"), &portalv1.GetDiagramRequest{Id: p.id})
			done(t, err)
			if !got.Diagram.RequiresPublish || got.Content != "<xml/>" {
				t.Errorf("after the refusal: %v", got)
			}
			for _, permission := range []string{"check_out", "save", "delete"} {
				if slices.Contains(got.Diagram.Allowed, permission) {
					t.Errorf("a check of %s allows what the portal refuses", permission)
				}
			}
			done(t, p.checkIn("eli", p.id))
			missing(t, p.checkOut("eli", p.id), "publish")
			done(t, p.checkOut("uli", p.id))
			done(t, change(p, "uli"))

			draft := newPublishing(t)
			draft.setOpen(false)
			done(t, change(draft, "eli"))

			open := newPublishing(t)
			open.publish()
			done(t, change(open, "eli"))
		})
	}
}

// TestProtectPublishedHoldsAtCommit changes the state between a plan and its transaction.
func TestProtectPublishedHoldsAtCommit(t *testing.T) {
	closes := func(p *publishing) { p.setOpen(false) }
	for name, steps := range map[string]struct{ before, meanwhile func(*publishing) }{
		"published":  {closes, (*publishing).publish},
		"switch off": {(*publishing).publish, closes},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPublishing(t)
			steps.before(p)
			ctx := p.as("eli")
			plans := 0
			_, err := p.act(ctx, func(v *view, a *action) error {
				a.name = "diagram.save"
				a.on = diagram(p.id)
				a.permission = "save"
				if err := v.protectPublished(a, a.on); err != nil {
					return err
				}
				plans++
				if plans == 1 {
					steps.meanwhile(p)
				}
				return v.replaceContent(ctx, a, p.id, []contentDoc{{Text: "unreviewed"}})
			})
			missing(t, err, "publish")
		})
	}
}

// TestRule14_BesideAnEarlierRelease writes the schema as a member of 0.11.0 does at its start.
func TestRule14_BesideAnEarlierRelease(t *testing.T) {
	p := newPublishing(t)
	p.setOpen(false)
	p.publish()
	for range 2 {
		propose(t, p.Portal, store.Transaction{Schema: new(secondSchema + "definition report {}")})
		missing(t, p.save("eli", p.id), "publish")
		testenv.Eventually(t, "the current schema is back", func() bool {
			_, differs := merged(storedSchema(t, p.Portal), compiled())
			return !differs
		})
	}
	if storedSchema(t, p.Portal).Type("report") == nil {
		t.Error("the application's definition is gone")
	}
}

func TestDiagramURL(t *testing.T) {
	const home = "https://m.example/"
	for _, c := range []struct {
		client *clientDoc
		want   string
	}{
		{nil, ""},
		{&clientDoc{PortalURL: home}, home + "diagrams/d"},
		{&clientDoc{PortalURL: home, WorkspaceURL: home + "models/{id}"}, home + "diagrams/d"},
		{&clientDoc{PortalURL: home, WorkspaceURL: home + "#/m/{id}"}, home + "#/m/m"},
		{&clientDoc{PortalURL: home, WorkspaceURL: home + "#/m/{id}", DiagramURL: home + "#/d/{id}"}, home + "#/d/d"},
	} {
		if got, err := c.client.diagramURL("m", "d"); err != nil || got != c.want {
			t.Errorf("%+v: %q, %v; want %q", c.client, got, err, c.want)
		}
	}
	_, err := readLinkURL("diagram", "javascript:alert({id})")
	refuses(t, err, Invalid, "")
}

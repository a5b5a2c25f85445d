package modeler

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// actions are what the buttons do, each as the user.
var actions = map[string]struct {
	done string
	do   func(ctx context.Context, p *pemba, id string, form url.Values) error
}{
	"check-out": {"Checked out", func(ctx context.Context, p *pemba, id string, _ url.Values) error {
		_, err := p.diagrams.CheckOut(ctx, &portalv1.CheckOutRequest{Id: id})
		return err
	}},
	"save": {"Saved", func(ctx context.Context, p *pemba, id string, form url.Values) error {
		return p.save(ctx, id, form.Get("content"), form.Get("encoding"), form.Get("shown"))
	}},
	"take-over": {"Taken over", func(ctx context.Context, p *pemba, id string, _ url.Values) error {
		_, err := p.diagrams.ForceCheckIn(ctx, &portalv1.ForceCheckInRequest{Id: id})
		return err
	}},
	"check-in": {"Checked in", func(ctx context.Context, p *pemba, id string, _ url.Values) error {
		_, err := p.diagrams.CheckIn(ctx, &portalv1.CheckInRequest{Id: id})
		return err
	}},
	"publish": {"Published", func(ctx context.Context, p *pemba, id string, _ url.Values) error {
		_, err := p.diagrams.Publish(ctx, &portalv1.PublishRequest{Id: id})
		return err
	}},
	"unpublish": {"Unpublished", func(ctx context.Context, p *pemba, id string, _ url.Values) error {
		_, err := p.diagrams.Unpublish(ctx, &portalv1.UnpublishRequest{Id: id})
		return err
	}},
	"comment": {"Commented", func(ctx context.Context, p *pemba, id string, form url.Values) error {
		text := form.Get("text")
		_, err := p.diagrams.AddComment(once(ctx, form.Get("form"), text), &portalv1.AddCommentRequest{Id: id, Text: text})
		return err
	}},
}

// mark tells contents apart.
func mark(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// once is a context whose call writes once, however often a form is sent with the same input.
func once(ctx context.Context, formID, input string) context.Context {
	if formID == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.IdempotencyKey, mark(formID+"\x00"+input))
}

// save replaces the content with the mark shown; "" replaces any. The check-out keeps
// other users away, but not another window of the same user.
func (p *pemba) save(ctx context.Context, id, content, encoding, shown string) error {
	stored, err := p.diagram(ctx, id)
	if err != nil || (stored.Content == content && stored.Encoding == encoding) {
		return err
	}
	if shown != "" && shown != mark(stored.Content) {
		return status.Error(codes.Aborted, "another version was saved since you opened the diagram. Reload the page to choose which one to keep")
	}
	_, err = p.diagrams.Save(ctx, &portalv1.SaveRequest{Id: id, Content: content, Encoding: encoding, IfVersion: stored.Diagram.Version})
	return err
}

// create makes a diagram, checks it out, and returns its id.
func (p *pemba) create(ctx context.Context, model, name, content, formID string) (string, error) {
	made, err := p.diagrams.CreateDiagram(once(ctx, formID, name), &portalv1.CreateDiagramRequest{WorkspaceId: model, Name: name, Content: content})
	if err != nil {
		return "", err
	}
	return made.Diagram.Id, actions["check-out"].do(ctx, p, made.Diagram.Id, nil)
}

// name returns the user's current name. That in the ID token is as old as the sign-in.
func (p *pemba) name(ctx context.Context) (string, error) {
	me, err := p.sessions.GetMe(ctx, &portalv1.GetMeRequest{})
	return cmp.Or(fullName(me.GetPerson()), me.GetPerson().GetEmail()), err
}

// diagram returns a diagram and its content.
func (p *pemba) diagram(ctx context.Context, id string) (*portalv1.GetDiagramResponse, error) {
	return p.diagrams.GetDiagram(ctx, &portalv1.GetDiagramRequest{Id: id})
}

// card is a model with the diagram that was changed last, if it has any.
type card struct {
	*portalv1.Workspace
	Latest *portalv1.Diagram
}

// models returns the models that a user may read.
func (p *pemba) models(ctx context.Context, user string) ([]card, error) {
	ids, err := p.readable(ctx, user)
	if err != nil {
		return nil, err
	}
	var all []card
	for _, id := range ids {
		model, diagrams, err := p.model(ctx, id)
		if gone(err) {
			continue // since the lookup
		}
		if err != nil {
			return nil, err
		}
		c := card{Workspace: model}
		for _, d := range diagrams {
			if d.ChangedAt.AsTime().After(c.Latest.GetChangedAt().AsTime()) {
				c.Latest = d
			}
		}
		all = append(all, c)
	}
	return all, nil
}

// model returns a model and its diagrams. Users who may only see its published diagrams
// get those, and the model's name.
func (p *pemba) model(ctx context.Context, id string) (*portalv1.Workspace, []*portalv1.Diagram, error) {
	diagrams, err := p.diagramsOf(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	got, err := p.workspaces.GetWorkspace(ctx, &portalv1.GetWorkspaceRequest{Id: id})
	if gone(err) && len(diagrams) > 0 {
		return &portalv1.Workspace{Id: id, Name: diagrams[0].WorkspaceName}, diagrams, nil
	}
	return got.GetWorkspace(), diagrams, err
}

// mostRows is how many rows one page of a list has.
const mostRows = 1_000

// diagramsOf returns all diagrams of a model that a user may see.
func (p *pemba) diagramsOf(ctx context.Context, model string) ([]*portalv1.Diagram, error) {
	return whole(func(at *portalv1.Paging) ([]*portalv1.Diagram, *portalv1.Page, error) {
		got, err := p.diagrams.ListDiagrams(ctx, &portalv1.ListDiagramsRequest{WorkspaceId: model, Paging: at})
		return got.GetDiagrams(), got.GetPage(), err
	})
}

// published returns the published diagrams of all models that a user may see.
func (p *pemba) published(ctx context.Context, search string) ([]*portalv1.Diagram, error) {
	return whole(func(at *portalv1.Paging) ([]*portalv1.Diagram, *portalv1.Page, error) {
		got, err := p.diagrams.ListPublishedDiagrams(ctx, &portalv1.ListPublishedDiagramsRequest{Paging: at, Search: search, Order: "-changed"})
		return got.GetDiagrams(), got.GetPage(), err
	})
}

// commentsOf returns all comments on a diagram.
func (p *pemba) commentsOf(ctx context.Context, diagram string) ([]*portalv1.Comment, error) {
	return whole(func(at *portalv1.Paging) ([]*portalv1.Comment, *portalv1.Page, error) {
		got, err := p.diagrams.ListComments(ctx, &portalv1.ListCommentsRequest{Id: diagram, Paging: at})
		return got.GetComments(), got.GetPage(), err
	})
}

// whole reads a list page by page.
func whole[T any](ask func(at *portalv1.Paging) ([]T, *portalv1.Page, error)) ([]T, error) {
	var all []T
	at := &portalv1.Paging{Size: mostRows}
	for {
		rows, page, err := ask(at)
		if err != nil {
			return nil, err
		}
		all = append(all, rows...)
		at.Cursor = page.GetNext()
		if at.Cursor == "" {
			return all, nil
		}
	}
}

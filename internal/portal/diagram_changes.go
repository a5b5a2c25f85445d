package portal

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// CreateDiagram creates a draft.
func (s *diagramService) CreateDiagram(ctx context.Context, r *portalv1.CreateDiagramRequest) (*portalv1.CreateDiagramResponse, error) {
	name, err := line("name", r.Name, 1, maxName)
	if err != nil {
		return nil, err
	}
	content, err := readContent(r.Content, r.Encoding)
	if err != nil {
		return nil, err
	}
	made := created{newID()}
	written, err := s.answer(ctx, &made, func(v *view, a *action) error {
		id := made.ID
		a.name = "diagram.create"
		a.permission = "create_diagram"
		a.service = "modeler"
		on, w, err := v.model(r.WorkspaceId)
		if err != nil {
			return err
		}
		a.on = on
		a.target = diagram(id)
		a.called = name
		c := v.caller.Company
		now := v.engine.Now
		d := diagramDoc{Workspace: r.WorkspaceId, Name: name, Created: now, Changed: now, ChangedBy: v.caller.User}
		a.sentence = fmt.Sprintf("created the diagram “%s” in %s", name, w.described())
		a.after = map[string]any{"name": name}
		a.document(at(0, put(diagramKey(c, id), d)))
		if err := v.replaceContent(ctx, a, id, content); err != nil {
			return err
		}
		a.relation(store.Create, diagram(id), "model", subject(on, ""))
		return v.countDiagrams(a, r.WorkspaceId, 1)
	})
	if err != nil {
		return nil, err
	}
	got, err := s.GetDiagram(after(ctx, written.Written), &portalv1.GetDiagramRequest{Id: made.ID})
	if err != nil {
		return nil, err
	}
	return &portalv1.CreateDiagramResponse{Diagram: got.Diagram, WrittenAt: written.WrittenAt, Audit: written.Audit}, nil
}

// countDiagrams plans a change to the number of diagrams of a model.
func (v *view) countDiagrams(a *action, workspace string, more int) error {
	var d diagramsDoc
	key := diagramsKey(v.caller.Company, workspace)
	version, err := v.document(key, &d)
	if err != nil {
		return err
	}
	d.Count = uint32(max(0, int(d.Count)+more))
	a.document(at(version, put(key, d)))
	return nil
}

// Save writes the content of a diagram. The caller must have checked it out and still be
// an editor (rule 15), and may need publish (rule 14).
func (s *diagramService) Save(ctx context.Context, r *portalv1.SaveRequest) (*portalv1.SaveResponse, error) {
	content, err := readContent(r.Content, r.Encoding)
	if err != nil {
		return nil, err
	}
	var name string
	if r.Name != nil {
		if name, err = line("name", *r.Name, 1, maxName); err != nil {
			return nil, err
		}
	}
	written, err := s.act(ctx, func(v *view, a *action) error {
		a.name = "diagram.save"
		a.permission = "save"
		a.service = "modeler"
		on, d, version, err := v.findDiagram(r.Id)
		if err != nil {
			return err
		}
		a.on = on
		a.called = d.Name
		if err := v.need(ctx, on, "check_out"); err != nil {
			return err
		}
		if err := v.protectPublished(a, on); err != nil {
			return err
		}
		if err := v.holdsLock(on); err != nil {
			return err
		}
		if r.IfVersion != 0 && store.Revision(r.IfVersion) != version {
			return conflict("the diagram has changed since it was read; reload and try again")
		}
		a.sentence = fmt.Sprintf("saved the diagram “%s”", d.Name)
		if r.Name != nil && d.Name != name {
			a.before = map[string]any{"name": d.Name}
			a.after = map[string]any{"name": name}
			d.Name = name
		}
		d.Changed = v.engine.Now
		d.ChangedBy = v.caller.User
		a.document(at(version, put(diagramKey(v.caller.Company, r.Id), d)))
		return v.replaceContent(ctx, a, r.Id, content)
	})
	if err != nil {
		return nil, err
	}
	version, err := s.replica.ParseToken(written.WrittenAt.Token)
	return &portalv1.SaveResponse{Version: uint64(version), WrittenAt: written.WrittenAt, Audit: written.Audit}, err
}

// holdsLock refuses callers who have not checked out a diagram, and says who has.
func (v *view) holdsLock(on engine.Object) error {
	holder, err := v.single(on, "checked_out_by", "user")
	switch {
	case err != nil:
		return err
	case holder == "":
		return ruleViolation("15", "%s is not checked out; check it out first", v.called(on))
	case holder != v.caller.User:
		return ruleViolation("15", "%s is checked out by %s", v.called(on), v.person(holder))
	}
	return nil
}

// DeleteDiagram deletes a diagram, unless another user has checked it out.
func (s *diagramService) DeleteDiagram(ctx context.Context, r *portalv1.DeleteDiagramRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "diagram.delete"
		a.permission = "delete"
		a.service = "modeler"
		on, d, _, err := v.findDiagram(r.Id)
		if err != nil {
			return err
		}
		a.on = on
		a.called = d.Name
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		if err := v.protectPublished(a, on); err != nil {
			return err
		}
		holder, err := v.single(on, "checked_out_by", "user")
		if err != nil {
			return err
		}
		if holder != "" && holder != v.caller.User {
			return ruleViolation("15", "%s is checked out by %s; it must be checked in before it can be deleted", v.called(on), v.person(holder))
		}
		a.sentence = fmt.Sprintf("deleted the diagram “%s”", d.Name)
		a.before = map[string]any{"name": d.Name}
		if holder == "" {
			v.relyOnNoLock(a, on)
		}
		if err := v.dropDiagram(ctx, a, r.Id); err != nil {
			return err
		}
		return v.countDiagrams(a, d.Workspace, -1)
	})
}

// relyOnNoLock makes the transaction depend on nobody having checked out a diagram.
func (v *view) relyOnNoLock(a *action, on engine.Object) {
	a.tx.Preconditions = append(a.tx.Preconditions, store.Precondition{Filter: store.Filter{ResourceType: on.Type, ResourceID: on.ID, Relation: "checked_out_by"}})
}

// dropDiagram plans the deletion of a diagram with everything that belongs to it.
func (v *view) dropDiagram(ctx context.Context, a *action, id string) error {
	c := v.caller.Company
	a.removeAll(diagram(id))
	a.document(drop(diagramKey(c, id)))
	if err := v.replaceContent(ctx, a, id, nil); err != nil {
		return err
	}
	var newest commentedDoc
	commented, err := v.document(commentedKey(c, id), &newest)
	if err != nil {
		return err
	}
	if commented == 0 {
		a.requireVersion(commentedKey(c, id), 0)
	} else {
		a.document(at(commented, drop(commentedKey(c, id))))
	}
	for doc, err := range v.snap.Documents(ctx, commentPrefix(c, id), "") {
		if err != nil {
			return err
		}
		a.document(drop(doc.Key))
	}
	return nil
}

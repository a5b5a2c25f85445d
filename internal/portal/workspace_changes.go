package portal

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Bounds of what a workspace is called, in characters, and of what one transaction
// deletes with it.
const (
	maxName        = 200
	maxDescription = 4_000
	maxDeleted     = 10_000 // documents: diagrams, contents, comments
)

// CreateWorkspace makes a workspace that the caller owns (rule 11).
func (s *workspaceService) CreateWorkspace(ctx context.Context, r *portalv1.CreateWorkspaceRequest) (*portalv1.CreateWorkspaceResponse, error) {
	name, err := line("name", r.Name, 1, maxName)
	if err != nil {
		return nil, err
	}
	description, err := prose("description", r.Description, 0, maxDescription)
	if err != nil {
		return nil, err
	}
	made := created{newID()}
	written, err := s.answer(ctx, &made, func(v *view, a *action) error {
		a.name = "workspace.create"
		a.on = subscription(r.SubscriptionId)
		a.permission = "create_workspace"
		service, err := v.serviceOf(r.SubscriptionId)
		if err != nil {
			return err
		}
		if err := v.need(ctx, a.on, a.permission); err != nil {
			return err
		}
		now := v.engine.Now
		d := workspaceDoc{
			Subscription: r.SubscriptionId, Kind: workspaceKind(service), Name: name, Description: description,
			Created: now, Changed: now, Creator: v.caller.User,
		}
		on := engine.Object{Type: d.Kind, ID: made.ID}
		a.service = service
		a.target = on
		a.called = name
		a.sentence = "created " + d.described()
		a.after = d
		a.document(at(0, put(workspaceKey(v.caller.Company, made.ID), d)))
		a.relation(store.Create, on, "subscription", subject(subscription(r.SubscriptionId), ""))
		a.relation(store.Create, on, roleOwner, subject(user(v.caller.User), ""))
		a.restores = r.RestoreRoles
		return v.creatorIsIn(ctx, a)
	})
	if err != nil {
		return nil, err
	}
	got, err := s.GetWorkspace(after(ctx, written.Written), &portalv1.GetWorkspaceRequest{Id: made.ID})
	if err != nil {
		return nil, err
	}
	return &portalv1.CreateWorkspaceResponse{Workspace: got.Workspace, WrittenAt: written.WrittenAt, Audit: written.Audit, Effects: written.Effects}, nil
}

// creatorIsIn includes the creator of a workspace in its subscription, if they are not
// included yet: an administrator of the company may create a workspace anywhere, and
// everyone with a role on a workspace must be a user of its subscription (rule 7), with a
// license.
func (v *view) creatorIsIn(ctx context.Context, a *action) error {
	if in, err := v.may(ctx, a.on, "member"); err != nil || in {
		return err
	}
	if err := v.requirePermission(ctx, a, a.on, "include_user"); err != nil {
		return err
	}
	a.sentence += ", and is included in " + v.called(a.on) + " for it"
	a.relation(store.Create, a.on, "participant", subject(user(v.caller.User), ""))
	return v.planLicenses(ctx, a)
}

// after is the context of a call that reads what it has written.
func after(ctx context.Context, w *portalv1.Written) context.Context {
	c := *CallerOf(ctx)
	c.AtLeast = w.GetWrittenAt().GetToken()
	return WithCaller(ctx, &c)
}

// UpdateWorkspace changes name and description.
func (s *workspaceService) UpdateWorkspace(ctx context.Context, r *portalv1.UpdateWorkspaceRequest) (*portalv1.Written, error) {
	var name, description string
	var err error
	if r.Name != nil {
		if name, err = line("name", *r.Name, 1, maxName); err != nil {
			return nil, err
		}
	}
	if r.Description != nil {
		if description, err = prose("description", *r.Description, 0, maxDescription); err != nil {
			return nil, err
		}
	}
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "workspace.edit"
		a.permission = "edit_info"
		on, d, version, err := v.findWorkspace(r.Id)
		if err != nil {
			return err
		}
		a.on = on
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		if r.IfVersion != 0 && store.Revision(r.IfVersion) != version {
			return conflict("another user changed the workspace; its name is now “%s”", d.Name)
		}
		was := d
		if r.Name != nil {
			d.Name = name
		}
		if r.Description != nil {
			d.Description = description
		}
		a.unchanged = d == was
		d.Changed = v.engine.Now
		if a.service, err = v.serviceOf(d.Subscription); err != nil {
			return err
		}
		a.before = map[string]any{"name": was.Name, "description": was.Description}
		a.after = map[string]any{"name": d.Name, "description": d.Description}
		a.sentence = "edited the details of " + was.described()
		a.document(at(version, put(workspaceKey(v.caller.Company, r.Id), d)))
		return nil
	})
}

// DeleteWorkspace deletes a workspace with its diagrams in one transaction.
func (s *workspaceService) DeleteWorkspace(ctx context.Context, r *portalv1.DeleteWorkspaceRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "workspace.delete"
		a.permission = "delete"
		on, d, version, err := v.findWorkspace(r.Id)
		if err != nil {
			return err
		}
		a.on = on
		a.called = d.Name
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		if a.service, err = v.serviceOf(d.Subscription); err != nil {
			return err
		}
		diagrams, err := v.diagramsOf(r.Id)
		if err != nil {
			return err
		}
		a.sentence = "deleted " + d.described()
		a.before = map[string]any{"name": d.Name, "diagrams": len(diagrams)}
		gone := drop(workspaceKey(v.caller.Company, r.Id))
		a.document(at(version, gone))
		a.removeAll(on)
		var counted diagramsDoc
		count, err := v.document(diagramsKey(v.caller.Company, r.Id), &counted)
		if err != nil {
			return err
		}
		a.document(at(count, drop(diagramsKey(v.caller.Company, r.Id))))
		for _, id := range diagrams {
			if err := v.dropDiagram(ctx, a, id); err != nil {
				return err
			}
			if len(a.tx.Documents) > maxDeleted {
				return &Error{Code: Rule, Msg: fmt.Sprintf("%s has more than %d diagrams and comments; delete some of its diagrams first", d.described(), maxDeleted)}
			}
		}
		return nil
	})
}

// removeAll removes every relationship of an object.
func (a *action) removeAll(on engine.Object) {
	a.tx.Deletes = append(a.tx.Deletes, store.FilterDelete{Filter: store.Filter{ResourceType: on.Type, ResourceID: on.ID}})
}

// PreviewWorkspaceDeletion says what DeleteWorkspace would do.
func (s *workspaceService) PreviewWorkspaceDeletion(ctx context.Context, r *portalv1.PreviewWorkspaceDeletionRequest) (*portalv1.PreviewWorkspaceResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, d, version, err := v.findWorkspace(r.Id)
	if err != nil {
		return nil, err
	}
	if err := v.need(ctx, on, "delete"); err != nil {
		return nil, err
	}
	w, err := v.workspaceMessage(ctx, r.Id, &d, version)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.PreviewWorkspaceResponse{Allowed: true, ReadAt: v.token()}
	if w.Diagrams > 0 {
		resp.Effects = append(resp.Effects, &portalv1.Effect{
			Kind: "diagram_deleted", Resource: on.String(), Sentence: humanize.Irregular(int(w.Diagrams), "diagram and its", "diagrams and their") + " comments are deleted",
		})
	}
	names, err := v.roleHolderNames(on)
	if err != nil {
		return nil, err
	}
	if len(names) > 0 {
		verb := " lose access"
		if len(names) == 1 {
			verb = " loses access"
		}
		resp.Effects = append(resp.Effects, &portalv1.Effect{Kind: "role_lost", Resource: on.String(), Sentence: humanize.Capital(enumerate(few(names), "and")) + verb})
	}
	return resp, nil
}

// roleHolderNames names the users and groups with a direct role on a workspace.
func (v *view) roleHolderNames(on engine.Object) ([]string, error) {
	var names []string
	for _, role := range workspaceRoles[on.Type] {
		for _, kind := range []engine.Subject{subject(user(""), ""), subject(group(""), "member")} {
			for id, err := range v.subjects(on, role, kind.Type, kind.Relation) {
				if err != nil {
					return nil, err
				}
				names = append(names, v.called(engine.Object{Type: kind.Type, ID: id}))
			}
		}
	}
	return names, nil
}

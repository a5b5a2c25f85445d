package portal

import (
	"context"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// step plans an action on a diagram that needs a permission. change fills in what is
// special about it.
func (s *diagramService) step(ctx context.Context, id, name, permission, sentence string, change func(v *view, a *action, on engine.Object, d *diagramDoc) error) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.name = name
		a.permission = permission
		a.service = "modeler"
		on, d, version, err := v.findDiagram(id)
		if err != nil {
			return err
		}
		a.on = on
		a.called = d.Name
		a.sentence = fmt.Sprintf("%s the diagram “%s”", sentence, d.Name)
		was := d
		if err := change(v, a, on, &d); err != nil {
			return err
		}
		if d != was {
			a.document(at(version, put(diagramKey(v.caller.Company, id), d)))
		} else {
			a.requireVersion(diagramKey(v.caller.Company, id), version) // so that it conflicts with a change to Offline
		}
		return nil
	})
}

// CheckOut locks a diagram for the caller (rule 15).
func (s *diagramService) CheckOut(ctx context.Context, r *portalv1.CheckOutRequest) (*portalv1.Written, error) {
	return s.step(ctx, r.Id, "diagram.check_out", "check_out", "checked out", func(v *view, a *action, on engine.Object, d *diagramDoc) error {
		return v.lock(ctx, a, on, d, false)
	})
}

// WorkOffline locks a diagram for offline work, which is not possible while it is
// published (rule 15).
func (s *diagramService) WorkOffline(ctx context.Context, r *portalv1.WorkOfflineRequest) (*portalv1.Written, error) {
	return s.step(ctx, r.Id, "diagram.work_offline", "work_offline", "checked out, to work offline,", func(v *view, a *action, on engine.Object, d *diagramDoc) error {
		if err := v.need(ctx, on, "check_out"); err != nil {
			return err
		}
		if published, err := v.has(on, "published", everybody); err != nil || published {
			if err != nil {
				return err
			}
			return ruleViolation("15", "%s is published; unpublish it to work offline", v.called(on))
		}
		return v.lock(ctx, a, on, d, true)
	})
}

// lock plans that the caller checks out a diagram, unless another user has.
func (v *view) lock(ctx context.Context, a *action, on engine.Object, d *diagramDoc, offline bool) error {
	if err := v.need(ctx, on, a.permission); err != nil {
		return err
	}
	holder, err := v.single(on, "checked_out_by", "user")
	if err != nil {
		return err
	}
	switch holder {
	case "":
		v.relyOnNoLock(a, on)
		a.relation(store.Create, on, "checked_out_by", subject(user(v.caller.User), ""))
	case v.caller.User:
		a.requireRelationship(on, "checked_out_by", subject(user(holder), ""), true) // a removal may release it meanwhile
		a.unchanged = d.Offline == offline
	default:
		return ruleViolation("15", "%s is checked out by %s; an owner can force a check-in", v.called(on), v.person(holder))
	}
	d.CheckedOut = v.engine.Now
	d.Offline = offline
	return nil
}

// CheckIn releases the caller's own lock.
func (s *diagramService) CheckIn(ctx context.Context, r *portalv1.CheckInRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "diagram.check_in"
		a.service = "modeler"
		on, d, version, err := v.findDiagram(r.Id)
		if err != nil {
			return err
		}
		// Users who may no longer edit can still check in what they have checked out.
		a.on = on
		a.called = d.Name
		a.permission = "checked_out_by"
		if err := v.requirePermission(ctx, a, on, "view"); err != nil {
			return err
		}
		holder, err := v.single(on, "checked_out_by", "user")
		if err != nil {
			return err
		}
		if holder != v.caller.User {
			if holder == "" {
				return ruleViolation("15", "%s is not checked out", v.called(on))
			}
			return ruleViolation("15", "%s is checked out by %s; only they can check it in, or an owner can force it", v.called(on), v.person(holder))
		}
		a.sentence = fmt.Sprintf("checked in the diagram “%s”", d.Name)
		a.relation(store.Delete, on, "checked_out_by", subject(user(holder), ""))
		d.Offline = false
		a.document(at(version, put(diagramKey(v.caller.Company, r.Id), d)))
		return nil
	})
}

// ForceCheckIn transfers another user's lock to the caller, or releases it.
func (s *diagramService) ForceCheckIn(ctx context.Context, r *portalv1.ForceCheckInRequest) (*portalv1.Written, error) {
	sentence := "took over the lock of"
	if r.Release {
		sentence = "forced the check-in of"
	}
	return s.step(ctx, r.Id, "diagram.force_check_in", "force_check_in", sentence, func(v *view, a *action, on engine.Object, d *diagramDoc) error {
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		holder, err := v.single(on, "checked_out_by", "user")
		if err != nil {
			return err
		}
		switch {
		case holder == "" && r.Release, holder == v.caller.User && !r.Release:
			a.unchanged = true
			return nil
		case holder == "":
			return ruleViolation("15", "%s is not checked out; check it out", v.called(on))
		}
		a.before = map[string]any{"checked_out_by": holder}
		a.requireRelationship(on, "checked_out_by", subject(user(holder), ""), true)
		a.relation(store.Delete, on, "checked_out_by", subject(user(holder), ""))
		d.Offline = false
		if !r.Release {
			a.after = map[string]any{"checked_out_by": v.caller.User}
			a.relation(store.Create, on, "checked_out_by", subject(user(v.caller.User), ""))
			d.CheckedOut = v.engine.Now
		}
		return nil
	})
}

// Publish makes a diagram visible to every user of the subscription (rule 14).
func (s *diagramService) Publish(ctx context.Context, r *portalv1.PublishRequest) (*portalv1.Written, error) {
	return s.step(ctx, r.Id, "diagram.publish", "publish", "published", func(v *view, a *action, on engine.Object, d *diagramDoc) error {
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		if d.Offline {
			holder, err := v.single(on, "checked_out_by", "user")
			if err != nil {
				return err
			}
			if holder != "" {
				return ruleViolation("15", "%s is being worked on offline; check it in first", v.called(on))
			}
			d.Offline = false // a concurrent check-out changes the document too, so the two conflict
		}
		return v.setPublished(a, on, true)
	})
}

// Unpublish makes a published diagram a draft again.
func (s *diagramService) Unpublish(ctx context.Context, r *portalv1.UnpublishRequest) (*portalv1.Written, error) {
	return s.step(ctx, r.Id, "diagram.unpublish", "unpublish", "unpublished", func(v *view, a *action, on engine.Object, _ *diagramDoc) error {
		if err := v.need(ctx, on, a.permission); err != nil {
			return err
		}
		return v.setPublished(a, on, false)
	})
}

// protectPublished makes an action need publish if the diagram is published (rule 14). The schema
// says so too, but that of 0.11.0 does not, and is stored at times during a rolling upgrade.
func (v *view) protectPublished(a *action, on engine.Object) error {
	published, err := v.has(on, "published", everybody)
	if err != nil {
		return err
	}
	if published {
		a.also = append(a.also, permissionOn{on, "publish"})
	} else {
		a.requireRelationship(on, "published", everybody, false)
	}
	return nil
}

// lacksOnlyPublish reports whether the caller, who lacks a permission, would have it on a draft.
func (v *view) lacksOnlyPublish(ctx context.Context, on engine.Object, permission string) (bool, error) {
	if on.Type != "diagram" || !slices.Contains([]string{"check_out", "save", "delete"}, permission) {
		return false, nil
	}
	published, err := v.has(on, "published", everybody)
	if err != nil || !published {
		return false, err
	}
	model, err := v.single(on, "model", "model")
	if err != nil {
		return false, err
	}
	edits, err := v.may(ctx, engine.Object{Type: "model", ID: model}, "edit")
	if err != nil || !edits {
		return false, err
	}
	publishes, err := v.may(ctx, on, "publish")
	return !publishes, err
}

// setPublished plans to publish or unpublish a diagram.
func (v *view) setPublished(a *action, on engine.Object, publish bool) error {
	published, err := v.has(on, "published", everybody)
	if err != nil || published == publish {
		a.unchanged = err == nil
		return err
	}
	op := store.Create
	if !publish {
		op = store.Delete
	}
	a.requireRelationship(on, "published", everybody, published)
	a.relation(op, on, "published", everybody)
	return nil
}

package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// activity begins the plan of an action that makes a user active or inactive.
func (v *view) activity(ctx context.Context, a *action, name, permission, sentence, id string) error {
	a.target = user(id)
	a.sentence = fmt.Sprintf(sentence, v.called(a.target))
	if err := v.begin(ctx, a, name, v.company(), permission); err != nil {
		return err
	}
	return v.exists("id", "user", id, userKey(v.caller.Company, id))
}

// ActivateUser activates a user, whose roles then take effect again.
func (s *peopleService) ActivateUser(ctx context.Context, r *portalv1.ActivateUserRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		if err := v.planActivate(ctx, a, r.Id); err != nil {
			return err
		}
		if err := v.confirmReturn(a, r.Id); err != nil || a.unchanged {
			return err
		}
		if err := v.reportUninvited(ctx, a, r.Id); err != nil {
			return err
		}
		return v.planLicenses(ctx, a)
	})
}

func (v *view) planActivate(ctx context.Context, a *action, id string) error {
	if err := v.activity(ctx, a, "user.activate", "activate_user", "activated %s", id); err != nil {
		return err
	}
	active, err := v.active(id)
	if err != nil {
		return err
	}
	version, err := v.document(userKey(v.caller.Company, id), &userDoc{})
	if err != nil {
		return err
	}
	a.requireVersion(userKey(v.caller.Company, id), version) // conflicts with a concurrent deletion
	a.unchanged = active
	a.before = map[string]any{"active": false}
	a.after = map[string]any{"active": true}
	a.relation(store.Delete, v.company(), "deactivated", subject(user(id), ""))
	a.document(drop(neverActiveKey(v.caller.Company, id)))
	if active {
		return nil
	}
	return v.holdLinks(ctx, a, id, false)
}

// neverActiveKey marks a user who was created as deactivated, until their first activation.
// Users created before version 0.6.0 have no mark, so they can always be reactivated.
func neverActiveKey(company, id string) string { return companyPrefix(company) + "never-active/" + id }

// neverActive reports whether a user's activation would be the first, which needs licenses.
func (v *view) neverActive(id string) (bool, error) {
	_, marked, err := v.snap.Document(neverActiveKey(v.caller.Company, id))
	if err != nil || !marked {
		return false, err
	}
	// Version 0.5.0 activated users without removing the mark.
	_, signedIn, err := v.snap.Document(seenKey(v.caller.Company, id))
	return !signedIn, err
}

// DeactivateUser takes all rights from a user, but keeps the roles. If the user is the
// only holder of a role that must be held, a successor gets it in the same transaction,
// unless there are very many workspaces. Such ownership is not kept.
func (s *peopleService) DeactivateUser(ctx context.Context, r *portalv1.DeactivateUserRequest) (*portalv1.Written, error) {
	for {
		written, err := s.act(ctx, func(v *view, a *action) error {
			if err := v.planDeactivateUser(ctx, a, r); err != nil {
				return err
			}
			return v.planLicenses(ctx, a) // a successor may join an ended subscription
		})
		if !errors.Is(err, errManyWorkspaces) {
			return written, err
		}
		if _, err := s.act(further(ctx), func(v *view, a *action) error { return v.planHandOverBatch(ctx, a, r) }); err != nil {
			return nil, err
		}
	}
}

func (v *view) planDeactivateUser(ctx context.Context, a *action, r *portalv1.DeactivateUserRequest) error {
	if err := v.activity(ctx, a, "user.deactivate", "deactivate_user", "deactivated %s", r.Id); err != nil {
		return err
	}
	active, err := v.active(r.Id)
	if err != nil {
		return err
	}
	a.unchanged = !active
	if a.unchanged {
		return nil
	}
	roles, err := v.keptRoles(a, r.Id)
	if err != nil {
		return err
	}
	if err := v.planLockOut(a, r.Id); err != nil {
		return err
	}
	l, err := v.legacy(ctx, roles, r)
	if err != nil {
		return err
	}
	if r.Successor == "" {
		return v.leavesNothing(l)
	}
	if len(l.workspaces) > maxHandedOver {
		if err := v.planHandOver(ctx, &action{}, l); err != nil { // before any workspace is handed over
			return err
		}
		return errManyWorkspaces
	}
	a.after = map[string]any{"active": false, "successor": r.Successor, "roles_handed_over": len(l.roles), "workspaces_handed_over": len(l.workspaces)}
	a.sentence += ", whom " + v.person(r.Successor) + " succeeds"
	return v.planHandOver(ctx, a, l)
}

// planLockOut plans what every deactivation does.
func (v *view) planLockOut(a *action, id string) error {
	a.before = map[string]any{"active": true}
	a.after = map[string]any{"active": false}
	a.relation(store.Create, v.company(), "deactivated", subject(user(id), ""))
	if err := v.beginAbsence(a, id); err != nil {
		return err
	}
	return v.planReleaseCheckOuts(a, id)
}

// leavesNothing refuses to deactivate a user who is the only holder of a role, unless
// only workspaces are affected and the request lets them stay without an owner.
func (v *view) leavesNothing(l *legacy) error {
	if len(l.roles) > 0 {
		var last []string
		for _, role := range l.roles {
			last = append(last, role.what)
		}
		return ruleViolation("12", "%s is %s; assign that role to another active user first, or name a successor", v.person(l.user), enumerate(last, "and"))
	}
	if len(l.workspaces) == 0 || l.withoutOwner {
		return nil
	}
	return ruleViolation("12", "%s alone owns %s; name a successor, or choose to leave them without an owner", v.person(l.user), v.names(l.workspaces))
}

// planReleaseCheckOuts plans to end all check-outs of a user, which would block other editors.
func (v *view) planReleaseCheckOuts(a *action, id string) error {
	who := subject(user(id), "")
	for locked, err := range v.resources(who, "diagram", "checked_out_by") {
		if err == nil {
			err = v.unlock(a, locked, who)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// PreviewDeactivation returns what DeactivateUser would do.
func (s *peopleService) PreviewDeactivation(ctx context.Context, r *portalv1.PreviewDeactivationRequest) (*portalv1.PreviewResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "user.deactivate", permissionOn{v.company(), "deactivate_user"}); err != nil {
		return nil, err
	}
	if err := v.exists("id", "user", r.Id, userKey(v.caller.Company, r.Id)); err != nil {
		return nil, err
	}
	roles, err := v.keptRoles(nil, r.Id)
	if err != nil {
		return nil, err
	}
	l, err := v.legacy(ctx, roles, &portalv1.DeactivateUserRequest{Id: r.Id, Successor: r.Successor, WithoutOwner: r.WithoutOwner})
	if err != nil {
		return nil, err
	}
	resp := &portalv1.PreviewResponse{Allowed: true, ReadAt: v.token()}
	if r.Successor != "" {
		err = v.previewSuccession(ctx, resp, l)
	} else {
		v.previewOrphans(resp, l)
	}
	if err != nil {
		return nil, err
	}
	who := v.person(r.Id)
	for _, role := range roles {
		staysAdministrator := role.relation != roleOwner && r.Successor != ""
		if role.has && (!role.last || staysAdministrator) {
			resp.Effects = append(resp.Effects, v.kept(who, role.on, role.relation))
		}
	}
	rest, err := v.keptWorkspaces(who, l)
	if err != nil {
		return nil, err
	}
	resp.Effects = append(resp.Effects, rest...)
	locks, err := collect(v.resources(subject(user(r.Id), ""), "diagram", "checked_out_by"))
	if err != nil {
		return nil, err
	}
	if len(locks) > 0 {
		resp.Effects = append(resp.Effects, &portalv1.Effect{Kind: "role_lost", Resource: user(r.Id).String(),
			Sentence: humanize.Irregular(len(locks), "check-out is", "check-outs are") + " released"})
	}
	resp.Effects = slices.Insert(resp.Effects, 0, &portalv1.Effect{Kind: "session_ended", Resource: user(r.Id).String(),
		Sentence: who + " is signed out everywhere and loses all access"})
	resp.Successions, err = v.successions(l.successions())
	return resp, err
}

// kept describes a role that is kept but has no effect.
func (v *view) kept(who string, on engine.Object, relation string) *portalv1.Effect {
	return &portalv1.Effect{Kind: "role_kept", Resource: on.String(),
		Sentence: fmt.Sprintf("%s stays %s of %s, without access until reactivated", who, relation, v.called(on))}
}

// keptWorkspaces describes the user's roles on workspaces that do not need a successor.
func (v *view) keptWorkspaces(who string, l *legacy) ([]*portalv1.Effect, error) {
	alone := map[engine.Object]bool{}
	for _, on := range l.workspaces {
		alone[on] = true
	}
	var effects []*portalv1.Effect
	for _, kind := range []string{"model", "project"} {
		for _, role := range workspaceRoles[kind] {
			for w, err := range v.resources(subject(user(l.user), ""), kind, role) {
				if err != nil {
					return nil, err
				}
				if on := (engine.Object{Type: kind, ID: w}); !alone[on] {
					effects = append(effects, v.kept(who, on, role))
				}
			}
		}
	}
	return shortened(effects, who+" keeps roles on %d more workspaces"), nil
}

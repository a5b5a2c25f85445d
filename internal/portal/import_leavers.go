package portal

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// deactivateLeavers retries the failed rows that deactivate a user, without their other
// columns: a wrong title or manager must not keep a leaver signed in. The rows still count as
// failed.
func (im *importing) deactivateLeavers(ctx context.Context, v *view, rows []*importRow) error {
	for _, row := range rows {
		if !im.request.Update || !slices.Contains(importColumns, row.result.Column) || !row.leaves() || !row.changesStatus(v) {
			continue
		}
		bare := &importRow{userRow: userRow{active: row.active}, user: row.user, result: &portalv1.ImportRow{Line: row.result.Line}}
		var err error
		if im.request.DryRun {
			p := v.importPlan(&action{})
			_, err = im.planRow(ctx, p, bare)
			im.resp.Effects = append(im.resp.Effects, p.effects...)
			if errtype.Is[*Error](err) {
				bare.fail(err)
				err = nil
			}
		} else {
			err = im.writeAlone(step(ctx, "deactivation"), []*importRow{bare})
		}
		switch {
		case err != nil:
			return err
		case bare.result.Result == portalv1.ImportRow_RESULT_CHANGED:
			row.result.UserId = bare.result.UserId
			row.result.Changes = bare.result.Changes
			row.result.Error += "; only the deactivation applies"
		case bare.result.Result == portalv1.ImportRow_RESULT_ERROR:
			row.result.NeedsSuccessor = bare.result.NeedsSuccessor
			row.result.Error += "; the user also stays active: " + bare.result.Error
		}
	}
	return nil
}

// chooseSuccessors leaves out the successors who leave too: what they got would have no
// owner a moment later.
func (im *importing) chooseSuccessors() {
	leavers := map[string]bool{}
	for _, row := range im.rows {
		if row.leaves() && row.user != "" {
			leavers[row.user] = true
		}
	}
	im.successors = slices.DeleteFunc(slices.Clone(im.request.Successors), func(id string) bool { return leavers[id] })
	if len(im.successors) < len(im.request.Successors) {
		im.resp.Warnings = append(im.resp.Warnings, "the file says that a successor has left too, so nothing passes to them; name another successor")
	}
}

// planDeactivateUser plans to deactivate the user of a row, with the first successor who can take
// over.
func (im *importing) planDeactivateUser(ctx context.Context, v *view, row *importRow) (*action, error) {
	successors := im.successors
	if len(successors) == 0 {
		successors = []string{""}
	}
	var statusChange *action
	var err error
	for _, successor := range successors {
		statusChange = &action{}
		row.leave = &portalv1.DeactivateUserRequest{Id: row.user, Successor: successor, WithoutOwner: im.request.WithoutOwner}
		err = v.planDeactivateUser(ctx, statusChange, row.leave)
		if !errtype.Is[*Error](err) {
			break
		}
	}
	if im.request.DryRun && errors.Is(err, errManyWorkspaces) {
		return statusChange, nil
	}
	return statusChange, err
}

// handOvers describes what becomes of the roles and workspaces that only a leaver holds.
func (v *view) handOvers(ctx context.Context, r *portalv1.DeactivateUserRequest) ([]*portalv1.Effect, error) {
	roles, err := v.keptRoles(nil, r.Id)
	if err != nil {
		return nil, err
	}
	all, err := v.legacy(ctx, roles, &portalv1.DeactivateUserRequest{Id: r.Id})
	if err != nil || len(all.roles)+len(all.workspaces) == 0 {
		return nil, err
	}
	var effects []*portalv1.Effect
	inherited := &legacy{}
	if r.Successor != "" {
		if inherited, err = v.legacy(ctx, roles, r); err != nil {
			return nil, err
		}
		effects = inherited.effects(v)
	}
	handed := map[engine.Object]bool{}
	for _, on := range inherited.workspaces {
		handed[on] = true
	}
	if orphans := slices.DeleteFunc(all.workspaces, func(on engine.Object) bool { return handed[on] }); len(orphans) > 0 {
		effects = append(effects, &portalv1.Effect{Kind: "last_owner", Resource: user(r.Id).String(),
			Sentence: v.person(r.Id) + " leaves " + v.names(orphans) + " without an active owner"})
	}
	return effects, nil
}

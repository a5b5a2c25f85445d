package portal

import (
	"context"
	"slices"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// reportEffects puts what users lose, and what happens to their roles, before the other effects.
func (im *importing) reportEffects(ctx context.Context, v *view) error {
	losses, err := im.losses(ctx, v)
	if err != nil {
		if im.request.DryRun {
			return err
		}
		// The rows are written, and their invitation links are returned only once.
		im.resp.Warnings = append(im.resp.Warnings, "the lost access could not be listed: "+err.Error())
	}
	im.resp.Effects = slices.Concat(losses, im.departed.roleEffects(v), im.departed.retentionEffects(), im.resp.Effects)
	return nil
}

// losses takes all transactions of the import as one change, so that like cases share a line across
// batches. v is the state when the call began, which for a repetition is after the change.
func (im *importing) losses(ctx context.Context, v *view) ([]*portalv1.Effect, error) {
	var users []string
	for _, row := range im.rows {
		if row.user != "" && len(row.result.Changes) > 0 {
			users = append(users, row.user)
		}
	}
	if len(users) == 0 {
		return nil, nil
	}
	if im.request.DryRun {
		return v.losses(ctx, im.planned, users)
	}
	if len(im.commits) == 0 {
		return nil, nil
	}
	ctx, cancel := reportContext(ctx)
	defer cancel()
	slices.Sort(im.commits)
	before, change, err := v.committedChange(ctx, im.commits...)
	if err != nil {
		return nil, err
	}
	defer before.close()
	return before.losses(ctx, change, users)
}

// noteCommit adds a transaction to those whose losses are reported.
func (im *importing) noteCommit(done outcome) {
	if done.revision != 0 {
		im.commits = append(im.commits, done.revision)
	}
}

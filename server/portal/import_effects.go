package portal

import (
	"context"
	"slices"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	"github.com/pemba-authz/pemba/server/replica"
)

// reportEffects puts what users lose, and what happens to their roles, before the other effects.
func (im *importing) reportEffects(ctx context.Context, before *view) error {
	losses, err := im.losses(ctx, before)
	if err != nil {
		if im.request.DryRun {
			return err
		}
		// The rows are written, and their invitation links are returned only once.
		im.resp.Warnings = append(im.resp.Warnings, "the lost access could not be listed: "+err.Error())
	}
	im.resp.Effects = slices.Concat(losses, im.departed.roleEffects(before), im.departed.retentionEffects(), im.resp.Effects)
	return nil
}

// losses compares the state before the first transaction with that after the last, so that like
// cases share a line across batches.
func (im *importing) losses(ctx context.Context, before *view) ([]*portalv1.Effect, error) {
	var users []string
	for _, row := range im.rows {
		if row.user != "" && len(row.result.Changes) > 0 {
			users = append(users, row.user)
		}
	}
	if len(users) == 0 {
		return nil, nil
	}
	had := before.rolesAfter(&action{})
	if im.request.DryRun {
		return compareRoles(ctx, had, before.rolesAfter(im.planned), users)
	}
	written, err := im.people.readAt(ctx, replica.Consistency{Mode: replica.AtLeastAsFresh, Token: im.resp.WrittenAt.GetToken()})
	if err != nil {
		return nil, err
	}
	defer written.close()
	return compareRoles(ctx, had, written.rolesAfter(&action{}), users)
}

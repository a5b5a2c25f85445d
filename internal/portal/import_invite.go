package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// invite sends links to the active users of rows that are done, or in a dry run marks who
// would get one. v is the state before the import.
func (im *importing) invite(ctx context.Context, v *view, rows []*importRow) error {
	// A repeated import does not create these users again, so they are invited even if the
	// caller has gone.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), inviteTimeout)
	defer cancel()
	for _, row := range rows {
		wanted, err := im.invites(v, row)
		if err != nil {
			return err
		}
		if !wanted {
			continue
		}
		if !im.request.DryRun {
			if err := im.sendInvitation(ctx, row); err != nil {
				im.people.log.Warn("an imported user was not invited; resend the invitation", "user", row.result.UserId, "error", err)
				im.uninvited++
				continue
			}
		}
		row.result.Invited = true
	}
	return nil
}

// invites reports whether the user of a row gets an invitation.
func (im *importing) invites(v *view, row *importRow) (bool, error) {
	switch {
	case row.leaves(), row.result.Result == portalv1.ImportRow_RESULT_ERROR, !row.done && !im.request.DryRun:
		return false, nil
	case row.result.Result == portalv1.ImportRow_RESULT_CREATED:
		return im.request.Invite, nil
	case slices.Contains(row.comeback.NotRestored, lostPassword):
		return im.request.Invite || im.request.Reinvite, nil
	case !im.request.Reinvite:
		return false, nil
	}
	id := row.result.UserId
	if active, err := v.active(id); err != nil || (!active && row.active == nil) {
		return false, err
	}
	if seen, err := v.document(seenKey(v.caller.Company, id), &seenDoc{}); err != nil || seen != 0 {
		return false, err
	}
	_, password, err := v.password(v.caller.Company, id)
	return password == 0, err
}

// sendInvitation sends the link of a row's user, or without a mail server puts it into the
// row's result.
func (im *importing) sendInvitation(ctx context.Context, row *importRow) error {
	result := row.result
	if result.Result == portalv1.ImportRow_RESULT_CREATED {
		var err error
		result.Link, err = im.people.sendLink(ctx, CallerOf(ctx).Company, result.UserId, "", firstOr(row.repeated))
		return err
	}
	written, err := im.people.ResendInvitation(step(ctx, "invitation of "+result.UserId), &portalv1.ResendInvitationRequest{Id: result.UserId})
	if errors.Is(err, errInvitationShown) {
		return nil // the user is invited, and a warning says that the link is missing
	}
	result.Link = written.GetLink()
	return err
}

// invitationWarnings says which invitations do not reach their users.
func (im *importing) invitationWarnings() []string {
	var warnings []string
	if im.uninvited > 0 {
		warnings = append(warnings, fmt.Sprintf("%s could not be invited; import the file again, and choose to resend pending invitations", humanize.Count(im.uninvited, "user")))
	}
	if im.people.config.Mailer != nil {
		return warnings
	}
	if slices.ContainsFunc(im.rows, func(row *importRow) bool { return row.result.Invited }) {
		warnings = append(warnings, "no mail server is configured, so invitations are not emailed; the import shows each link once, for you to pass on")
	}
	if slices.ContainsFunc(im.rows, func(row *importRow) bool { return row.result.Invited && row.repeated && row.result.Link == "" }) {
		warnings = append(warnings, "links are not stored, so this retry lacks those of the first attempt; import the file again, and choose to resend pending invitations")
	}
	return warnings
}

package portal

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// findReturns notes the subscriptions into which each row brings a moved user back.
func (im *importing) findReturns(ctx context.Context, v *view) error {
	moved, err := v.movedUsers(ctx)
	if err != nil {
		return err
	}
	for _, row := range im.rows {
		if !moved[row.user] {
			continue
		}
		subs, err := im.enters(ctx, v, row)
		if err != nil {
			return err
		}
		for _, sub := range subs {
			r, err := v.retentionOf(leaver{sub, subject(user(row.user), "")})
			if err != nil {
				return err
			}
			if v.unexpired(r.retentionDoc) {
				row.returns = append(row.returns, sub)
			}
		}
	}
	return nil
}

// awaited returns, by subscription, the users whom the remaining rows bring back. Their
// licenses are not free for new users in earlier rows.
func (im *importing) awaited() map[string][]string {
	users := map[string][]string{}
	for _, row := range im.rows {
		if row.done {
			continue
		}
		for _, sub := range row.returns {
			users[sub] = append(users[sub], row.user)
		}
	}
	return users
}

// withdrawTitles ends the previous job title of users whose row was refused for lack of a license,
// or for their given name, as SCIM does: neither may preserve the access of the previous job. The
// rows still count as failed.
//
// If another column needs the license, the new title is set, because it may grant the same access.
// A row that may name another person grants nothing.
func (im *importing) withdrawTitles(ctx context.Context, v *view) error {
	var failed, bare []*importRow
	for _, row := range im.rows {
		if (!row.unlicensed && !row.otherName) || row.user == "" || !slices.Contains(row.has, "job_title") {
			continue
		}
		leaves, err := v.leavesGroups(row.user, row.doc.JobTitle)
		if err != nil {
			return err
		}
		if leaves {
			failed = append(failed, row)
			bare = append(bare, row.onlyTitle(!row.otherName))
		}
	}
	if err := im.applyBare(ctx, v, "job title", bare); err != nil {
		return err
	}
	var again []*importRow
	for i, row := range bare {
		if row.unlicensed {
			bare[i] = row.onlyTitle(false)
			again = append(again, bare[i])
		}
	}
	if im.request.DryRun && len(again) > 0 { // which judges all rows together
		again = bare
	}
	if err := im.applyBare(ctx, v, "no job title", again); err != nil {
		return err
	}
	for i, row := range failed {
		switch result := bare[i].result; result.Result {
		case portalv1.ImportRow_RESULT_CHANGED:
			row.result.UserId = result.UserId
			row.result.Changes = result.Changes
			if bare[i].doc.JobTitle == "" {
				row.result.Error += "; only the previous job title is removed, because it grants access"
			} else {
				row.result.Error += "; only the job title is changed, because the previous one grants access"
			}
		case portalv1.ImportRow_RESULT_ERROR:
			row.result.Error += "; the user also keeps the previous job title: " + result.Error
		}
	}
	return nil
}

// onlyTitle returns a row that sets only the job title: to that of this row, or to none.
func (row *importRow) onlyTitle(keep bool) *importRow {
	bare := &importRow{user: row.user, has: []string{"job_title"}, result: &portalv1.ImportRow{Line: row.result.Line}}
	if keep {
		bare.doc.JobTitle = row.doc.JobTitle
	}
	return bare
}

// applyBare writes additional rows after those of the file, or adds them to a dry run.
func (im *importing) applyBare(ctx context.Context, v *view, name string, rows []*importRow) error {
	if len(rows) == 0 {
		return nil
	}
	if im.request.DryRun {
		clear(v.plannedStatus)
		first, rest := im.statusChangesFirst(v)
		return im.judgeEach(ctx, v, slices.Concat(first, rest, rows))
	}
	for batch := range slices.Chunk(rows, im.batch) {
		if err := im.writeBatch(step(ctx, name), batch, batch); err != nil {
			return err
		}
	}
	return nil
}

// leavesGroups reports whether a user's job title is in a group that another title is not in.
func (v *view) leavesGroups(userID, newTitle string) (bool, error) {
	held, err := collect(v.resources(subject(user(userID), ""), "job_title", "holder"))
	if err != nil || len(held) == 0 {
		return false, err
	}
	groups, err := collect(v.resources(subject(jobTitle(held[0]), "holder"), "group", "direct_member"))
	if err != nil {
		return false, err
	}
	var claim groupNameDoc
	if _, err := v.document(groupNameKey(v.caller.Company, newTitle), &claim); err != nil {
		return false, err
	}
	stays := map[engine.Object]bool{}
	if claim.Title != "" {
		all, err := v.belongingsOf(subject(jobTitle(claim.Title), "holder"))
		if err != nil {
			return false, err
		}
		for _, b := range all {
			stays[b.as.Object] = true
		}
	}
	return slices.ContainsFunc(groups, func(id string) bool { return !stays[group(id)] }), nil
}

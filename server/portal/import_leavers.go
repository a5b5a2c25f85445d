package portal

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/errtype"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// deactivateLeavers retries the failed rows that deactivate a user, without their other
// columns: a wrong title or manager must not keep a leaver signed in. The rows still count as
// failed.
func (im *importing) deactivateLeavers(ctx context.Context, v *view) error {
	for _, row := range im.rows {
		if !im.request.Update || !slices.Contains(UserColumns, row.result.Column) || row.active == nil || *row.active || !row.turns(v) {
			continue
		}
		bare := &importRow{doc: userDoc{Email: row.doc.Email}, active: row.active, result: &portalv1.ImportRow{Line: row.result.Line}}
		var err error
		if im.request.DryRun {
			_, err = im.planRow(ctx, v, v.titles(&action{}), bare)
		} else {
			err = im.writeAlone(step(ctx, "deactivation"), []*importRow{bare})
		}
		switch {
		case err == nil && bare.result.Result == portalv1.ImportRow_RESULT_CHANGED:
			row.result.UserId, row.result.Changes = bare.result.UserId, bare.result.Changes
			row.result.Error += "; only the deactivation applies"
		case err != nil && !errtype.Is[*Refusal](err):
			return err
		}
	}
	return nil
}

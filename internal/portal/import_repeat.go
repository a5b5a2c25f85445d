package portal

import (
	"context"
	"fmt"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// batchName names the step of a call that writes some rows.
func batchName(rows []*importRow) string {
	return fmt.Sprintf("%d rows from line %d", len(rows), rows[0].result.Line)
}

// importAnswer is the remembered answer for a row that was written.
type importAnswer struct {
	Row     int                       `json:"row"` // index among the rows of the transaction
	Result  portalv1.ImportRow_Result `json:"result"`
	User    string                    `json:"user,omitempty"`
	Changes []string                  `json:"changes,omitempty"`

	Comeback comeback `json:"comeback,omitzero"`
}

// answersOf returns the answers for the rows that a transaction writes.
func answersOf(rows []*importRow, single bool) []importAnswer {
	var out []importAnswer
	for i, row := range rows {
		if r := row.result; !row.done && (single || !row.alone) {
			out = append(out, importAnswer{i, r.Result, r.UserId, r.Changes, row.comeback})
		}
	}
	return out
}

// again restores the results of rows that an earlier call of the same name wrote. The
// rows that it skipped are written separately, as they were then.
func (im *importing) again(rows []*importRow, answer []importAnswer) {
	for _, row := range rows {
		row.alone = !row.done
	}
	for _, done := range answer {
		row := rows[done.Row]
		row.done = true
		row.alone = false
		row.repeated = true
		row.reset()
		row.result.Result = done.Result
		row.result.UserId = done.User
		row.result.Changes = done.Changes
		row.comeback = done.Comeback
	}
}

// repeatStatusChanges restores the rows that an earlier call of the same name wrote separately to activate or
// deactivate a user. They change nothing now, so their transactions would not be found again.
func (im *importing) repeatStatusChanges(ctx context.Context, v *view) error {
	if v.caller.repeatKey() == "" {
		return nil
	}
	for _, row := range im.rows {
		if row.done || row.active == nil {
			continue
		}
		rows := []*importRow{row}
		_, written, err := v.snap.Document(CallerOf(step(ctx, batchName(rows))).repeatKey())
		if err == nil && written {
			err = im.writeAlone(ctx, rows)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

package portal

import portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"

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

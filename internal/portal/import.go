package portal

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// importBatch is how many rows one transaction writes. Each row still has its own result
// and audit record.
const importBatch = 50

// largestImportBatch is that number for large files, because each transaction counts all
// users of the subscriptions that it affects. The remembered answer of a batch must fit into
// one document.
const largestImportBatch = 150

// inviteTimeout limits how long the invitations of one batch may take.
const inviteTimeout = 2 * time.Minute

// ImportUsers creates and changes users from the rows of a CSV file. A row that fails
// says why, and does not stop the others. If the call ends early, the rows written so far
// remain, and the same file can be imported again with update.
func (s *peopleService) ImportUsers(ctx context.Context, r *portalv1.ImportUsersRequest) (*portalv1.ImportUsersResponse, error) {
	field := "csv"
	file := []byte(r.Csv)
	if len(r.File) > 0 {
		field = "file"
		file = r.File
		if r.Csv != "" {
			return nil, invalid(field, "set either file or csv, not both")
		}
	}
	if r.Reinvite && !r.Update {
		return nil, invalid("reinvite", "it concerns existing users, whose rows are errors without update; set update too")
	}
	read, err := readUsers(field, file, r.Columns, r.GuessedColumns)
	if err != nil {
		return nil, err
	}
	im := &importing{people: s, request: r, resp: &portalv1.ImportUsersResponse{Warnings: read.warnings}, excesses: map[string]string{}}
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	for _, permission := range im.needs() {
		if err := v.reads(ctx, "user.import", permissionOn{v.company(), permission}); err != nil {
			return nil, err
		}
	}
	im.resp.WrittenAt = v.token()
	im.batch = min(max(importBatch, len(read.rows)/importBatch), largestImportBatch)
	if err := im.prepare(v, read); err != nil {
		return nil, err
	}
	im.chooseSuccessors()
	if err := im.choose(r.Lines); err != nil {
		return nil, err
	}
	if err := im.findReturns(ctx, v); err != nil {
		return nil, err
	}
	if r.DryRun {
		err = im.preview(ctx, v)
	} else {
		err = im.write(ctx, v)
	}
	if err != nil {
		return nil, err
	}
	if err := im.reportEffects(ctx, v); err != nil {
		return nil, err
	}
	return im.report(), nil
}

// preview finds the results of a dry run.
func (im *importing) preview(ctx context.Context, v *view) error {
	if err := im.judge(ctx, v); err != nil {
		return err
	}
	if err := im.withdrawTitles(ctx, v); err != nil {
		return err
	}
	if err := im.deactivateLeavers(ctx, v, im.rows); err != nil {
		return err
	}
	for _, row := range im.rows {
		if row.result.Result == portalv1.ImportRow_RESULT_CREATED {
			row.result.UserId = "" // nobody has that id
		}
	}
	return im.invite(ctx, v, im.rows)
}

// importing is a running import.
type importing struct {
	people     *peopleService
	request    *portalv1.ImportUsersRequest
	rows       []*importRow
	successors []string // those of the request whom the file does not deactivate
	batch      int      // rows per transaction
	uninvited  int      // users whose invitation failed
	resp       *portalv1.ImportUsersResponse

	excesses map[string]string // warnings, by subscription
	departed departures        // of the rows written so far, or planned by a dry run
	planned  *action           // all rows of a dry run
	commits  []store.Revision  // of the transactions so far, including those of an earlier call of the same name
}

// importRow is a row with its result.
type importRow struct {
	userRow
	result *portalv1.ImportRow
	id     string   // for the user, if the row creates one
	doc    userDoc  // as the row describes the user
	has    []string // columns that the file has

	givenID    string   // in the id column
	identities []string // the keys of the users and addresses that the row refers to
	user       string   // the existing user that the row describes; "": none
	previous   string   // the user's address, if the row changes it

	leave *portalv1.DeactivateUserRequest // set by a plan that deactivates the user

	comeback   comeback // set by a plan that reactivates the user
	returns    []string // subscriptions into which the row brings a moved user back
	unlicensed bool     // the row has failed for lack of a license
	otherName  bool     // the row has failed because it renames a user who has just returned

	alone    bool // the row needs its own transaction
	done     bool // the row has its final result
	withheld bool // the user stays deactivated, although a guessed column says active
	repeated bool // an earlier call of the same name wrote it
}

// leaves reports whether the row says that its user has left.
func (row *importRow) leaves() bool { return row.active != nil && !*row.active }

// staysOut reports whether the row's groups and services are ignored because of its status.
func (row *importRow) staysOut() bool { return row.leaves() || row.withheld }

// needs returns the permissions that the import requires.
func (im *importing) needs() []string {
	if im.request.Update {
		return []string{"create_user", "edit_user"}
	}
	return []string{"create_user"}
}

// prepare validates the rows, and finds their users and their conflicts. It looks at the whole
// file before anything is written, so that the result does not depend on the order of the rows
// or on the chosen lines, and a dry run has the same one.
func (im *importing) prepare(v *view, read *userTable) error {
	for _, from := range read.rows {
		row := &importRow{userRow: from, id: newID(), result: &portalv1.ImportRow{Line: uint32(from.line), Email: from.cells["email"]}}
		im.rows = append(im.rows, row)
		if err := row.take(); err != nil {
			row.fail(err)
		}
		if err := im.match(v, row); err != nil {
			return err
		}
	}
	im.failConflicts()
	if err := im.failDoubtfulGrants(v); err != nil {
		return err
	}
	if err := im.noteWithheld(v, read.statuses); err != nil {
		return err
	}
	return im.failNameConflicts(v)
}

// choose keeps only the rows that begin in the given lines of the file; none given: all.
func (im *importing) choose(lines []uint32) error {
	if len(lines) == 0 {
		return nil
	}
	wanted := map[uint32]bool{}
	for _, line := range lines {
		wanted[line] = true
	}
	im.rows = slices.DeleteFunc(im.rows, func(row *importRow) bool {
		chosen := wanted[row.result.Line]
		delete(wanted, row.result.Line)
		return !chosen
	})
	for line := range wanted {
		return invalid("lines", "no row begins in line %d of the file", line)
	}
	return nil
}

// take validates a row. The id and address come first, for deactivateLeavers.
func (row *importRow) take() error {
	row.givenID = row.cells["id"]
	var err error
	row.doc.Email, err = email("email", row.cells["email"])
	if err := cmp.Or(row.err, err); err != nil {
		return err
	}
	if row.cells["given_name"] == "" && row.displayName != "" {
		// Directories require only the display name. It names a new user, and changes nobody.
		delete(row.cells, "given_name")
		if row.cells["surname"] == "" {
			delete(row.cells, "surname")
		}
	}
	if row.doc.GivenName, err = line("given_name", row.cells["given_name"], 0, 100); err != nil {
		return err
	}
	if row.doc.Surname, err = line("surname", row.cells["surname"], 0, 100); err != nil {
		return err
	}
	for _, name := range UserColumns {
		if _, ok := row.cells[name]; ok {
			row.has = append(row.has, name)
		}
	}
	return row.doc.details(row.cells["job_title"], row.cells["manager_email"])
}

// reset discards the result of an earlier plan.
func (row *importRow) reset() {
	row.result = &portalv1.ImportRow{Line: row.result.Line, Email: row.result.Email}
	row.comeback = comeback{}
}

// fail ends a row with an error.
func (row *importRow) fail(err error) {
	row.done = true
	row.reset()
	row.result.Result = portalv1.ImportRow_RESULT_ERROR
	row.result.Error = err.Error()
	row.unlicensed = fullSubscription(err) != ""
	if r, ok := errors.AsType[*Error](err); ok {
		row.result.Column = r.Field
		row.result.NeedsSuccessor = r.Rule == "8" || r.Rule == "12" || r.Rule == "7" || r.Field == "successor"
	}
}

// report returns the response, with the number of rows for each result.
func (im *importing) report() *portalv1.ImportUsersResponse {
	im.resp.Warnings = append(im.resp.Warnings, im.comebackWarnings()...)
	im.resp.Warnings = append(im.resp.Warnings, im.invitationWarnings()...)
	im.resp.Warnings = append(im.resp.Warnings, slices.Sorted(maps.Values(im.excesses))...)
	for _, row := range im.rows {
		row.result.Deactivated = row.leaves() && slices.Contains(row.result.Changes, "active")
		row.result.ReactivationWithheld = row.withheld
		im.resp.Rows = append(im.resp.Rows, row.result)
		switch row.result.Result {
		case portalv1.ImportRow_RESULT_CREATED:
			im.resp.Created++
		case portalv1.ImportRow_RESULT_CHANGED:
			im.resp.Changed++
			if !row.leaves() && slices.Contains(row.result.Changes, "active") {
				row.result.Reactivated = true
				row.reportComeback()
				im.resp.Reactivated++
			}
			if slices.Contains(row.result.Changes, "email") {
				im.resp.AddressesChanged++
			}
		case portalv1.ImportRow_RESULT_UNCHANGED:
			im.resp.Unchanged++
		case portalv1.ImportRow_RESULT_ERROR:
			im.resp.Failed++
		}
	}
	return im.resp
}

package portal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// write writes the rows, most of them in batches. v is the state before the import.
func (im *importing) write(ctx context.Context, v *view) error {
	if err := im.repeatStatusChanges(ctx, v); err != nil {
		return err
	}
	first, rest := im.statusChangesFirst(v)
	if err := im.writeAlone(ctx, first); err != nil {
		return err
	}
	if err := im.deactivateLeavers(ctx, v, first); err != nil {
		return err
	}
	for at := 0; at < len(im.rows); at += im.batch {
		batch := im.rows[at:min(at+im.batch, len(im.rows))]
		err := im.writeBatch(ctx, batch, im.rows[at:])
		if err := cmp.Or(err, im.invite(ctx, v, batch)); err != nil {
			return err
		}
	}
	if err := im.withdrawTitles(ctx, v); err != nil {
		return err
	}
	return im.deactivateLeavers(ctx, v, rest)
}

// statusChangesFirst splits off the rows that activate or deactivate users. They are written first,
// so that leavers lose access even if the import is interrupted, and free their licenses for
// the other rows. The caller's own row keeps its place, because nothing is allowed after it.
// First activations need licenses, so they follow the leavers.
func (im *importing) statusChangesFirst(v *view) (first, rest []*importRow) {
	var starters []*importRow
	for _, row := range im.rows {
		switch {
		case row.user == v.caller.User || !row.changesStatus(v):
			rest = append(rest, row)
		case row.activatesFirst(v):
			starters = append(starters, row)
		default:
			first = append(first, row)
		}
	}
	return append(first, starters...), rest
}

// activatesFirst reports whether a row activates an existing user for the first time.
func (row *importRow) activatesFirst(v *view) bool {
	if row.leaves() || !row.changesStatus(v) {
		return false
	}
	first, err := v.neverActive(row.user)
	return err == nil && first
}

// writeBatch writes the rows of a batch. remaining are these and all later rows.
func (im *importing) writeBatch(ctx context.Context, batch, remaining []*importRow) error {
	if !slices.ContainsFunc(batch, func(row *importRow) bool { return !row.done }) {
		return nil
	}
	err := im.commit(ctx, batch)
	refusal, refused := errors.AsType[*Error](err)
	switch {
	case refused && refusal.Code == NotAllowed: // then all other rows would be refused, too
		for _, row := range remaining {
			if !row.done {
				row.fail(refusal)
			}
		}
	case refused, errors.Is(err, errManyWorkspaces): // write each row separately to find the cause
	case err != nil:
		return err
	}
	return im.writeAlone(ctx, batch)
}

// writeAlone writes the remaining rows of a batch, each in its own transaction.
func (im *importing) writeAlone(ctx context.Context, batch []*importRow) error {
	for _, row := range batch {
		if row.done {
			continue
		}
		err := im.commit(ctx, []*importRow{row})
		for errors.Is(err, errManyWorkspaces) {
			var handed outcome
			handed, err = im.people.answer(further(ctx), nil, func(v *view, a *action) error { return v.planHandOverBatch(ctx, a, row.leave) })
			im.noteCommit(handed)
			if err == nil {
				err = im.commit(ctx, []*importRow{row})
			}
		}
		if _, refused := errors.AsType[*Error](err); refused {
			row.fail(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// commit writes rows in one transaction. If there are several, it skips and marks those
// that need their own.
func (im *importing) commit(ctx context.Context, rows []*importRow) error {
	single := len(rows) == 1
	var answer []importAnswer
	var departed *departures
	written, err := im.people.answer(step(ctx, batchName(rows)), &answer, func(v *view, a *action) error {
		if err := im.plan(ctx, v, a, rows, single); err != nil {
			return err
		}
		answer = answersOf(rows, single)
		departed = a.departures
		return nil
	})
	if err != nil {
		return err
	}
	im.resp.WrittenAt = written.WrittenAt
	im.noteCommit(written)
	im.noteExcesses(written.Effects)
	if departed != nil {
		im.departed.leavers = append(im.departed.leavers, departed.leavers...)
	}
	if written.again {
		im.again(rows, answer)
		return nil
	}
	for _, row := range rows {
		row.done = row.done || single || !row.alone
	}
	return nil
}

// noteExcesses warns of subscriptions that exceed their licenses, with the latest count of each.
func (im *importing) noteExcesses(effects []*portalv1.Effect) {
	for _, e := range effects {
		if e.Kind == "licences_exceeded" {
			im.excesses[e.Resource] = e.Sentence
		}
	}
}

// plan plans the rows that are not done. If there are several, it leaves out rows that
// are refused, and those that must see the result of the others.
func (im *importing) plan(ctx context.Context, v *view, a *action, rows []*importRow, single bool) error {
	a.name = "user.import"
	a.on = v.company()
	a.permission = "create_user"
	a.sentence = "imported users"
	a.successors = im.successors
	a.imported = true
	a.awaited = im.awaited()
	if im.request.Update {
		a.also = append(a.also, permissionOn{v.company(), "edit_user"})
	}
	p := v.importPlan(a)
	for _, row := range rows {
		if row.done {
			continue
		}
		row.alone = !single && row.changesStatus(v)
		if row.alone {
			continue
		}
		part, err := im.planRow(ctx, p, row)
		if _, refused := errors.AsType[*Error](err); refused && !single {
			row.alone = true
			continue
		}
		if err != nil {
			a.name = part.name
			a.target = part.target
			a.called = part.called
			a.sentence = part.sentence
			return err
		}
		if !part.unchanged {
			a.parts = append(a.parts, part)
			a.merge(part)
		}
	}
	a.unchanged = len(a.parts) == 0
	if a.unchanged {
		return nil
	}
	return v.settle(ctx, a, p.titles)
}

// changesStatus reports whether a row activates or deactivates an existing user. Whether this is
// allowed depends on the rows before it.
func (row *importRow) changesStatus(v *view) bool {
	if row.active == nil || row.user == "" {
		return false
	}
	active, err := v.active(row.user)
	return err == nil && active != *row.active
}

// planRow plans one row.
func (im *importing) planRow(ctx context.Context, p *importPlan, row *importRow) (*action, error) {
	part := &action{on: p.company(), permission: "create_user", called: row.doc.name()}
	row.reset()
	if row.user == "" { // the user may have been created since the import began
		var err error
		if row.user, err = p.userAt(row.doc.Email); err != nil {
			return part, err
		}
	}
	if row.user != "" && !im.request.Update {
		return part, &Error{Code: Taken, Field: "email", Rule: "5", Msg: fmt.Sprintf("email: %s is already a user; import with update to change users", cmp.Or(row.previous, row.doc.Email))}
	}
	// Whatever can refuse the row comes before p counts its job title.
	if row.user == "" || row.previous != "" {
		if err := p.claimEmail(&action{}, p.caller.Company, "", row.doc.Email); err != nil {
			return part, err
		}
	}
	m, err := p.memberships(ctx, row, cmp.Or(row.user, row.id))
	if err != nil {
		return part, err
	}
	if row.user == "" {
		err = row.create(p, part)
	} else {
		err = im.change(ctx, p, part, row)
	}
	if err != nil {
		return part, err
	}
	p.join(row, part, m)
	return part, nil
}

// create plans the new user of a row.
func (row *importRow) create(p *importPlan, part *action) error {
	d := row.doc
	if d.GivenName == "" {
		if err := d.nameAfter(row.displayName); err != nil {
			return err
		}
	}
	part.name = "user.create"
	part.target = user(row.id)
	part.called = d.name()
	part.sentence = fmt.Sprintf("created the user %s (%s) by an import", d.name(), d.Email)
	if err := p.planCreateUser(part, p.titles, row.id, &d, row.leaves()); err != nil {
		return err
	}
	after := d.fields()
	if row.leaves() {
		after["active"] = false
	}
	part.after = after
	row.result.Result = portalv1.ImportRow_RESULT_CREATED
	row.result.UserId = row.id
	for _, name := range UserColumns {
		if after[name] != nil {
			row.result.Changes = append(row.result.Changes, name)
		}
	}
	return nil
}

// nameAfter sets the given name, and a missing surname, from a display name.
func (d *userDoc) nameAfter(displayName string) error {
	given, err := line("given_name", displayName, 0, 100)
	if err := cmp.Or(err, checkLetters("given_name", given)); err != nil {
		return err
	}
	if given == "" {
		return invalid("given_name", "a value is required")
	}
	surname, rest, inverted := strings.Cut(given, ", ")
	space := strings.LastIndexByte(given, ' ')
	switch {
	case inverted:
		given = rest
	case d.Surname != "":
		given = strings.TrimSuffix(given, " "+d.Surname)
	case space > 0:
		surname = given[space+1:]
		given = given[:space]
	default:
		surname = ""
	}
	d.GivenName = given
	d.Surname = cmp.Or(d.Surname, surname)
	return nil
}

// change plans the changes of a row to an existing user.
func (im *importing) change(ctx context.Context, p *importPlan, part *action, row *importRow) error {
	id := row.user
	part.name = "user.edit"
	part.permission = "edit_user"
	part.target = user(id)
	var stored userDoc
	version, readErr := p.document(userKey(p.caller.Company, id), &stored)
	if readErr != nil {
		return readErr
	}
	part.called = stored.name()
	row.result.UserId = id
	if version == 0 || stored.Removed { // deleted since the import began
		return notFound("user", id)
	}
	if row.doc.GivenName == "" && slices.Contains(row.has, "given_name") {
		return invalid("given_name", "a value is required")
	}
	if err := row.guardIdentity(p.view, part); err != nil {
		return err
	}
	statusChange, effects, err := im.statusChange(ctx, p.view, row)
	if err != nil {
		part.name = statusChange.name
		part.permission = statusChange.permission
		part.sentence = statusChange.sentence
		return err
	}
	changes, err := p.planEditUser(ctx, part, p.titles, id, row.columns(), 0)
	if err != nil {
		return err
	}
	if im.request.DryRun {
		row.result.Edits = edits(changes, part)
	}
	part.merge(statusChange)
	p.effects = append(p.effects, effects...)
	if statusChange.name != "" {
		if len(changes) == 0 {
			part.name = statusChange.name
			part.permission = statusChange.permission
		}
		changes = append(changes, "active")
		part.also = append(part.also, permissionOn{statusChange.on, statusChange.permission})
		part.before = withActive(part.before, !*row.active)
		part.after = withActive(part.after, *row.active)
		p.noteActive(id, *row.active)
	}
	row.result.Changes = changes
	row.result.PreviousEmail = row.previous
	row.result.Result = portalv1.ImportRow_RESULT_CHANGED
	part.unchanged = len(changes) == 0
	if part.unchanged {
		row.result.Result = portalv1.ImportRow_RESULT_UNCHANGED
	}
	part.sentence = fmt.Sprintf("changed %s of %s by an import", enumerate(words(changes), "and"), part.called)
	if len(row.comeback.NotRestored) > 0 {
		part.sentence += row.comeback.clause()
		part.after = withField(part.after, "not_restored", row.comeback.NotRestored)
	}
	return nil
}

// edits returns the old and new values of the columns that planEditUser has changed.
func edits(columns []string, part *action) []*portalv1.ImportRow_Edit {
	before, _ := part.before.(map[string]any)
	after, _ := part.after.(map[string]any)
	var all []*portalv1.ImportRow_Edit
	for _, column := range columns {
		all = append(all, &portalv1.ImportRow_Edit{Column: column, Before: fmt.Sprint(before[column]), After: fmt.Sprint(after[column])})
	}
	return all
}

// statusChange plans to activate or deactivate the user of a row. The action is empty if the row
// does neither. The effects are for a dry run.
func (im *importing) statusChange(ctx context.Context, v *view, row *importRow) (*action, []*portalv1.Effect, error) {
	statusChange := &action{}
	if !row.changesStatus(v) {
		return statusChange, nil, nil
	}
	if *row.active {
		var err error
		row.comeback, err = v.planReactivate(ctx, statusChange, row.user, row.columns())
		return statusChange, nil, err
	}
	statusChange, err := im.planDeactivateUser(ctx, v, row)
	if err != nil || !im.request.DryRun {
		return statusChange, nil, err
	}
	effects, err := v.handOvers(ctx, row.leave)
	return statusChange, effects, err
}

// withActive adds whether a user is active to the fields of an audit record.
func withActive(fields any, active bool) map[string]any {
	return withField(fields, "active", active)
}

// withField adds a field to those of an audit record.
func withField(fields any, name string, value any) map[string]any {
	out, ok := fields.(map[string]any)
	if !ok {
		out = map[string]any{}
	}
	out[name] = value
	return out
}

// columns returns the fields of an existing user that the row has.
func (row *importRow) columns() *userChange {
	c := &userChange{}
	if row.previous != "" {
		c.email = &row.doc.Email
	}
	for _, name := range row.has {
		switch name {
		case "given_name":
			c.given = &row.doc.GivenName
		case "surname":
			c.surname = &row.doc.Surname
		case "job_title":
			c.title = &row.doc.JobTitle
		case "manager_email":
			c.manager = &row.doc.ManagerEmail
		}
	}
	return c
}

package portal

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/pemba-authz/pemba/internal/format/normalize"
)

// A file has no externalId, so the given name tells a new hire from the leaver who had their
// address (rule 5). One row cannot both reactivate and rename a user, and neither can two imports.

// notRestoredWarning has no count, so that a client can merge the warnings of several calls.
const notRestoredWarning = "after more than seven days, or an unknown time, a reactivation by an import restores neither credentials nor the administrator role; " +
	"these users need a new invitation. To restore everything, activate a user by hand before the import"

// guardIdentity refuses a row that would give the account of a deactivated user to a person of
// another name.
func (row *importRow) guardIdentity(v *view, part *action) error {
	active, err := v.active(row.user)
	if err != nil {
		return err
	}
	reactivates := !active && row.active != nil && *row.active
	if (active && row.leaves()) || (!reactivates && row.doc.GivenName == "") {
		return nil
	}
	b, err := v.absenceOf(row.user)
	if err != nil {
		return err
	}
	renames := row.doc.GivenName != "" && !sameName(row.doc.GivenName, b.user.GivenName)
	if !reactivates && !renames {
		return nil
	}
	// Nobody has used the account of a future hire, whose name may still be corrected.
	unused, err := v.neverActive(row.user)
	if err != nil {
		return err
	}
	name := b.user.name()
	switch {
	case active && b.justReturned(v.engine.Now):
		row.otherName = true
		return invalid("given_name", "%s was reactivated in the last seven days, and the row has another given name; if it is the same person, change the name by hand. Otherwise deactivate the user; %s", name, freeAddress)
	case active, unused:
	case !reactivates:
		b.keepIdentity(part)
	case renames, row.doc.GivenName == "" && !b.user.fitsDisplayName(row.displayName):
		return otherGivenName(fmt.Sprintf("the row would reactivate %s under another given name", name))
	case !b.leftAs(b.user.GivenName):
		return otherGivenName(fmt.Sprintf("the row would reactivate %s, whose given name changed after the deactivation", name))
	}
	return nil
}

func otherGivenName(problem string) error {
	return invalid("given_name", "%s; %s. If it is the same person, activate them by hand first", problem, freeAddress)
}

// fitsDisplayName reports whether a display name is empty, or can be that of the user.
func (d *userDoc) fitsDisplayName(displayName string) bool {
	split := func(text string) []string {
		return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	}
	display := split(normalize.Fold(displayName))
	given := split(normalize.Fold(d.GivenName))
	if len(display) == 0 || len(given) == 0 {
		return true
	}
	// Some scripts put no space between the names.
	return slices.Contains(display, given[0]) || slices.Contains(display, normalize.Fold(d.Surname+d.GivenName))
}

// reportComeback adds to the result of a row what its reactivation restores.
func (row *importRow) reportComeback() {
	row.result.ReactivatedName = row.comeback.Name
	row.result.NotRestored = row.comeback.NotRestored
	row.result.AdministratorRestored = row.comeback.Administrator
}

// comebackWarnings explains the rows that do not restore everything.
func (im *importing) comebackWarnings() []string {
	if slices.ContainsFunc(im.rows, func(row *importRow) bool { return len(row.comeback.NotRestored) > 0 }) {
		return []string{notRestoredWarning}
	}
	return nil
}

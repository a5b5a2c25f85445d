package portal

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
)

// failConflicts fails the rows that refer to the same user or address and differ. Invalid rows
// count too: a typing error in one row does not make the other one right.
//
// Afterwards, at most one row describes each user, and its content decides which, not its
// position: one of several equal rows, or a failed row that only deactivates a user who has
// left according to all rows.
func (im *importing) failConflicts() {
	rows := im.sharingRows()
	contents := map[*importRow]string{}
	for _, row := range rows {
		contents[row] = row.content()
	}
	slices.SortStableFunc(rows, func(a, b *importRow) int {
		// A row with its user's current address comes first, and of two spellings the one in lower case.
		return cmp.Or(cmp.Compare(a.previous, b.previous), cmp.Compare(contents[a], contents[b]), cmp.Compare(b.doc.Email, a.doc.Email))
	})
	byIdentity := map[string][]*importRow{}
	for _, row := range rows {
		for _, identity := range row.identities {
			byIdentity[identity] = append(byIdentity[identity], row)
		}
	}
	failures := map[*importRow]error{}
	detached := map[*importRow]bool{}
	for _, identity := range slices.Sorted(maps.Keys(byIdentity)) {
		sharing := byIdentity[identity]
		first := sharing[0]
		last := sharing[len(sharing)-1]
		allLeave := !slices.ContainsFunc(sharing, func(row *importRow) bool { return !row.leaves() || row.user != first.user })
		for _, row := range sharing {
			switch {
			case contents[row] != contents[first]:
				failures[row] = row.contradiction(first)
			case contents[row] != contents[last]:
				failures[row] = row.contradiction(last)
			case row != first:
				failures[row] = cmp.Or[error](failures[row], invalid("email", "duplicate of line %d", first.line))
			default:
				continue
			}
			detached[row] = detached[row] || row != first || !allLeave
		}
	}
	for row, err := range failures {
		if !row.done {
			row.fail(err)
		}
		if detached[row] {
			row.detach()
		}
	}
}

// sharingRows returns the rows that have an identity in common with another. Most files have none.
func (im *importing) sharingRows() []*importRow {
	uses := map[string]int{}
	for _, row := range im.rows {
		for _, identity := range row.identities {
			uses[identity]++
		}
	}
	return slices.DeleteFunc(slices.Clone(im.rows), func(row *importRow) bool {
		return !slices.ContainsFunc(row.identities, func(identity string) bool { return uses[identity] > 1 })
	})
}

// failDoubtfulGrants fails the rows that would reactivate a user or change an address, although
// something that is not understood may contradict them: another status, or an unreadable row. Other
// rows pass, because an unreadable row may only name their user as its manager.
func (im *importing) failDoubtfulGrants(v *view) error {
	mentions := map[string]int{} // lines, by word
	for _, row := range im.rows {
		for word := range strings.FieldsFuncSeq(strings.ToLower(row.unreadable), func(r rune) bool { return strings.ContainsRune(",;|\t\r\n \"<>:", r) }) {
			mentions[word] = row.line
		}
	}
	for _, row := range im.rows {
		line := cmp.Or(mentions[row.user], mentions[strings.ToLower(row.previous)], mentions[strings.ToLower(row.doc.Email)])
		if row.done || row.user == "" || (line == 0 && row.doubt == nil) {
			continue
		}
		active, err := v.active(row.user)
		if err != nil {
			return err
		}
		reactivates := !active && row.active != nil && *row.active
		switch {
		case line != 0 && (reactivates || row.previous != ""):
			row.fail(invalid("email", "line %d cannot be read, and names the same user; correct that line", line))
		case reactivates:
			row.fail(row.doubt)
		}
	}
	return nil
}

// content returns a text that is equal for rows that have the same effect.
func (row *importRow) content() string {
	cells := maps.Clone(row.cells)
	delete(cells, "id")
	cells["email"] = strings.ToLower(row.doc.Email)
	if cells["given_name"] == "" {
		cells["display_name"] = row.displayName
	}
	return fmt.Sprintf("%q %q %q %q %q %t %t %t %t %t", row.user, cells, row.groups, row.groupLists, row.services,
		row.active == nil, row.leaves(), row.guessedActive, row.doubt == nil, row.done)
}

// contradiction returns the error for a row that differs from another of the same identity.
func (row *importRow) contradiction(other *importRow) error {
	sameAddress := emailKey(row.doc.Email) == emailKey(other.doc.Email)
	switch {
	case !sameAddress && row.givenID != "" && strings.EqualFold(row.givenID, other.givenID):
		return invalid("id", "line %d has the same id and another address; clear the id to create a user, or delete one of the rows", other.line)
	case !sameAddress:
		return invalid("email", "line %d refers to the same user with another address; clear the id to create a user, or delete one of the rows", other.line)
	case other.leaves() && !row.leaves():
		return invalid("active", "line %d says that this user has left; delete one of the rows", other.line)
	}
	return invalid("email", "line %d has the same address and other values; correct or delete one of the rows", other.line)
}

// detach makes a failed row describe nobody, so that it does not even deactivate a user.
func (row *importRow) detach() {
	row.user = ""
	row.active = nil
}

// failNameConflicts fails the rows that introduce one name both as a group and as a job title.
// If the name is in use already, the plan refuses only the rows that contradict that use.
func (im *importing) failNameConflicts(v *view) error {
	p := v.importPlan(&action{})
	asTitle := map[string][]*importRow{}
	asGroup := map[string][]*importRow{}
	for _, row := range im.rows {
		if row.done || (row.user != "" && !im.request.Update) {
			continue
		}
		var groups []string
		if !row.staysOut() {
			var err error
			groups, err = p.groupNames(row)
			if errtype.Is[*Error](err) { // the plan reports it
				continue
			}
			if err != nil {
				return err
			}
		}
		title := strings.ToLower(row.doc.JobTitle)
		if slices.ContainsFunc(groups, func(name string) bool { return strings.EqualFold(name, title) }) {
			// A row that contradicts itself says nothing about the others.
			if err := v.failNameConflict([]*importRow{row}, []*importRow{row}); err != nil {
				return err
			}
			continue
		}
		asTitle[title] = append(asTitle[title], row)
		for _, name := range groups {
			name = strings.ToLower(name)
			asGroup[name] = append(asGroup[name], row)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(asGroup)) {
		if len(asTitle[name]) == 0 {
			continue
		}
		if err := v.failNameConflict(asTitle[name], asGroup[name]); err != nil {
			return err
		}
	}
	return nil
}

// failNameConflict fails the rows that use a name as a job title and as a group, if it is new.
func (v *view) failNameConflict(asTitle, asGroup []*importRow) error {
	const rule = "a job title and a group cannot share a name, so rename one of them"
	name := asTitle[0].doc.JobTitle
	version, err := v.document(groupNameKey(v.caller.Company, name), &groupNameDoc{})
	if err != nil || version != 0 {
		return err
	}
	for _, row := range asTitle {
		row.fail(invalid("job_title", "“%s” is a group in line %d; %s", name, asGroup[0].line, rule))
	}
	for _, row := range asGroup {
		row.fail(invalid("groups", "“%s” is a job title in line %d; %s", name, asTitle[0].line, rule))
	}
	return nil
}

package portal

import (
	"cmp"
	"slices"
	"strings"
)

// match finds the existing user that a row describes, by id and otherwise by address, and
// records the row's identities for failConflicts.
func (im *importing) match(v *view, row *importRow) error {
	byID, d, err := v.userWithID(row.givenID)
	if err != nil {
		return err
	}
	byLogin, err := v.userAt(row.login)
	if err != nil {
		return err
	}
	byAddress, err := v.userAt(row.doc.Email)
	if err != nil {
		return err
	}
	row.user = cmp.Or(byID, byLogin, byAddress)
	for _, id := range slices.Compact([]string{row.user, byAddress}) {
		if id != "" {
			row.identities = append(row.identities, userKey(v.caller.Company, id))
		}
	}
	for _, address := range []string{row.login, row.doc.Email} {
		if address != "" {
			row.identities = append(row.identities, emailKey(address))
		}
	}
	switch {
	case byID != "" && byAddress != "" && byID != byAddress: // either cell may be wrong
		row.fail(invalid("email", "%s belongs to %s, but the id to %s; correct one of them, or change that user's address first", row.doc.Email, v.person(byAddress), d.name()))
		row.detach()
	case row.done:
	case byID != "" && emailKey(d.Email) != emailKey(row.doc.Email):
		row.previous = d.Email
	case row.user == "" && row.givenID != "" && im.request.Update:
		// Without update, the file is the export of another company, whose users are copied.
		row.fail(invalid("id", "no user has the id %.40q or the address %s; correct the id, or clear it to create a user", row.givenID, row.doc.Email))
	}
	return nil
}

// userWithID returns the user of the caller's company whose id is in a cell; "": none.
func (v *view) userWithID(cell string) (string, *userDoc, error) {
	if !importedID.MatchString(cell) {
		return "", nil, nil
	}
	id := strings.ToLower(cell)
	var d userDoc
	version, err := v.document(userKey(v.caller.Company, id), &d)
	if err != nil || version == 0 || d.Removed {
		return "", nil, err
	}
	return id, &d, nil
}

// userAt returns the user of the caller's company who has an address; "": none.
func (v *view) userAt(address string) (string, error) {
	if address == "" {
		return "", nil
	}
	var who emailDoc
	if _, err := v.document(emailKey(address), &who); err != nil || who.Company != v.caller.Company {
		return "", err
	}
	return who.User, nil
}

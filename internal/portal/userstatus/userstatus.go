// Package userstatus recognizes the columns of a file of users that say who has left, and
// reads their values. The portal's import applies it.
package userstatus

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// The kinds of status column, named as the import names them.
const (
	Active   = "active"   // true means that the user is active
	Inactive = "inactive" // true means that the user has left
)

// Words are matched in the form of Key.
const (
	activeWords = `active|activated|enabled|employed|current|invited|fulltime|parttime|aktiv|aktiviert|beschaftigt|actif|activo|attivo|ativo|actief|aktywny|aktivni|aktif`

	// personWords say that a user has left, whatever their column is called.
	personWords = `inactive|notactive|deactivated?|suspended|terminated|deprovisioned|offboarded|resigned|retired|dismissed|deceased|leaver|` +
		`former|formeremployee|exemployee|nolongeremployed|leftcompany|leftthecompany|inaktiv|deaktiviert|ausgeschieden|ausgetreten|gekundigt|` +
		`inactif|desactive|suspendu|inactivo|suspendido|inattivo|inativo|inactief|uitdienst|nieaktywny|neaktivni|pasif`

	// leftWords include those that also describe other things, such as a mailbox.
	leftWords = personWords + `|disabled?|blocked|locked|archived|deleted|left|departed|separated|withdrawn|gesperrt`

	owner = `^(is|has|new|current|account|user|login|signin|employee|employment|worker|staff|hr|konto|benutzer|mitarbeiter|beschaftigungs)*`
)

var (
	activeValue = regexp.MustCompile(`^(` + activeWords + `)$`)
	personValue = regexp.MustCompile(`^(` + personWords + `)$`)
	leftValue   = regexp.MustCompile(`^(` + leftWords + `)$`)

	activeName   = regexp.MustCompile(owner + `(active|activated|enabled|employed|aktiv|aktiviert|actif|activo|attivo|ativo|actief|aktywny|aktivni|aktif|status|activestatus|statut|accountstate|userstate|accountcontrol)$`)
	inactiveName = regexp.MustCompile(owner + `(` + leftWords + `|blockcredential|blocksignin)$`)
	stateName    = regexp.MustCompile(owner + `(state|estado|stato|etat|zustand)$`)
	otherName    = regexp.MustCompile(`mfa|2sv|2fa|factor|licen[cs]e|mailbox|password|invitation|marital|subscription|device|card|project|manager|supervisor`)
)

// Key returns the form in which names and values are compared: letters and digits in lower
// case, without accents and without a remark in brackets, such as "[READ ONLY]".
func Key(text string) string {
	if at := strings.IndexAny(text, "[("); at > 0 {
		text = text[:at]
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return -1
	}, strings.ToLower(norm.NFKD.String(text)))
}

// Named returns the kind of status column that a name in the header row means; "": none.
func Named(name string) string {
	key := Key(name)
	switch {
	case activeName.MatchString(key):
		return Active
	case inactiveName.MatchString(key):
		return Inactive
	case strings.Contains(strings.ToLower(name), "[accountenabled]"):
		// Entra ID's template labels this property "Block sign in", in the user's language.
		return Inactive
	}
	return ""
}

// Documented reports whether a name is that of a status column in the files of Pemba, Entra ID
// or Google Workspace, whose meaning is defined. Every other name that Named knows is a guess.
func Documented(name string) bool {
	name = strings.ToLower(strings.Join(strings.Fields(name), " "))
	switch name {
	case Active, Inactive, "accountenabled", "status [read only]", "new status [upload only]":
		return true
	}
	return strings.Contains(name, "[accountenabled]")
}

// Guessed reports whether a column that Named does not know holds statuses, judging by its
// cells.
func Guessed(name string, cells []string) bool {
	key := Key(name)
	if otherName.MatchString(key) {
		return false
	}
	telling := personValue
	if stateName.MatchString(key) {
		telling = leftValue
	}
	var filled, statuses, active, leavers int
	for _, cell := range cells {
		if cell == "" {
			continue
		}
		filled++
		value := Key(cell)
		switch {
		case telling.MatchString(value):
			leavers++
			statuses++
		case value == "active":
			active++
			statuses++
		case activeValue.MatchString(value), leftValue.MatchString(value):
			statuses++
		}
	}
	return leavers+active > 0 && 2*statuses >= filled
}

// Read returns whether a cell says that the user is active. name is that of the cell's
// column, and truth parses words for true and false. ok is false if the value is not understood.
func Read(kind, name, cell string, truth func(string) (value, ok bool)) (active, ok bool) {
	key := Key(cell)
	switch {
	case leftValue.MatchString(key):
		return false, true
	case strings.ContainsAny(cell, "[("): // "Active (until March)" may mean either
		return false, false
	case activeValue.MatchString(key):
		// "Enabled" below "Blocked" may describe the block or the user.
		return kind == Active, kind == Active
	}
	if flags, err := strconv.ParseUint(cell, 10, 32); err == nil && Key(name) == "useraccountcontrol" {
		const accountDisabled = 2 // Active Directory's flag
		return flags&accountDisabled == 0, true
	}
	yes, ok := truth(cell)
	return ok && yes == (kind == Active), ok
}

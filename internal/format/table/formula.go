package table

import (
	"regexp"
	"strings"
)

const (
	// cellStart also matches within a cell, because a spreadsheet that separates by semicolons, as in
	// many locales, ignores the quotes of a file with commas.
	cellStart = `(^|[;\r\n])`

	// formulaStart includes the full-width signs.
	formulaStart = `["\t]*[-=+@＝＋－＠]`
)

var (
	formula   = regexp.MustCompile(`^` + formulaStart)
	unguarded = regexp.MustCompile(cellStart + `('*` + formulaStart + `)`)
	guarded   = regexp.MustCompile(cellStart + `'('*` + formulaStart + `)`)
)

// IsFormula reports whether a spreadsheet would compute a cell instead of showing it.
func IsFormula(cell string) bool { return formula.MatchString(cell) }

// Guard returns the cell for a text, with an apostrophe before anything like a formula. A text
// that already looks guarded gets another apostrophe, so that Unguard restores every text.
func Guard(text string) string {
	if isPlain(text) {
		return text
	}
	return unguarded.ReplaceAllString(text, "${1}'${2}")
}

// Unguard reverses Guard.
func Unguard(cell string) string {
	if isPlain(cell) {
		return cell
	}
	return guarded.ReplaceAllString(cell, "${1}${2}")
}

// isPlain spares most cells the search.
func isPlain(cell string) bool {
	return cell == "" || (cell[0] >= 'A' && cell[0] <= 'z' && !strings.ContainsAny(cell, ";\r\n"))
}

package portal

import (
	"encoding/csv"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pemba-authz/pemba/internal/format/table"
)

const byteOrderMark = "\ufeff"

// dateWords are the words that may occur in numbers and dates.
const dateWords = " e am pm jan january feb february mar march apr april may jun june jul july aug august sep september oct october nov november dec december "

// rewritten reports whether a spreadsheet reads a text as a number, date or truth value,
// and therefore saves it differently: 007 as 7, 1-2 as a date.
func rewritten(s string) bool {
	if strings.EqualFold(s, "true") || strings.EqualFold(s, "false") {
		return true
	}
	for _, word := range strings.FieldsFunc(strings.ToLower(s), func(r rune) bool { return !unicode.IsLetter(r) }) {
		if !strings.Contains(dateWords, " "+word+" ") {
			return false
		}
	}
	return strings.ContainsFunc(s, unicode.IsDigit)
}

// exactCell returns a text that a spreadsheet keeps as it is, once csvLine has guarded it.
// textOfCell reverses both.
func exactCell(s string) string {
	if marked(s) {
		return "'" + s
	}
	return s
}

// marked reports whether exactCell puts the spreadsheet's text mark (') before a text. A
// text that already looks marked gets another mark. A formula gets its mark from csvLine.
func marked(s string) bool {
	s = strings.TrimLeft(s, "'")
	return rewritten(s) && !table.IsFormula(s)
}

// textOfCell returns the text of a cell that an export or a person may have marked. ok is
// false if a spreadsheet would compute the cell.
func textOfCell(s string) (text string, ok bool) {
	text = table.Unguard(s)
	if marked(text) {
		text = strings.TrimPrefix(text, "'")
	}
	return text, !table.IsFormula(s)
}

func firstRune(s string) string {
	_, n := utf8.DecodeRuneInString(s)
	return s[:n]
}

// csvLine formats a row, with its cells made safe.
func csvLine(cells ...string) string {
	var b strings.Builder
	w := csv.NewWriter(&b)
	for i, c := range cells {
		cells[i] = table.Guard(c)
	}
	if err := w.Write(cells); err != nil {
		panic(fmt.Sprintf("portal: writing a CSV row: %v", err)) // writing to a strings.Builder never fails
	}
	w.Flush()
	return b.String()
}

package objectid

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

const explanation = "is a number that a spreadsheet has rounded: export the ids again, as text"

var (
	// A formula may have put a prefix before the number. That counts only with a fraction and a plus
	// sign, because an id in base64 can end in 1E+17, and a version in 1.2e10.
	number = regexp.MustCompile(`(^-?\d[eE]\+|\d[.,]\d+[eE]\+|^-?\d[.,]\d+[eE])\d{2,3}$`)

	withComma = regexp.MustCompile(`\b\d,\d+[eE]\+\d{2,3}\b`)

	// refusal is engine.CheckObjectID's.
	refusal = regexp.MustCompile(`the object id "([^"]+)" contains '.': only letters, digits and [^a]+ are allowed`)
)

// IsRounded reports whether an id is such a number.
func IsRounded(id string) bool {
	endsInDigit := id != "" && unicode.IsDigit(rune(id[len(id)-1]))
	return endsInDigit && strings.ContainsAny(id, "+.,") && number.MatchString(id) // the expression is too slow for every id of an import
}

// RoundedWithComma returns a number with a decimal comma within a line, or "". It looks like two cells.
func RoundedWithComma(line string) string { return withComma.FindString(line) }

// DescribeRounded returns the cause and the remedy.
func DescribeRounded(id string) string { return fmt.Sprintf("the id %.80q %s", id, explanation) }

// ExplainRounded adds the cause to each refusal of such an id in a message, unless a server has done so.
func ExplainRounded(message string) (_ string, explained bool) {
	if strings.Contains(message, explanation) {
		return message, true
	}
	text := refusal.ReplaceAllStringFunc(message, func(refused string) string {
		if !IsRounded(refusal.FindStringSubmatch(refused)[1]) {
			return refused
		}
		return refused + "; it " + explanation
	})
	return text, text != message
}

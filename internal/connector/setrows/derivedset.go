package setrows

import "strings"

const (
	separator  = "__"
	hashDigits = 32
)

// IsDerived reports whether a relation has the name of a derived set.
func IsDerived(relation string) bool {
	hash := len(relation) - hashDigits
	return hash > 0 && strings.HasSuffix(relation[:hash], separator) && strings.Trim(relation[hash:], "0123456789abcdef") == ""
}

// DerivedPattern returns "member__*" for all sets that are derived from member, and any other relation unchanged.
func DerivedPattern(relation string) string {
	if !IsDerived(relation) {
		return relation
	}
	return relation[:len(relation)-hashDigits] + "*"
}

package syntax

import (
	"regexp"
	"slices"
	"strings"
)

// A comment that states a property must not be taken for prose because of a typing error, since
// it would then hold in silence. So any comment that resembles one counts, and is later refused.
var (
	// A keyword, a name and a call: property a = imply(b, c). Also a known function without a call.
	keywordAndCall = regexp.MustCompile(`^(?:property|assume)\s+[\w-]+\s*(?::[^=]*)?=\s*(?:\w+\(|(?:implies|exclusive|at_most_one)\b|private\s*\(\s*\w*\*)`)

	// Any keyword, or none, before a function that only properties have: invariant a = implies(b, c).
	nameAndFunction = regexp.MustCompile(`^(?:\w+\s+)?[\w-]+\s*(?::[^=]*)?=\s*(?:implies|private)\(`)

	// A word, at most a name and types, and a known function: property a: implies(b, c).
	wordAndFunction = regexp.MustCompile(`^(\w+)[\s:]+(?:[\w-]+\s*(?::[\w\s/|,]*)?)?[\s:=]*(?i:implies|exclusive|private|at_most_one)\(`)
)

// IsStatement reports whether the text of a comment, without its marker, is meant as a property or
// an assumption.
func IsStatement(text string) bool {
	if !strings.ContainsAny(text, "(=") {
		return false
	}
	text = strings.TrimSpace(text)
	if keywordAndCall.MatchString(text) || nameAndFunction.MatchString(text) {
		return true
	}
	found := wordAndFunction.FindStringSubmatch(text)
	if found == nil {
		return false
	}
	const typos = 2
	word := strings.ToLower(found[1])
	return slices.ContainsFunc([]string{"property", "properties", "assume", "assumption"}, func(keyword string) bool {
		return len(word) <= len(keyword)+typos && Distance(word, keyword, typos) <= typos
	})
}

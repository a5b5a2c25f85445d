package syntax

import (
	"regexp"
	"slices"
	"strings"
)

// A comment that states a property must not be taken for prose because of a typing error, since
// it would then hold in silence. So any comment that resembles one counts, and is later refused.
var (
	resembles = regexp.MustCompile(strings.Join([]string{
		// A keyword, and a known function after any name: property no leavers = exclusive(a, b).
		`^@?(?:property|assume)\b[^=]*=\s*(?:exclusive|private)\s*\(`,
		`^@?(?:property|assume)\b[^=]*=.*\b(?:implies|at_most_one)\b`,
		// Any function of two sets, or of a pattern: property a = subset(b, c).
		`^@?(?:property|assume)\s+\S+\s*(?::[^=]*)?=\s*\w+\([^)]*(?:,|\*|->)`,
		// Either half of a statement that is wrapped.
		`^(?:property|assume)\s+\S+\s*(?::[^=]*)?=$`,
		`^=\s*(?:implies|exclusive|private|at_most_one)\s*\(`,
		// Any keyword, or none, before a function that only properties have: invariant a = implies(b, c).
		`^(?:\w+\s+)?[\w-]+\s*(?::[^=]*)?=\s*(?:implies\(|private\(\w*\*)`,
	}, "|"))

	// A word, at most a name and types, and a function: propery a: exclusive(b, c).
	wordAndFunction = regexp.MustCompile(`^(\w+)[\s:]+(?:[\w-]+\s*(?::[\w\s/|,]*)?[\s:=]+)?(\w+)\(`)
)

// IsStatement reports whether one line of a comment, without its marker, is meant as a property or
// an assumption.
func IsStatement(text string) bool {
	if !strings.ContainsAny(text, "(=") {
		return false
	}
	text = strings.TrimSpace(text)
	if resembles.MatchString(text) {
		return true
	}
	found := wordAndFunction.FindStringSubmatch(text)
	return found != nil && isNear(found[1], "property", "properties", "assume", "assumption") &&
		isNear(found[2], "implies", "exclusive", "private", "at_most_one")
}

func isNear(word string, known ...string) bool {
	const typos = 2
	word = strings.ToLower(word)
	return slices.ContainsFunc(known, func(name string) bool {
		return len(word) <= len(name)+typos && Distance(word, name, typos) <= typos
	})
}

// Span is a part of the text of a comment, by its offsets.
type Span struct{ Start, End int }

// Statements returns the lines of a comment for which IsStatement holds, without markers and margins.
func (c *Comment) Statements() (all []Span) {
	if !strings.ContainsAny(c.Text, "(=") {
		return nil
	}
	body := c.Text
	margin := "/"
	if strings.HasPrefix(body, "/*") {
		body = " " + strings.TrimSuffix(body[1:], "*/")
		margin = " \t*"
	}
	start := 0
	for line := range strings.Lines(body) {
		text := strings.TrimLeft(strings.TrimLeft(line, margin), " \t")
		from := start + len(line) - len(text)
		text = strings.TrimSpace(text)
		if IsStatement(text) {
			all = append(all, Span{from, from + len(text)})
		}
		start += len(line)
	}
	return all
}

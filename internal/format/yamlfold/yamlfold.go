// Package yamlfold finds the lines that YAML joins to a comment of an embedded language.
//
// In plain, quoted and folded scalars, a line break becomes a space. A comment that should
// end with its line then extends over the following lines. Only the source shows this:
// the value is the same as that of one long comment.
package yamlfold

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// Language describes the text in a scalar.
type Language struct {
	// Comments captures each line comment in its first group. Matches without that group,
	// such as string literals, are skipped.
	Comments *regexp.Regexp

	// IsCode distinguishes a line of the language from prose. YAML encoders wrap long
	// comments, and the remainder of such a comment is harmless.
	IsCode func(line string) bool
}

// Line is a source line of a scalar.
type Line struct {
	Number int // in the file, from 1
	Text   string
}

// Message explains that the line, in the value of key, was joined to a comment.
func (l Line) Message(key string) string {
	return fmt.Sprintf(`YAML joins %.80q to the comment above it, so it would be ignored: use a literal block ("%s: |"), or put an empty line after the comment`, l.Text, key)
}

// Swallowed returns the lines of code that became part of a comment in the scalar n,
// which was parsed from source.
func (l Language) Swallowed(source string, n *yaml.Node) []Line {
	comments := l.Comments.FindAllStringSubmatchIndex(n.Value, -1)
	if len(comments) == 0 {
		return nil
	}
	var swallowed []Line
	starts := lineStarts(source, n)
	for _, comment := range comments {
		from, to := comment[2], comment[3]
		for ; len(starts) > 0 && starts[0].offset < to; starts = starts[1:] {
			end := to
			if len(starts) > 1 {
				end = min(to, starts[1].offset)
			}
			text := strings.TrimSpace(n.Value[starts[0].offset:end])
			if starts[0].offset > from && l.IsCode(text) {
				swallowed = append(swallowed, Line{starts[0].line, text})
			}
		}
	}
	return swallowed
}

// lineStart is the offset in a value at which a source line begins.
type lineStart struct{ offset, line int }

// lineStarts aligns a value with its source. Folding changes only white space, so after
// unescaping, both have the same sequence of other characters.
func lineStarts(source string, n *yaml.Node) []lineStart {
	s := scanner{rest: source, line: 1}
	s.seekContent(n)
	var starts []lineStart
	for offset, r := range n.Value {
		if unicode.IsSpace(r) {
			continue
		}
		for s.rest != "" {
			if !unicode.IsSpace(s.nextUnescaped(n.Style)) {
				break
			}
		}
		if len(starts) == 0 || starts[len(starts)-1].line != s.line {
			starts = append(starts, lineStart{offset, s.line})
		}
	}
	return starts
}

// scanner reads valid YAML, and counts lines as the YAML parser does.
type scanner struct {
	rest string
	line int
}

func (s *scanner) next() rune {
	r, size := utf8.DecodeRuneInString(s.rest)
	s.rest = s.rest[size:]
	if strings.ContainsRune("\n\u0085\u2028\u2029", r) || (r == '\r' && !strings.HasPrefix(s.rest, "\n")) {
		s.line++
	}
	return r
}

func (s *scanner) seekLine(line int) {
	for s.rest != "" && s.line < line {
		s.next()
	}
}

// seekContent advances past the anchor, tag, and opening quote or block header of n.
func (s *scanner) seekContent(n *yaml.Node) {
	s.seekLine(n.Line)
	for range n.Column - 1 {
		s.next()
	}
	for s.rest != "" {
		switch r, _ := utf8.DecodeRuneInString(s.rest); {
		case unicode.IsSpace(r):
			s.next()
		case r == '&' || r == '!':
			s.rest = strings.TrimLeftFunc(s.rest, func(r rune) bool { return !unicode.IsSpace(r) })
		case r == '#':
			s.seekLine(s.line + 1)
		case r == '>' || r == '|':
			s.seekLine(s.line + 1)
			return
		case r == '"' || r == '\'':
			s.next()
			return
		default:
			return
		}
	}
}

// nextUnescaped reads one character or escape sequence. The result is exact only in
// whether it is white space.
func (s *scanner) nextUnescaped(style yaml.Style) rune {
	escape := s.rest
	r := s.next()
	if r == '\'' && style&yaml.SingleQuotedStyle != 0 {
		return s.next()
	}
	if r != '\\' || style&yaml.DoubleQuotedStyle == 0 {
		return r
	}
	// Go would read \0 and two digits as an octal number. Its other escapes are YAML's too.
	if r, _, rest, err := strconv.UnquoteChar(escape, '"'); err == nil && escape[1] != '0' {
		s.rest = rest
		return r
	}
	r = s.next()
	if strings.ContainsRune("N_LP", r) { // Unicode line breaks and the no-break space
		return ' '
	}
	return r
}

package validationfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	yaml "go.yaml.in/yaml/v4"
)

// YAMLFault returns the line of the syntax error in a YAML text, from 1, and how to
// fix it. The line is 0 if it is unknown. err is the error from yaml.v3 for the
// text.
//
// yaml.v3 reads the files, but its errors name the line at which the block around
// the fault begins. Its successor v4 reports the place at which it stopped. Often
// the cause is on a line before that place, and a small change there would fix it.
// So YAMLFault tries small changes.
func YAMLFault(data []byte, err error) (line int, msg string) {
	msg = strings.TrimPrefix(err.Error(), "yaml: ")
	if _, scanErr := fmt.Sscanf(msg, "line %d:", &line); scanErr == nil {
		_, msg, _ = strings.Cut(msg, ": ")
	}
	if at := InvalidUTF8(data); at > 0 {
		return at, "it is not UTF-8 text: save it as UTF-8"
	}
	if at := controlCharacter(data); at > 0 {
		return at, msg
	}
	if before, _, found := bytes.Cut(data, []byte(":\u00a0")); found {
		return 1 + bytes.Count(before, []byte("\n")), msg + ": the colon is followed by a no-break space; replace it with a regular space"
	}
	if bytes.HasPrefix(data, []byte("```")) {
		return 1, msg + ": ``` is Markdown; omit this line and the one at the end"
	}
	m := &mender{lines: strings.Split(string(data), "\n")}
	fault := m.stop()
	if fault == nil {
		return line, msg
	}
	stopped := max(fault.Mark.Line, 1)
	context := fault.ContextMark.Line
	switch {
	case fault.ContextMsg == "while scanning a simple key":
		return context, msg + ": a colon is missing at its end, or a dash and a space before it"
	case !misplaced(fault.Message):
		return stopped, msg
	}
	m.lines = m.lines[:min(len(m.lines), stopped+mendAhead)]
	m.tries = min(maxMends, mendBytes/(len(data)+1))
	stopped = min(stopped, len(m.lines))
	m.expected = strings.HasPrefix(fault.Message, "did not find expected")
	inside := fault.Mark.Column > indent(m.lines[stopped-1])+1 && m.expected
	if at, advice := m.mend(stopped, context, inside); at > 0 {
		return at, msg + ": " + advice
	}
	return stopped, msg
}

// Limits of the changes that are tried.
const (
	maxMends  = 600
	mendBytes = 20 << 20 // bytes parsed in total for one fault
	mendAhead = 30       // lines after the place where parsing stopped that must be valid too
	mendNear  = 12       // lines before that place that are tried in any case
)

// mender looks for a single line whose change fixes the text.
type mender struct {
	lines    []string
	tries    int
	expected bool // parsing stopped because it expected something else
}

// misplaced reports whether the text at which parsing stopped is valid, but not at
// this place.
func misplaced(msg string) bool {
	return (strings.HasPrefix(msg, "did not find expected") && !strings.Contains(msg, "character") && !strings.Contains(msg, "comment")) ||
		strings.HasPrefix(msg, "mapping values are not allowed") || strings.HasPrefix(msg, "found unexpected end of stream")
}

// stop returns the error from parsing the text, or nil.
func (m *mender) stop() *yaml.LoadError {
	var doc yaml.Node
	err := yaml.NewDecoder(strings.NewReader(strings.Join(m.lines, "\n"))).Decode(&doc)
	fault, _ := errors.AsType[*yaml.LoadError](err)
	return fault
}

// mend returns the line for which a small change fixes the text, and describes the
// change. inside says that parsing stopped in the middle of a line; then the
// indentation of that line is right.
func (m *mender) mend(stopped, context int, inside bool) (line int, advice string) {
	lines := m.suspects(stopped, context)
	kinds := []func(string, []int) []change{slipped, completed, outdented}
	if inside {
		kinds = kinds[1:2]
	}
	for i, changes := range kinds {
		var found []mended
		if i == 1 && !inside { // no line is off by one space, so the line itself can be off by more
			for _, c := range outdented(m.lines[stopped-1], m.indents(stopped)) {
				if m.expected && m.good(stopped, c.text) {
					return stopped, c.advice
				}
			}
		}
		for _, n := range lines {
			for _, c := range changes(m.lines[n-1], m.indents(n)) {
				if m.good(n, c.text) {
					found = append(found, mended{n, c.advice})
					break
				}
			}
		}
		if len(found) > 0 {
			best := slices.MinFunc(found, func(a, b mended) int { return m.withIndentOf(a.line) - m.withIndentOf(b.line) })
			return best.line, best.advice
		}
	}
	return 0, ""
}

type mended struct {
	line   int
	advice string
}

// change is a different text for a line, and its description.
type change struct{ text, advice string }

// good reports whether the text can be parsed if line n is replaced.
func (m *mender) good(n int, text string) bool {
	m.tries--
	if m.tries < 0 {
		return false
	}
	old := m.lines[n-1]
	m.lines[n-1] = text
	fault := m.stop()
	m.lines[n-1] = old
	return fault == nil
}

// suspects returns the lines that can have the fault, the most likely first: the
// one where parsing stopped, the ones just before it, and the ones that enclose it.
func (m *mender) suspects(stopped, context int) []int {
	var lines []int
	outermost := len(m.lines[stopped-1]) + 1 // smallest indentation so far
	for n := stopped; n > 0; n-- {
		text := strings.TrimSpace(m.lines[n-1])
		if text == "" || text[0] == '#' {
			continue
		}
		if in := indent(m.lines[n-1]); stopped-n <= mendNear || in < outermost || n == context {
			lines = append(lines, n)
			if n < stopped {
				outermost = min(outermost, in)
			}
		}
	}
	return lines
}

// indents returns the indentations of the lines around line n, the nearest first.
func (m *mender) indents(n int) []int {
	var found []int
	for away := 1; away <= mendNear; away++ {
		for _, i := range []int{n - away, n + away} {
			if i < 1 || i > len(m.lines) || strings.TrimSpace(m.lines[i-1]) == "" {
				continue
			}
			if in := indent(m.lines[i-1]); !slices.Contains(found, in) {
				found = append(found, in)
			}
		}
	}
	return found
}

// withIndentOf counts the lines with the same indentation as line n. A line with a wrong
// indentation is usually the only one.
func (m *mender) withIndentOf(n int) int {
	count := 0
	for _, l := range m.lines {
		if strings.TrimSpace(l) != "" && indent(l) == indent(m.lines[n-1]) {
			count++
		}
	}
	return count
}

func indent(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

// indented returns a line with each of the given indentations.
func indented(line string, indents []int) []change {
	var changes []change
	for _, in := range indents {
		if in != indent(line) || strings.Contains(line[:in], "\t") {
			changes = append(changes, change{
				strings.Repeat(" ", in) + strings.TrimLeft(line, " \t"),
				fmt.Sprintf("it is indented by %d, which does not match the lines around it", indent(line)),
			})
		}
	}
	return changes
}

// slipped returns corrections for a line whose indentation is off by one space.
func slipped(line string, indents []int) []change {
	return indented(line, slices.DeleteFunc(slices.Clone(indents), func(in int) bool { return in < indent(line)-1 || in > indent(line)+1 }))
}

// outdented returns a line with smaller indentations. Larger ones are useless: they
// are always valid, because the line becomes part of the text above it.
func outdented(line string, indents []int) []change {
	return indented(line, slices.DeleteFunc(slices.Clone(indents), func(in int) bool { return in >= indent(line) }))
}

// completed returns a line with characters that may be missing.
func completed(line string, _ []int) []change {
	before := line[:indent(line)]
	text := strings.TrimSpace(line)
	var changes []change
	add := func(text, advice string) { changes = append(changes, change{before + text, advice}) }
	for _, quote := range []string{`"`, "'"} {
		if strings.Count(text, quote)%2 == 1 {
			add(text+quote, "a quote "+quote+" is missing at its end")
			if rest, ok := strings.CutPrefix(text, "- "); ok {
				add("- "+quote+rest, "a quote "+quote+" is missing at its beginning")
			}
		}
	}
	for _, pair := range []string{"[]", "{}"} {
		switch open, closed := strings.Count(text, pair[:1]), strings.Count(text, pair[1:]); {
		case open > closed:
			add(text+pair[1:], "a closing "+pair[1:]+" is missing at its end")
		case open < closed:
			if key, value, ok := strings.Cut(text, ": "); ok {
				add(key+": "+pair[:1]+value, "an opening "+pair[:1]+" is missing")
			}
		}
	}
	if !strings.HasSuffix(text, ":") {
		add(text+":", "a colon is missing at its end")
	}
	switch rest, dash := strings.CutPrefix(text, "-"); {
	case !dash:
		add("- "+text, "a dash and a space are missing before it")
	case !strings.HasPrefix(rest, " "):
		add("- "+rest, "a space is missing after the dash")
	}
	return changes
}

// controlCharacter returns the line of the first character that YAML never allows,
// or 0.
func controlCharacter(data []byte) int {
	i := bytes.IndexFunc(data, func(r rune) bool {
		return (r < ' ' && r != '\t' && r != '\n' && r != '\r') || r == 0x7f || r == 0xfffe || r == 0xffff
	})
	if i < 0 {
		return 0
	}
	return 1 + bytes.Count(data[:i], []byte("\n"))
}

package yamlfold

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Comment is a line of YAML's own comments, which no value contains.
type Comment struct {
	Text         string // without its marker
	Line, Column int    // of Text
}

// Comments returns those of a document that are wanted. It returns none if the document is invalid.
func Comments(source string, wanted func(text string) bool) (all []Comment) {
	lines := strings.Split(source, "\n")
	mayHaveOne := slices.ContainsFunc(lines, func(line string) bool { // spares most documents a second parse
		_, rest, found := strings.Cut(" "+strings.TrimSpace(line), " #")
		return found && wanted(strings.TrimSpace(strings.TrimLeft(rest, "#")))
	})
	var root yaml.Node
	if !mayHaveOne || yaml.Unmarshal([]byte(source), &root) != nil {
		return nil
	}
	for nodes := []*yaml.Node{&root}; len(nodes) > 0; nodes = append(nodes[1:], nodes[0].Content...) {
		n := nodes[0]
		for line := range strings.Lines(n.HeadComment + "\n" + n.LineComment + "\n" + n.FootComment) {
			line = strings.TrimSpace(line)
			text := strings.TrimSpace(strings.TrimLeft(line, "#"))
			if !wanted(text) {
				continue
			}
			i := indexOf(lines, line)
			before, _, _ := strings.Cut(lines[i], text)
			all = append(all, Comment{Text: text, Line: i + 1, Column: len([]rune(before)) + 1})
		}
	}
	return all
}

// indexOf finds a comment, of which the library keeps no position. It takes the shortest line that has
// it, because the same text in a block would be indented further.
func indexOf(lines []string, comment string) (shortest int) {
	found := false
	for i, line := range lines {
		if strings.Contains(line, comment) && (!found || len(line) < len(lines[shortest])) {
			shortest = i
			found = true
		}
	}
	return shortest
}

package bpmn

import (
	"regexp"
	"strings"
)

var listItem = regexp.MustCompile(`(?m)^[ \t]*(?:\d+[.)]|[-*•])[ \t]+(\S.*)$`)

// From returns the content of a diagram as BPMN. The portal stores any text: one that is
// not BPMN becomes the description of a process with a task for each item of its lists.
func From(name, content string) string {
	text := strings.TrimSpace(strings.TrimPrefix(content, "\uFEFF"))
	if strings.HasPrefix(text, "<") && strings.Contains(content, namespace) {
		return content
	}
	p := Process{Name: name, Description: text, Steps: []Step{{Kind: Start}}}
	for i, item := range listItem.FindAllStringSubmatch(text, -1) {
		p.Steps = append(p.Steps, Step{Kind: Task, Name: strings.TrimSpace(item[1]), Column: i + 1, After: i})
	}
	if n := len(p.Steps); n > 1 {
		p.Steps = append(p.Steps, Step{Kind: End, Column: n, After: n - 1})
	}
	return p.XML()
}

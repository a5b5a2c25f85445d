package schemacmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// The text format shortens what exceeds these limits.
const (
	maxDetailed    = 10  // edits of one direction
	maxNames       = 6   // in a list
	maxTypes       = 5   // lines for a list of permissions
	maxDeclaration = 100 // bytes
)

// printAccess writes a report in the format of -o.
func printAccess(a *cli.App, r *accessReport) error {
	if a.Format != "table" && a.Format != "csv" {
		return a.One(nil, cli.Item{Text: r.text(), Value: r})
	}
	p := a.List("direction", "file", "line", "column", "edit", "permission")
	for _, e := range r.Edits {
		permissions := e.Permissions
		if len(permissions) == 0 {
			permissions = []string{""} // a constraint or statement still needs its row
		}
		for _, permission := range permissions {
			cells := []string{e.Direction, e.File, strconv.Itoa(e.Line), strconv.Itoa(e.Column), e.Name, permission}
			if err := p.Add(cli.Item{Cells: cells}); err != nil {
				return err
			}
		}
	}
	return p.Close()
}

func (r *accessReport) text() string {
	var blocks []string
	count := map[string]int{}
	for _, e := range r.Edits {
		head := fmt.Sprintf("%s: %s: %s", placeIn(e.File)(e.Line, e.Column), e.Direction, e.Message)
		count[e.Direction]++
		switch {
		case count[e.Direction] <= maxDetailed:
			blocks = append(blocks, strings.Join(append([]string{head}, r.details(e)...), "\n  "))
		case count[e.Direction] == maxDetailed+1:
			blocks = append(blocks, "Further edits, with details in -o json:\n"+head)
		default:
			blocks[len(blocks)-1] += "\n" + head
		}
	}
	if len(r.Added) > 0 {
		blocks = append(blocks, strings.Join(permissionLines("New, and not compared:", r.Added), "\n"))
	}
	return strings.Join(append(blocks, r.summary()), "\n\n")
}

// details returns the lines that follow the message of an edit.
func (r *accessReport) details(e *accessEdit) []string {
	var lines []string
	before, after := withoutCommonEnds(e.Before, e.After)
	if before != "" {
		lines = append(lines, "- "+before)
	}
	if after != "" {
		lines = append(lines, "+ "+after)
	}
	if e.Direction == directionUndecided && len(e.Permissions) > 0 {
		return append(lines, permissionLines("Review by hand:", e.Permissions)...)
	}
	if len(e.Examples) == 0 {
		return lines
	}
	lines = append(lines, r.exampleLines(e.Direction, e.Examples[0])...)
	p := r.Permissions[slices.IndexFunc(r.Permissions, func(p accessPermission) bool { return p.Name == e.Permissions[0] })]
	subjects := p.Gains
	if e.Direction == directionLoss {
		subjects = p.Loses
	}
	if len(subjects) > 1 {
		lines = append(lines, fmt.Sprintf("Types of subjects that can %s it: %s", verbs[e.Direction], someOf(subjects)))
	}
	if len(e.Permissions) > 1 {
		lines = append(lines, permissionLines("It also reaches:", e.Permissions[1:])...)
	}
	return lines
}

var verbs = map[string]string{directionGain: "gain", directionLoss: "lose"}

func (r *accessReport) exampleLines(direction string, x *accessExample) []string {
	head := fmt.Sprintf("%s %ss %s on %s", x.Subject, verbs[direction], x.Permission, x.Resource)
	if x.isConditional {
		head += fmt.Sprintf(" (from %s to %s)", x.Before, x.After)
	}
	if len(x.Relationships) == 0 {
		return []string{head + " without any relationship."}
	}
	language := "schema"
	if r.openFGA {
		language = "model"
	}
	lines := []string{head + ", given:"}
	for _, relationship := range x.Relationships {
		line := "  " + relationship.Relationship
		if relationship.RefusedBy != "" {
			line += fmt.Sprintf("  (the %s %s refuses this)", relationship.RefusedBy, language)
		}
		lines = append(lines, line)
	}
	for _, v := range x.Violations {
		lines = append(lines, "The example violates a constraint: "+v)
	}
	return lines
}

// permissionLines lists permissions under a heading, with a line for each type.
func permissionLines(heading string, permissions []string) []string {
	if len(permissions) <= 3 {
		return []string{heading + " " + strings.Join(permissions, ", ")}
	}
	var types []string
	names := map[string][]string{}
	for _, p := range permissions {
		typeName, name, _ := strings.Cut(p, "#")
		if names[typeName] == nil {
			types = append(types, typeName)
		}
		names[typeName] = append(names[typeName], name)
	}
	lines := []string{heading}
	rest := len(permissions)
	for i, typeName := range types {
		if i == maxTypes && len(types) > maxTypes+1 {
			return append(lines, fmt.Sprintf("  and %d more in %s", rest, someOf(types[i:])))
		}
		lines = append(lines, "  "+typeName+": "+someOf(names[typeName]))
		rest -= len(names[typeName])
	}
	return lines
}

func someOf(names []string) string {
	if len(names) <= maxNames+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d others", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}

// withoutCommonEnds shortens two long declarations to the words that differ, and a few around them.
func withoutCommonEnds(before, after string) (string, string) {
	const context = 3
	if max(len(before), len(after)) <= maxDeclaration {
		return before, after
	}
	x := strings.Split(before, " ")
	y := strings.Split(after, " ")
	shorter := min(len(x), len(y))
	var head, tail int
	for head < shorter && x[head] == y[head] {
		head++
	}
	for head+tail < shorter && x[len(x)-1-tail] == y[len(y)-1-tail] {
		tail++
	}
	shorten := func(words []string) string {
		if tail > context+1 {
			words = append(words[:len(words)-tail+context], "…")
		}
		if head > 2*context+1 {
			words = slices.Replace(words, context, head-context, "…")
		}
		return strings.Join(words, " ")
	}
	return shorten(x), shorten(y)
}

func (r *accessReport) summary() string {
	counts := map[string]int{}
	for _, p := range r.Permissions {
		for _, verdict := range p.Verdicts {
			counts[verdict]++
		}
	}
	text := fmt.Sprintf("%s compared: %d widened, %d narrowed, %d undecided, %d unchanged.",
		humanize.Count(len(r.Permissions), "permission"), counts["gains"], counts["loses"], counts["undecided"], counts["unchanged"])
	if len(r.Added)+len(r.Removed) > 0 {
		text += fmt.Sprintf(" %d new, %d removed.", len(r.Added), len(r.Removed))
	}
	if r.unjudged > 0 {
		text += fmt.Sprintf(" Also undecided: %s.", humanize.Count(r.unjudged, "edit"))
	}
	return text
}

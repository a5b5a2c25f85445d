package querycmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/analysis/coverage"
	"github.com/pemba-authz/pemba/internal/cli"
)

// text is for people. CI jobs annotate the lines that begin with a verdict.
func (c *coverageResult) text(color cli.Palette) string {
	items := c.items()
	total := items[len(items)-1]
	withResult := func(result string) []coverageItem {
		return slices.DeleteFunc(slices.Clone(items), func(it coverageItem) bool { return it.Result != result })
	}
	untested := withResult(string(coverage.Untested))
	w := &coverageWriter{color: color}
	w.untested(untested)
	w.list("Rules that count neither way", withResult(string(coverage.Inconclusive)))
	w.list("Redundant rules, which need no test", withResult(string(coverage.Redundant)))
	w.list("Exemptions without effect", withResult(resultExemption))
	w.neverDenied(total.Coverage.NeverDenied)
	w.WriteString("\n")
	w.advice(untested)
	fmt.Fprintf(&w.Builder, "coverage: %s\n", total.Message)
	return w.String()
}

type coverageWriter struct {
	strings.Builder
	color   cli.Palette
	heading string // the last one
}

func (w *coverageWriter) section(heading string) {
	if heading != w.heading {
		w.heading = heading
		fmt.Fprintf(&w.Builder, "\n%s:\n", heading)
	}
}

func (w *coverageWriter) item(it coverageItem) {
	word := strings.ToUpper(it.Result)
	if it.Result != string(coverage.Redundant) {
		word = w.color.Bad(word)
	}
	fmt.Fprintf(&w.Builder, "%s %s: %s\n", word, it.place(), it.Message)
}

func (w *coverageWriter) list(heading string, items []coverageItem) {
	for _, it := range items {
		w.section(heading)
		w.item(it)
	}
}

// untested writes the rules of each permission, and then their proposals together. Restrictions come
// first in items, so the first rule of a permission decides its section.
func (w *coverageWriter) untested(items []coverageItem) {
	const indent = "     "
	for _, rules := range groupBy(items, func(it coverageItem) [2]string { return [2]string{it.File, it.Owner} }) {
		if rules[0].Kind == coverage.Grant {
			w.section("Untested grants")
		} else {
			w.section("Untested restrictions, where a mistake would grant access, with the grants beside them")
		}
		var additions []addition
		for _, it := range rules {
			w.item(it)
			if it.Proposal != nil {
				additions = append(additions, additionsOf(it.Proposal)...)
			} else if it.Reason != coverage.NoTestFile {
				fmt.Fprintln(&w.Builder, cli.Indent(it.Reason, indent))
			}
		}
		if len(additions) > 0 {
			fmt.Fprintln(&w.Builder, cli.Indent("for "+rules[0].Owner+", "+additionsText(additions), indent))
		}
	}
}

// neverDenied writes a line for each type.
func (w *coverageWriter) neverDenied(permissions []permissionJSON) {
	typeOf := func(p permissionJSON) [2]string {
		typeName, _, _ := strings.Cut(p.Permission, "#")
		return [2]string{p.File, typeName}
	}
	for _, group := range groupBy(permissions, typeOf) {
		w.section("Permissions that no expectation denies")
		var names []string
		for _, p := range group {
			_, name, _ := strings.Cut(p.Permission, "#")
			names = append(names, name)
		}
		fmt.Fprintf(&w.Builder, "  %s in %s: %s\n", typeOf(group[0])[1], group[0].File, strings.Join(names, ", "))
	}
}

// advice writes what applies to many rules.
func (w *coverageWriter) advice(untested []coverageItem) {
	for _, rules := range groupBy(untested, func(it coverageItem) string { return it.File }) {
		if slices.ContainsFunc(rules, func(it coverageItem) bool { return it.Reason == coverage.NoTestFile }) {
			fmt.Fprintf(&w.Builder, "%s: %s\n", rules[0].File, coverage.NoTestFile)
		}
	}
	if slices.ContainsFunc(untested, func(it coverageItem) bool { return it.Proposal != nil }) {
		w.WriteString("A proposed expectation records today's behavior, which may be wrong. Confirm it before you add it.\n")
	}
	w.WriteString("Even at 100 %, a permission may grant too much. To see who gains access by a change: pemba schema diff OLD NEW --access\n")
}

// addition is a line of a proposal, with the place where it belongs.
type addition struct{ place, line string }

func additionsOf(p *proposalJSON) []addition {
	var all []addition
	place := p.RelationshipsFile
	if place == "" {
		place = "relationships in " + p.File
	}
	for _, line := range p.Relationships {
		all = append(all, addition{place, line})
	}
	if p.Section == "" {
		return append(all, addition{p.File, p.Text})
	}
	return append(all, addition{p.Section + " in " + p.File, p.Text})
}

// additionsText names each place once, and each line once, because one may test several rules.
func additionsText(additions []addition) string {
	var lines []string
	verb := "add"
	for _, group := range groupBy(additions, func(a addition) string { return a.place }) {
		lines = append(lines, fmt.Sprintf("%s to %s:", verb, group[0].place))
		verb = "and"
		for _, same := range groupBy(group, func(a addition) string { return a.line }) {
			lines = append(lines, "  "+same[0].line)
		}
	}
	return strings.Join(lines, "\n")
}

// groupBy keeps the order of the items, and orders the groups by their first.
func groupBy[T any, K comparable](items []T, key func(T) K) [][]T {
	var groups [][]T
	index := map[K]int{}
	for _, it := range items {
		k := key(it)
		if _, known := index[k]; !known {
			index[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[k]] = append(groups[index[k]], it)
	}
	return groups
}

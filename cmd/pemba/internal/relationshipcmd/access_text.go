package relationshipcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// These bound the default output to about one screen.
const (
	shownResults  = 3 // stores and models
	shownTotals   = 4
	shownGroups   = 5
	shownExamples = 10 // lines
	listWidth     = 90
)

// firstOf joins as many items as fit on a line, and counts the rest of total.
func firstOf(items []string, total int) string {
	n := min(len(items), keptExamples)
	for n > 1 && len(strings.Join(items[:n], ", ")) > listWidth {
		n--
	}
	text := strings.Join(items[:n], ", ")
	if total > n {
		text += fmt.Sprintf(" and %d more", total-n)
	}
	return text
}

// text returns the differences for people: in a listing format, only their sentences.
func (o *accessRun) text() string {
	shown := slices.DeleteFunc(slices.Clone(o.results), func(r *accessResult) bool { return !r.shown() })
	n := min(len(shown), shownResults)
	var b strings.Builder
	for _, r := range shown[:n] {
		if r != o.results[0] {
			b.WriteString("in " + r.name() + ": ")
		}
		b.WriteString(r.sentence() + "\n")
		if o.list == nil {
			b.WriteString(r.subjectsText() + "\n" + r.groupsText(max(2, shownGroups/n), shownExamples/n) + "\n")
		}
	}
	if len(shown) > n {
		fmt.Fprintf(&b, "access also differs in %s; -o json has all\n", humanize.Irregular(len(shown)-n, "more store or model", "more stores or models"))
	}
	return b.String()
}

// leadingTotals selects for each kind the wildcards and the first two types of objects, or else
// the first type of usersets.
func (r *accessResult) leadingTotals() (leading, secondary []*pembav1.AccessTotal) {
	for _, t := range r.total.Totals {
		same := slices.DeleteFunc(slices.Clone(leading), func(l *pembav1.AccessTotal) bool { return l.Kind != t.Kind })
		if len(same) > 0 && !t.Everybody && (len(same) > 1 || t.SubjectRelation != "") {
			secondary = append(secondary, t)
		} else {
			leading = append(leading, t)
		}
	}
	return leading, secondary
}

// sentence summarizes the differences, as in "1 user gains 204 permissions on 376 resources".
func (r *accessResult) sentence() string {
	leading, secondary := r.leadingTotals()
	var clauses phrases
	for _, t := range leading {
		verb := cmp.Or(map[string]string{"gained": "gain", "lost": "lose"}[changeWord(t.Kind)], "may gain or lose")
		if t.Kind != pembav1.AccessDifference_KIND_UNSURE && (t.Everybody || t.Subjects == 1) {
			verb += "s"
		}
		what := r.atLeast() + humanize.Count(len(t.Permissions), "permission")
		if len(t.Permissions) == 1 {
			what = t.Permissions[0]
		}
		clauses = append(clauses, fmt.Sprintf("%s %s %s on %s%s", r.who(t), verb, what, r.atLeast(), humanize.Count(int64(t.Resources), "resource")))
	}
	clauses.add(slices.ContainsFunc(secondary, func(t *pembav1.AccessTotal) bool { return t.SubjectRelation == "" }), "other types of subjects are affected too")
	return strings.Join(clauses, "; ")
}

func (r *accessResult) atLeast() string {
	if r.total.Complete {
		return ""
	}
	return "at least "
}

func (r *accessResult) who(t *pembav1.AccessTotal) string {
	noun := t.SubjectType
	switch {
	case t.Everybody:
		return "every " + noun
	case t.SubjectRelation != "":
		noun += "#" + t.SubjectRelation + " userset"
	case t.Subjects != 1 && strings.TrimRight(noun, "hsxyz") != noun: // its plural may be irregular
		noun += " subject"
	}
	if r.continued[totalKey(t)] {
		return "at least " + humanize.Count(int64(t.Subjects), noun)
	}
	return r.atLeast() + humanize.Count(int64(t.Subjects), noun)
}

func (r *accessResult) subjectsText() string {
	totals := slices.Concat(r.leadingTotals())
	var b strings.Builder
	for i, t := range totals {
		if i == shownTotals {
			b.WriteString("  and other subjects; -o json has all totals\n")
			break
		}
		ids := t.SubjectIds
		n := int(t.Subjects)
		if t.Everybody {
			ids = append([]string{engine.Wildcard}, ids...)
			n++
		}
		var names []string
		for _, id := range ids {
			names = append(names, engine.Subject{Object: engine.Object{Type: t.SubjectType, ID: id}, Relation: t.SubjectRelation}.String())
		}
		fmt.Fprintf(&b, "  %s: %s\n", changeWord(t.Kind), firstOf(names, n))
	}
	return b.String()
}

// accessGroup is a set of permissions that change alike, represented by the one with the most examples.
type accessGroup struct {
	*pembav1.AccessCount
	others   []string
	examples []differenceJSON
}

func differenceCount(c *pembav1.AccessCount) uint64 { return c.Gained + c.Lost + c.Unsure }

func (g *accessGroup) rank() int {
	return slices.Index([]bool{g.Everybody && g.Gained > 0, g.Gained > 0, true}, true)
}

// groups returns wildcard gains, other gains and then the rest, each with the largest first.
func (r *accessResult) groups() (groups []*accessGroup) {
	examples := map[string][]differenceJSON{}
	alike := map[string]*accessGroup{}
	for _, d := range rankedExamples(r.examples) {
		examples[d.countedName()] = append(examples[d.countedName()], d)
	}
	for _, c := range r.total.Permissions {
		key := fmt.Sprintln(c.ResourceType, c.Fingerprint, c.Gained, c.Lost, c.Unsure)
		own := examples[countedName(c)]
		switch g := alike[key]; {
		case g == nil || c.Fingerprint == 0:
			alike[key] = &accessGroup{AccessCount: c, examples: own}
			groups = append(groups, alike[key])
		case len(own) > len(g.examples):
			*g = accessGroup{c, append(g.others, g.Permission), own}
		default:
			g.others = append(g.others, c.Permission)
		}
	}
	slices.SortStableFunc(groups, func(a, b *accessGroup) int {
		return cmp.Or(a.rank()-b.rank(), cmp.Compare(differenceCount(b.AccessCount), differenceCount(a.AccessCount)))
	})
	return groups
}

// groupsText returns the counts and examples of the first groups.
func (r *accessResult) groupsText(maxGroups, maxLines int) string {
	groups := r.groups()
	if n := slices.IndexFunc(groups, func(g *accessGroup) bool { return g.rank() > 0 }); n >= maxGroups {
		groups = slices.Delete(groups, maxGroups/2, n) // wildcards must not hide all others
	}
	groups = groups[:min(len(groups), maxGroups)]
	examples := rankedExamples(r.examples)
	wide := slices.ContainsFunc(examples, func(d differenceJSON) bool { return len(d.heading()) > listWidth })
	if wide {
		maxLines /= 2
	}
	if len(examples) > maxLines {
		examples = nil
		for i, g := range groups {
			share := max(1, (maxLines-len(examples))/(len(groups)-i))
			examples = append(examples, g.examples[:min(len(g.examples), share)]...)
		}
	}
	text := r.countsText(groups) + "\n" + examplesText(examples, wide)
	more := -int64(len(examples))
	for _, c := range r.total.Permissions {
		more += int64(differenceCount(c))
	}
	if more > 0 {
		text += fmt.Sprintf("and %s%d more; -o jsonl or -o csv lists all\n", r.atLeast(), more)
	}
	return text
}

func (r *accessResult) countsText(groups []*accessGroup) string {
	rows := [][]string{{"permission", "gained", "lost", "unsure", "subjects", "resources"}}
	for _, g := range groups {
		name := countedName(g.AccessCount)
		subjects := fmt.Sprint(g.Subjects)
		if g.Everybody {
			subjects = "everybody"
		} else if r.continued[name] {
			subjects = ">=" + subjects
		}
		rows = append(rows, []string{name, fmt.Sprint(g.Gained), fmt.Sprint(g.Lost), fmt.Sprint(g.Unsure), subjects, fmt.Sprint(g.Resources)})
	}
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}
	var b strings.Builder
	more := len(r.total.Permissions) - len(groups)
	for n, row := range rows {
		fmt.Fprintf(&b, "%-*s", widths[0], row[0])
		for i := 1; i < len(row); i++ {
			fmt.Fprintf(&b, "  %*s", widths[i], row[i])
		}
		b.WriteByte('\n')
		if n > 0 && len(groups[n-1].others) > 0 {
			others := groups[n-1].others
			fmt.Fprintf(&b, "  likewise %s\n", firstOf(others, len(others)))
			more -= len(others)
		}
	}
	if more > 0 {
		fmt.Fprintf(&b, "and %s; -o json has all counts\n", humanize.Count(more, "more permission"))
	}
	return b.String()
}

// examplesText puts the details of wide examples on lines of their own.
func examplesText(examples []differenceJSON, wide bool) string {
	width := 0
	for _, d := range examples {
		width = max(width, len(d.heading()))
	}
	var b strings.Builder
	for _, d := range examples {
		line := fmt.Sprintf("%-*s   %s", width, d.heading(), d.detail())
		if wide {
			line = d.heading() + "\n    " + d.detail()
		}
		b.WriteString(strings.TrimSpace(line) + "\n")
	}
	return b.String()
}

func (d *differenceJSON) heading() string {
	subject := d.Subject
	if strings.HasSuffix(subject, ":"+engine.Wildcard) {
		subject = "everybody (" + subject + ")"
	}
	sign := cmp.Or(map[string]string{"gained": "+", "lost": "-"}[d.Change], "?")
	return strings.Join([]string{sign, d.Resource, d.Permission, subject}, " ")
}

func (d *differenceJSON) detail() string {
	var parts []string
	if n := len(d.Exceptions); n > 0 {
		parts = append(parts, "except "+firstOf(d.Exceptions, n))
	}
	if d.Reason != "" {
		parts = append(parts, d.Reason)
	} else if d.Before == "conditional" || d.After == "conditional" {
		parts = append(parts, "now "+d.After+", was "+d.Before)
	}
	if len(d.GrantedBy) > 0 && d.Change == "lost" {
		parts = append(parts, "had it by "+d.GrantedBy[0])
	} else if len(d.GrantedBy) > 0 {
		parts = append(parts, "by "+d.GrantedBy[0])
	}
	return strings.Join(parts, "; ")
}

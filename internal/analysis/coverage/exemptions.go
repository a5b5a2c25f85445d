package coverage

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

const exemptionMark = "coverage-exempt"

var (
	exemptionForm = regexp.MustCompile("^((?:[\\s,]*`[^`]+`)*)\\s*:\\s*(\\S.*)")
	quotedOperand = regexp.MustCompile("`[^`]+`")
)

// comment is one line of a comment, without its delimiters.
type comment struct {
	pos  syntax.Pos
	text string
	own  bool // no code precedes it on its line
}

// exemption is a comment that exempts rules: those of its line or, on a line of its own, those of the
// next line or declaration.
type exemption struct {
	at    validationfile.Place
	text  string // after exemptionMark
	rules []*Rule
}

// exemptionsOf returns the exemptions of a source, which has these mutations.
func exemptionsOf(src *source, mutations []*mutation) []*exemption {
	onLine := map[int][]*Rule{}
	fromLine := map[int][]*Rule{} // also the rules of a declaration that starts there
	for _, m := range mutations {
		line := m.rule.Start.Line
		onLine[line] = append(onLine[line], &m.rule)
		fromLine[line] = append(fromLine[line], &m.rule)
		if m.header.Line != line {
			fromLine[m.header.Line] = append(fromLine[m.header.Line], &m.rule)
		}
	}
	var all []*exemption
	for _, c := range slices.Backward(src.comments) {
		rules := onLine[c.pos.Line]
		if c.own && rules == nil {
			rules = fromLine[c.pos.Line+1]
			fromLine[c.pos.Line] = rules // for the comments above it
		}
		if text, ok := strings.CutPrefix(strings.TrimSpace(c.text), exemptionMark); ok {
			all = append(all, &exemption{at: src.place(c.pos), text: text, rules: rules})
		}
	}
	slices.Reverse(all)
	return all
}

// apply exempts the rules that the comment means. It returns what is wrong with the comment, or "".
// One that names no operand exempts only a sole untested rule, so that it cannot hide a later one.
func (e *exemption) apply() string {
	parts := exemptionForm.FindStringSubmatch(e.text)
	if parts == nil {
		return fmt.Sprintf("the exemption is not understood, or has no reason: write \"%[1]s: REASON\" or \"%[1]s `OPERAND`: REASON\"", exemptionMark)
	}
	if len(e.rules) == 0 {
		return "the exemption is not beside a rule: put it on the rule's line, or directly above"
	}
	operands := quotedOperand.FindAllString(parts[1], -1)
	if len(operands) == 0 {
		return exemptOne(e.rules, parts[2])
	}
	var problems []string
	for _, operand := range operands {
		named := slices.DeleteFunc(slices.Clone(e.rules), func(r *Rule) bool { return !r.isNamed(operand) })
		if len(named) == 0 {
			problems = append(problems, fmt.Sprintf("the exemption names %s, but the rules beside it are %s", operand, quoteRules(e.rules)))
		} else if exempt(named, parts[2]) == 0 {
			problems = append(problems, fmt.Sprintf("the exemption of %s is not needed: remove it", operand))
		}
	}
	return strings.Join(problems, "; ")
}

func exemptOne(rules []*Rule, reason string) (problem string) {
	untested := slices.DeleteFunc(slices.Clone(rules), func(r *Rule) bool { return !r.canBeExempt() })
	if len(untested) > 1 {
		return fmt.Sprintf("the exemption could mean %s: name the operand, as in \"%s `%s`: REASON\"", quoteRules(untested), exemptionMark, untested[0].Text)
	}
	if exempt(untested, reason) == 0 {
		return "the exemption is not needed: remove it"
	}
	return ""
}

// exempt returns the number of rules that were untested.
func exempt(rules []*Rule, reason string) int {
	n := 0
	for _, r := range rules {
		if r.canBeExempt() {
			r.Verdict = Exempt
			r.Reason = reason
			r.Proposal = nil
			n++
		}
	}
	return n
}

// canBeExempt includes redundant rules. They need no exemption, but one that they have must not pass
// to an operand that is added later.
func (r *Rule) canBeExempt() bool { return r.Verdict == Untested || r.Verdict == Redundant }

// isNamed accepts the operand in backticks, also with its operator, as the report quotes it.
func (r *Rule) isNamed(quoted string) bool {
	compact := func(text string) string { return strings.Join(strings.Fields(text), "") }
	return compact(quoted) == compact("`"+r.Text+"`") || strings.HasPrefix(compact(r.Change), compact(quoted))
}

func quoteRules(rules []*Rule) string {
	var texts []string
	for _, r := range rules {
		texts = append(texts, "`"+r.Text+"`")
	}
	return strings.Join(slices.Compact(texts), ", ")
}

// Package coverage finds the rules of a schema that no test protects.
//
// It measures by mutation. A rule is an operand of a permission, an "all" arrow, or a caveat. Its
// mutant is the schema without it, and the rule is tested if some expectation fails on that mutant.
//
// validation.go and openfga.go turn a test file into a Suite. rules.go lists the mutations of its
// syntax tree, measure.go runs them on the part of the schema that excerpt.go selects,
// proposals.go looks for the missing expectation in the file's relationships, cases.go for new
// relationships or a proof that the rule is redundant, and exemptions.go reads the comments that
// exempt a rule.
package coverage

import (
	"fmt"
	"math"

	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Kind is what a rule does. A mistake in any but a Grant gives access to too many.
type Kind string

// The kinds of rules, in the order of a Report.
const (
	Exclusion    Kind = "exclusion"    // also an operand of a permission that something excludes
	Intersection Kind = "intersection" // also an "all" arrow
	Caveat       Kind = "caveat"
	Grant        Kind = "grant"
)

var kindOrder = []Kind{Exclusion, Intersection, Caveat, Grant}

// Verdict is the result of a rule's mutant in all suites.
type Verdict string

// Only Tested and Untested count.
const (
	Tested       Verdict = "tested"
	Untested     Verdict = "untested"
	Exempt       Verdict = "exempt"       // untested, with a comment that says why
	Redundant    Verdict = "redundant"    // the mutant answers every check alike, whatever the relationships
	Inconclusive Verdict = "inconclusive" // the mutant does not compile, or causes only errors
)

// Rule is one place of a schema that a test can protect.
type Rule struct {
	At         validationfile.Place
	Start, End syntax.Pos // in the text of the schema; only for its own language
	Kind       Kind
	Owner      string // "type#permission", or the name of a caveat
	Text       string // of the operand, or the name of a caveat
	Change     string // completes "no test fails if"
	Verdict    Verdict

	Reason   string    // why it is Exempt or Inconclusive, or why an Untested one has no Proposal
	Proposal *Proposal // only if it is Untested
}

// NoTestFile is the Reason of the rules of a schema without tests.
const NoTestFile = "no test file uses this schema"

// Sentence states the verdict.
func (r *Rule) Sentence() string {
	switch r.Verdict {
	case Tested:
		return "a test fails if " + r.Change
	case Redundant:
		return "no answer can change if " + r.Change
	case Inconclusive:
		return fmt.Sprintf("nothing can be measured if %s: %s", r.Change, r.Reason)
	}
	return "no test fails if " + r.Change
}

// Proposal is an expectation that holds today, and fails on the mutant of a rule.
type Proposal struct {
	File    string
	Section string // where it belongs in the file; "" for the end of a decision table
	Text    string // one line, in the format of the file

	// Relationships are lines to add with Text, unless that includes them or needs none. Their
	// objects occur in no suite and no other proposal, so they change no other answer.
	Relationships []string

	// RelationshipsFile is where they belong, or "" for the relationships in File.
	RelationshipsFile string
}

// Permission is the declaration of a permission.
type Permission struct {
	At   validationfile.Place
	Name string // "type#permission"
}

// Report is the coverage of the schemas of some suites.
type Report struct {
	Rules []*Rule // by Kind, then by place

	// NeverDenied are the permissions of which all expectations, if there are any, are grants. However
	// many of their rules are tested, they could grant to everyone.
	NeverDenied []Permission

	// Problems are the exemptions that are not needed or not understood.
	Problems []validationfile.Problem

	hasTests bool
}

// Count returns the number of rules with a verdict.
func (r *Report) Count(v Verdict) int {
	n := 0
	for _, rule := range r.Rules {
		if rule.Verdict == v {
			n++
		}
	}
	return n
}

// Percent returns the share of tested rules. It is rounded down to a tenth, so that 100 means all.
func (r *Report) Percent() float64 {
	tested := r.Count(Tested)
	counted := tested + r.Count(Untested)
	switch {
	case !r.hasTests:
		return 0
	case counted == 0:
		return 100
	}
	return math.Floor(float64(1000*tested)/float64(counted)) / 10
}

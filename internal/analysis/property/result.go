package property

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/witness"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Verdict is the outcome for a statement.
type Verdict uint8

// The verdicts.
const (
	unknown   Verdict = iota
	Proved            // for all relationships that satisfy the constraints and assumptions
	Assumed           // it is a valid assumption
	Refuted           // by an example that the engine has confirmed
	Undecided         // there is neither a proof nor an example
	Invalid           // it is mistyped, names what does not exist, or is vacuous
	Ignored           // it is mistyped, but the stored schema has it too
)

func (v Verdict) String() string {
	return [...]string{"unknown", "proved", "assumed", "refuted", "undecided", "invalid", "ignored"}[v]
}

// Result is the verdict on a statement. It has the names of the text, not the stored ones.
type Result struct {
	Statement schema.Statement
	Name      string // "" if it could not be read
	Verdict   Verdict

	Claims int      // of a proof: its pairs of a type and a permission of the pattern
	Needs  []string // of a proof, if requested: "constraint TYPE#NAME" and "assumption TYPE#NAME"

	Failed  []string // as TYPE or TYPE#PERMISSION: where it cannot apply, is refuted, or else is undecided
	Example *Example // for the first of a refutation

	// NeedsOwnAssumption means that it fails only because an assumption of the writer does not count.
	NeedsOwnAssumption bool

	offset      int // in the text of the statement
	reason      string
	assumptions []wording // of Needs
}

// Example is a subject and an object for which a property is false.
type Example struct {
	Resource, Subject engine.Object
	Relationships     []engine.Relationship
}

// Fails reports whether the result must stop a validation or a write.
func (r *Result) Fails() bool {
	return r.Verdict != Proved && r.Verdict != Assumed && r.Verdict != Ignored
}

func (r *Result) invalidate(f *fault) {
	r.Verdict = Invalid
	r.offset = f.offset
	r.reason = f.message
}

func (r *Result) refute(m *Model, s *statement, c claim, x *witness.Example) {
	plain := func(o engine.Object) engine.Object {
		return engine.Object{Type: strings.TrimPrefix(o.Type, m.Prefix), ID: o.ID}
	}
	r.Example = &Example{Resource: plain(x.Resource), Subject: plain(x.Subject.Object)}
	for _, stored := range x.Relationships {
		one := stored.Relationship
		one.Resource = plain(one.Resource)
		one.Relation = strings.TrimSuffix(one.Relation, directMark)
		one.Subject.Object = plain(one.Subject.Object)
		r.Example.Relationships = append(r.Example.Relationships, one)
	}
	first := s.operands[0].format(c.match)
	switch s.function.text {
	case implies:
		r.reason = fmt.Sprintf("on %s, %s has %s, but not %s", r.Example.Resource, r.Example.Subject, first, s.operands[1].format(c.match))
	case exclusive:
		r.reason = fmt.Sprintf("on %s, %s has both %s and %s", r.Example.Resource, r.Example.Subject, first, s.operands[1].format(c.match))
	default:
		r.reason = fmt.Sprintf("on %s, every %s has %s", r.Example.Resource, r.Example.Subject.Type, first)
	}
}

// Pos is where the result belongs in the statement's own file.
func (r *Result) Pos() syntax.Pos { return r.Statement.Pos.After(r.Statement.Text[:r.offset]) }

// Error returns Message as an error of the compiled text.
func (r *Result) Error() *syntax.Error { return r.Statement.Error(r.offset, r.Message()) }

// Message describes the result on one line.
func (r *Result) Message() string {
	if r.Verdict != Refuted {
		return r.Summary()
	}
	var given []string
	for _, one := range r.Example.Relationships {
		given = append(given, one.String())
	}
	if given == nil {
		return r.Summary() + ", without any relationship"
	}
	return r.Summary() + ", given " + strings.Join(given, ", ")
}

// Summary is Message without the relationships of an example.
func (r *Result) Summary() string {
	where := firstOf(r.Failed)
	switch r.Verdict {
	case Assumed:
		return fmt.Sprintf("%s is assumed", r.Name)
	case Refuted:
		return fmt.Sprintf("property %s is refuted for %s: %s", r.Name, where, r.reason)
	case Undecided:
		return fmt.Sprintf("property %s is undecided for %s, because %s; most such properties are false, so make the permission itself demand it, or else leave that out with except", r.Name, where, r.reason)
	case Invalid, Ignored:
		return strings.Join(slices.DeleteFunc([]string{"invalid statement", r.Name}, func(s string) bool { return s == "" }), " ") + ": " + r.reason
	}
	summary := fmt.Sprintf("property %s is proved", r.Name)
	if len(r.Needs) > 0 {
		summary += ", given " + strings.Join(r.Needs, ", ")
	}
	return summary
}

func firstOf(names []string) string {
	const shown = 5
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// Package property proves what the comments of a schema or an OpenFGA model state about all data:
//
//	property NAME[: TYPES] = implies(A, B) | exclusive(A, B) | private(A)             [except NAMES]
//	assume   NAME[: TYPES] = implies(A, B) | exclusive(A, B) | at_most_one(RELATIONS) [except NAMES]
//
// parse.go reads a statement, and claims.go expands its pattern into claims. hidden.go turns each claim
// into a permission that must be empty: A - B, A & B, or A for a subject that no relationship names.
// Package witness decides that. write.go has the rules that depend on the stored schema, and weaken.go
// compares the statements of two schemas.
package property

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/analysis/witness"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// maxSteps is the budget for all properties of a schema. It counts steps instead of time, so that
// a server and the command line agree.
const maxSteps = 200_000_000

// directMark ends the name of the relation that has the tuples of an OpenFGA relation.
const directMark = ":"

// Model is a schema or an OpenFGA model with its statements.
type Model struct {
	Schema     *schema.Schema
	Statements []schema.Statement // with the names of the text

	// Prefix begins the types of an OpenFGA model, and is "" for a schema.
	Prefix string

	// Pause lets a server run other calls during a proof; see witness.Prover.
	Pause func(context.Context) error

	Write

	renamed func(t *schema.Type, name string) bool // names that a path must not use; may be nil
}

// Of returns the model of a schema.
func Of(s *schema.Schema) *Model { return &Model{Schema: s, Statements: s.Statements()} }

func (m *Model) isOpenFGA() bool { return m.Prefix != "" }

func (m *Model) typeName(t *schema.Type) string { return strings.TrimPrefix(t.Name, m.Prefix) }

// Check returns a syntax.ErrorList unless all properties of a schema are proved, or the error of ctx.
func Check(ctx context.Context, s *schema.Schema) error { return Of(s).Check(ctx) }

// Check returns an error with the places of the statements that fail, or the error of ctx. For a
// schema, that is a syntax.ErrorList.
func (m *Model) Check(ctx context.Context) error {
	failed, err := m.Failures(ctx)
	if err != nil {
		return err
	}
	if m.isOpenFGA() {
		var all []error
		for _, r := range failed {
			all = append(all, fmt.Errorf("%s:%d:%d: %s", r.Statement.File, r.Pos().Line, r.Pos().Column, r.Message()))
		}
		return errors.Join(all...)
	}
	var faults syntax.ErrorList
	for _, r := range failed {
		faults = append(faults, r.Error())
	}
	faults.Sort()
	return faults.Err()
}

// Failures returns the first results that must stop a write. The only error is that of ctx.
func (m *Model) Failures(ctx context.Context) ([]*Result, error) {
	results, err := m.Prove(ctx, false)
	if err == nil && m.Owns != nil {
		err = m.doubtOwnAssumptions(ctx, results)
	}
	if err != nil {
		return nil, err
	}
	failed := slices.DeleteFunc(results, func(r *Result) bool { return !r.Fails() })
	return failed[:min(len(failed), syntax.MaxErrors)], nil
}

// goal is a valid statement, with the sets of its claims.
type goal struct {
	*resolved
	result   *Result
	claims   []witness.Claim
	operands [][]witness.Set // by claim
}

// Prove returns a result for each statement. With needs, a proof also names its premises. The only
// error is that of ctx.
func (m *Model) Prove(ctx context.Context, needs bool) ([]*Result, error) {
	if len(m.Statements) == 0 {
		return nil, nil
	}
	results := make([]*Result, len(m.Statements))
	for i, source := range m.Statements {
		results[i] = &Result{Statement: source}
	}
	var t *theory
	for t == nil { // each failure invalidates a statement
		if !slices.ContainsFunc(results, func(r *Result) bool { return r.Verdict != Invalid }) {
			return results, nil
		}
		t = m.newTheory(results)
	}
	prover := witness.NewProver(t.schema, t.premises, m.isOpenFGA(), maxSteps)
	prover.Pause = m.Pause
	for _, g := range t.goals {
		m.decide(ctx, prover, g)
	}
	for _, g := range t.goals { // last, so that its steps change no verdict
		if needs && g.result.Verdict == Proved {
			t.credit(g.result, prover.Needs(ctx, g.claims))
		}
	}
	return results, ctx.Err()
}

// theory is a schema with what is known and what is to be proved about it.
type theory struct {
	schema   *schema.Schema
	goals    []*goal
	premises []witness.Premise
	sources  []origin // one for each premise
}

// origin is a constraint or an assumption on one type.
type origin struct {
	name       string
	assumption wording // zero for a constraint
}

func (t *theory) assume(source origin, premise witness.Premise) {
	t.premises = append(t.premises, premise)
	t.sources = append(t.sources, source)
}

// credit names the premises of a proof.
func (t *theory) credit(r *Result, premises []int) {
	for _, i := range premises {
		r.Needs = append(r.Needs, t.sources[i].name)
		r.assumptions = append(r.assumptions, t.sources[i].assumption)
	}
	slices.Sort(r.Needs)
	r.Needs = slices.Compact(r.Needs)
}

// newTheory takes the statements that are not invalid yet. It returns nil if the compiler has refused one.
func (m *Model) newTheory(results []*Result) *theory {
	t := &theory{}
	e := m.extend()
	e.addConstraints(t)
	named := map[[2]string]bool{}
	claims := 0
	for i, result := range results {
		if result.Verdict == Invalid {
			continue
		}
		r := m.admit(result)
		if r == nil {
			continue
		}
		key := [2]string{result.Statement.Type, r.name.text}
		claims += len(r.claims)
		f := checkPlace(r, named[key], claims)
		named[key] = true
		if f != nil {
			result.invalidate(f)
			continue
		}
		e.line = i + 1
		e.addStatement(t, r, result)
	}
	var err error
	t.schema, err = e.compile()
	if err != nil {
		m.blame(results, err)
		return nil
	}
	return t
}

func checkPlace(r *resolved, isRepeated bool, claims int) *fault {
	switch {
	case isRepeated:
		return faultAt(r.name, "an earlier statement has the name %s: rename one", syntax.Quote(r.name.text))
	case claims > maxClaims:
		return faultAt(r.name, "the statements concern more than %d permissions together: narrow their patterns", maxClaims)
	}
	return nil
}

// blame invalidates the statements whose hidden permissions break a rule, such as an arrow over a
// wildcard. If the error names none, as for a limit, it invalidates all.
func (m *Model) blame(results []*Result, err error) {
	faults, _ := errors.AsType[syntax.ErrorList](err)
	blamed := false
	for _, e := range faults {
		if i := e.Pos.Line - 1; i >= 0 && i < len(results) && results[i].Verdict != Invalid {
			results[i].invalidate(&fault{message: strings.ReplaceAll(e.Msg, m.Prefix, "")})
			blamed = true
		}
	}
	if blamed {
		return
	}
	for _, r := range results {
		r.invalidate(&fault{message: "the statements exceed a limit of the schema: " + err.Error()})
	}
}

// addConstraints adds those that the store enforces, and that a proof can use.
func (e *extension) addConstraints(t *theory) {
	for _, typ := range e.Schema.Types() {
		for _, c := range typ.Constraints {
			source := origin{name: fmt.Sprintf("constraint %s#%s", typ.Name, c.Name)}
			if c.Kind == schema.AtMostOne {
				t.assume(source, witness.AtMostOne(typ.Name, c.Relations[0].Name))
			}
			if c.Kind == schema.Exclusive {
				e.addExclusive(t, source, typ, c.Relations)
			}
		}
	}
}

// addExclusive omits relations with wildcards or usersets: the constraint compares the subjects of
// relationships, not the objects that those stand for.
func (e *extension) addExclusive(t *theory, source origin, typ *schema.Type, relations []*schema.Relation) {
	var earlier *expr // the union of the plain relations so far
	for _, r := range relations {
		if slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Wildcard || a.Relation != nil }) {
			continue
		}
		name := &expr{path: []step{{word: word{text: r.Name}}}}
		if earlier == nil {
			earlier = name
			continue
		}
		t.assume(source, witness.Premise{Claim: witness.Claim{Set: e.add(claim{typ: typ}, &expr{op: '&', x: name, y: earlier})}})
		earlier = &expr{op: '+', x: earlier, y: name}
	}
}

func (e *extension) addStatement(t *theory, r *resolved, result *Result) {
	g := &goal{resolved: r, result: result}
	for _, c := range r.claims {
		source := origin{"assumption " + e.typeName(c.typ) + "#" + r.name.text, wordingOf(result.Statement)}
		if r.function.text == atMostOne {
			var names []string
			for _, operand := range r.operands {
				relation, _ := e.stored(c.typ, operand.path[0].word, operand.path[0].text)
				names = append(names, relation.Name)
			}
			t.assume(source, witness.AtMostOne(c.typ.Name, names...))
			continue
		}
		claim := witness.Claim{Set: e.add(c, r.violation()), Subjects: r.subjectTypes, Anonymous: r.function.text == private}
		if r.assumed {
			t.assume(source, witness.Premise{Claim: claim})
			continue
		}
		var operands []witness.Set
		for _, operand := range r.mustBeInhabited() {
			operands = append(operands, e.add(c, operand))
		}
		g.claims = append(g.claims, claim)
		g.operands = append(g.operands, operands)
	}
	if r.assumed {
		result.Verdict = Assumed
	} else {
		t.goals = append(t.goals, g)
	}
}

// violation is the set of the subjects for which a statement is false.
func (s *statement) violation() *expr {
	switch s.function.text {
	case implies:
		return &expr{op: '-', x: s.operands[0], y: s.operands[1]}
	case exclusive:
		return &expr{op: '&', x: s.operands[0], y: s.operands[1]}
	}
	return s.operands[0]
}

// mustBeInhabited returns the operands without whose subjects a statement holds for no good reason.
func (s *statement) mustBeInhabited() []*expr {
	if s.function.text == exclusive {
		return s.operands
	}
	return s.operands[:1]
}

// decide sets the verdict of a property.
func (m *Model) decide(ctx context.Context, prover *witness.Prover, g *goal) {
	result := g.result
	for i, c := range g.resolved.claims {
		proof := prover.Prove(ctx, g.claims[i])
		switch {
		case proof.Example != nil && result.Verdict != Refuted:
			result.Verdict = Refuted
			result.Failed = []string{m.about(c)}
			result.refute(m, g.statement, c, proof.Example)
		case proof.Example != nil:
			result.Failed = append(result.Failed, m.about(c))
		case proof.Undecided != "" && result.Verdict != Refuted:
			result.Verdict = Undecided
			result.Failed = append(result.Failed, m.about(c))
			result.reason = proof.Undecided
		}
	}
	if result.Verdict != unknown {
		return
	}
	result.Verdict = Proved
	result.Claims = len(g.claims)
	if f := g.checkMeaningful(ctx, prover); f != nil {
		result.invalidate(f)
	}
}

func (m *Model) about(c claim) string {
	if c.match == "" {
		return m.typeName(c.typ)
	}
	return m.typeName(c.typ) + "#" + c.match
}

// checkMeaningful refuses a property that is proved only because it concerns nobody. That includes
// assumptions that contradict each other.
func (g *goal) checkMeaningful(ctx context.Context, prover *witness.Prover) *fault {
	isTautology := true
	for i, c := range g.resolved.claims {
		if g.function.text == implies && g.resolved.operands[0].format(c.match) == g.resolved.operands[1].format(c.match) {
			continue
		}
		isTautology = false
		for _, subjectType := range prover.Subjects(witness.Claim{Set: g.operands[i][0], Subjects: g.subjectTypes}) {
			isEmpty := func(set witness.Set) bool {
				return prover.Proves(ctx, witness.Claim{Set: set, Subjects: []string{subjectType}})
			}
			if !slices.ContainsFunc(g.operands[i], isEmpty) {
				return nil
			}
		}
	}
	first := g.resolved.operands[0].format("")
	switch {
	case isTautology:
		return faultAt(g.function, "it is vacuous, because both operands are the same")
	case g.function.text == exclusive:
		return faultAt(g.function, "it is vacuous, because no type of subjects that it concerns can have both %s and %s; "+
			"if an object has only one of two links, write: assume NAME = at_most_one(A, B)", first, g.resolved.operands[1].format(""))
	}
	return faultAt(g.function, "it is vacuous, because no subject that it concerns can have %s", first)
}

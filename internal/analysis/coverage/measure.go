package coverage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Options are the settings of Measure. All are optional.
type Options struct {
	// RealPath returns the same text for all names of one file.
	RealPath func(string) string

	// Progress is called after each rule.
	Progress func(done, total int)

	// CaseTime limits the time that all searches for new relationships take together. Rules for which
	// none is left are Untested, even if they are redundant.
	CaseTime time.Duration
}

// sharedRule is a rule with its mutation in each suite that has it.
type sharedRule struct {
	*Rule
	uses []ruleUse
}

type ruleUse struct {
	run      *run
	mutation *mutation
}

// Measure returns the coverage of the suites' schemas. The error is that of ctx.
func Measure(ctx context.Context, suites []*Suite, o Options) (*Report, error) {
	if o.RealPath == nil {
		o.RealPath = func(path string) string { return path }
	}
	report := &Report{}
	var runs []*run
	for _, s := range withoutCopies(suites) {
		r, err := newRun(ctx, s)
		if err != nil {
			return nil, err
		}
		runs = append(runs, r)
		report.hasTests = report.hasTests || len(r.about) > 0
	}
	rules, exemptions := share(runs, o.RealPath)
	report.NeverDenied = neverDenied(rules)
	cases := &caseMaker{names: newCaseNames(suites), timeLeft: cmp.Or(o.CaseTime, math.MaxInt64)}
	for i, rule := range rules {
		rule.measure(ctx, cases)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		report.Rules = append(report.Rules, rule.Rule)
		if o.Progress != nil {
			o.Progress(i+1, len(rules))
		}
	}
	for _, e := range exemptions {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if problem := e.apply(); problem != "" {
			report.Problems = append(report.Problems, validationfile.Problem{At: e.at, Msg: problem})
		}
	}
	slices.SortStableFunc(report.Rules, func(a, b *Rule) int {
		return cmp.Or(cmp.Compare(slices.Index(kindOrder, a.Kind), slices.Index(kindOrder, b.Kind)),
			cmp.Compare(a.At.File, b.At.File), cmp.Compare(a.At.Line, b.At.Line), cmp.Compare(a.At.Column, b.At.Column))
	})
	return report, nil
}

// withoutCopies omits each OpenFGA model without tests that equals one with tests, as the source of a
// model in JSON does.
func withoutCopies(suites []*Suite) []*Suite {
	return slices.DeleteFunc(slices.Clone(suites), func(s *Suite) bool {
		return s.engine.OpenFGA && !s.takesCases() && slices.ContainsFunc(suites, func(tested *Suite) bool {
			return tested.takesCases() && len(schema.Diff(tested.engine.Schema, s.engine.Schema)) == 0
		})
	})
}

// share returns each rule and each exemption once, however many suites include its file.
func share(runs []*run, realPath func(string) string) (rules []*sharedRule, exemptions []*exemption) {
	type ruleKey struct {
		file, change string
		pos          syntax.Pos
	}
	byKey := map[ruleKey]*sharedRule{}
	seenFiles := map[string]bool{}
	for _, r := range runs {
		files := map[*source]string{}
		for _, src := range r.sources {
			files[src] = realPath(src.file)
		}
		added := map[*source][]*mutation{}
		for _, m := range r.mutations() {
			key := ruleKey{files[m.source], m.rule.Change, m.rule.Start}
			rule := byKey[key]
			if rule == nil {
				m.rule.At = m.source.place(m.rule.Start)
				rule = &sharedRule{Rule: &m.rule}
				byKey[key] = rule
				rules = append(rules, rule)
				added[m.source] = append(added[m.source], m)
			}
			if m.rule.Kind == Exclusion { // only some schemas that import it may exclude it
				rule.Kind = Exclusion
			}
			rule.uses = append(rule.uses, ruleUse{r, m})
		}
		for _, src := range r.sources {
			if !seenFiles[files[src]] {
				seenFiles[files[src]] = true
				exemptions = append(exemptions, exemptionsOf(src, added[src])...)
			}
		}
	}
	return rules, exemptions
}

// neverDenied returns the permissions of some rules that no expectation of any suite denies.
func neverDenied(rules []*sharedRule) []Permission {
	var all []Permission
	var last *syntax.Permission
	for _, rule := range rules {
		m := rule.uses[0].mutation
		if m.permission == nil || m.permission == last {
			continue
		}
		last = m.permission
		if !slices.ContainsFunc(rule.uses, ruleUse.isDenied) {
			all = append(all, Permission{At: m.source.place(m.header), Name: rule.Owner})
		}
	}
	return all
}

func (u ruleUse) isDenied() bool {
	for _, permission := range u.mutation.changed {
		if slices.ContainsFunc(u.run.about[permission], fixtureExpectation.denies) {
			return true
		}
	}
	return false
}

// measure sets the verdict, and the proposal of an untested rule.
func (r *sharedRule) measure(ctx context.Context, cases *caseMaker) {
	r.Verdict = Untested
	mutants := make([]*schema.Schema, len(r.uses))
	for i, use := range r.uses {
		var failed bool
		var err error
		mutants[i], failed, err = use.run.test(ctx, use.mutation)
		if failed {
			r.Verdict = Tested
			r.Reason = ""
			return
		}
		if err != nil && r.Verdict == Untested {
			r.Verdict = Inconclusive
			r.Reason = err.Error()
		}
	}
	if r.Verdict == Untested {
		r.propose(ctx, mutants, cases)
	}
}

// run is the state of one suite while it is measured.
type run struct {
	*Suite
	about map[*schema.Relation][]fixtureExpectation
	kinds map[*schema.Relation][]subjectKind

	declarations string // the same for suites with the same relations and permissions

	// The rules of one permission follow each other, so only the last results are kept.
	lastChanged *schema.Relation
	affected    []*schema.Relation
	excerpt     *syntax.File           // for affected
	original    *schema.Schema         // of excerpt; nil until it is needed
	holders     map[holdersKey]holders // in the schema
}

type fixtureExpectation struct {
	fixture *fixture
	*expectation
}

// newRun asks the schema for the answers that the mutants must keep.
func newRun(ctx context.Context, s *Suite) (*run, error) {
	r := &run{Suite: s, about: map[*schema.Relation][]fixtureExpectation{}, kinds: map[*schema.Relation][]subjectKind{}}
	var declarations strings.Builder
	for _, relation := range s.engine.Schema.Relations() {
		declarations.WriteString(relation.Type.Name + " " + relation.Declaration() + "\n")
	}
	r.declarations = declarations.String()
	for _, f := range s.fixtures {
		for _, x := range f.expectations {
			var err error
			x.answer, err = x.ask(ctx, s.engineOf(f, s.engine.Schema))
			if err == nil { // otherwise no mutant can make it fail
				r.about[x.about] = append(r.about[x.about], fixtureExpectation{f, x})
			}
		}
	}
	return r, ctx.Err()
}

func (s *Suite) engineOf(f *fixture, compiled *schema.Schema) engine.Engine {
	e := s.engine
	e.Schema = compiled
	e.Reader = f.reader
	return e
}

// test returns the mutant of a mutation, and the results of fails. An error may be the excerpt's, as for
// a check whose subject is a userset outside it, so the whole schema then decides.
func (r *run) test(ctx context.Context, m *mutation) (mutant *schema.Schema, failed bool, err error) {
	r.affectedBy(m)
	for _, tree := range []*syntax.File{r.excerpt, r.tree} {
		mutant, err = r.compile(tree, m)
		if err == nil {
			failed, err = r.fails(ctx, m, mutant)
		}
		if err == nil {
			break
		}
	}
	return mutant, failed, err
}

// unchanged returns the excerpt for the last mutation, without that.
func (r *run) unchanged() (*schema.Schema, error) {
	var err error
	if r.original == nil {
		r.original, err = r.compile(r.excerpt, &mutation{})
	}
	return r.original, err
}

// compile returns the mutant of a tree.
func (r *run) compile(tree *syntax.File, m *mutation) (*schema.Schema, error) {
	if m.permission != nil {
		original := m.permission.Expr
		m.permission.Expr = m.expression()
		defer func() { m.permission.Expr = original }()
	}
	mutant, err := schema.CompileTree(tree, schema.Options{Caveats: compiledCaveats{r.engine.Schema, m.caveat}})
	if faults, ok := errors.AsType[syntax.ErrorList](err); ok {
		return nil, fmt.Errorf("the result does not compile: %s", faults[0].Msg)
	}
	return mutant, err
}

// fails reports whether an expectation fails on a mutant. If none does, it returns the first error.
func (r *run) fails(ctx context.Context, m *mutation, mutant *schema.Schema) (failed bool, first error) {
	for _, relation := range r.affectedBy(m) {
		for _, x := range r.about[relation] {
			answer, err := x.ask(ctx, r.engineOf(x.fixture, mutant))
			if err == nil && answer != x.answer {
				return true, nil
			}
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			if err != nil && first == nil {
				first = fmt.Errorf("tests then end with errors: %w", err)
			}
		}
	}
	return false, first
}

// affectedBy returns the changed relations, whose expectations are the most likely to fail, and then
// those that depend on them.
func (r *run) affectedBy(m *mutation) []*schema.Relation {
	if len(m.changed) == 1 && m.changed[0] == r.lastChanged {
		return r.affected
	}
	r.lastChanged = nil
	if len(m.changed) == 1 {
		r.lastChanged = m.changed[0]
	}
	r.holders = map[holdersKey]holders{}
	r.affected = slices.Clone(m.changed)
	seen := map[*schema.Relation]bool{}
	for _, changed := range m.changed {
		seen[changed] = true
	}
	for _, changed := range m.changed {
		for _, user := range r.engine.Schema.NeededBy(changed) {
			if !seen[user] {
				seen[user] = true
				r.affected = append(r.affected, user)
			}
		}
	}
	r.excerpt = r.excerptFor(r.affected)
	r.original = nil
	return r.affected
}

// compiledCaveats reuses the programs of a schema, and makes one of them always true.
type compiledCaveats struct {
	of         *schema.Schema
	alwaysTrue string
}

// CompileCaveat implements schema.CaveatCompiler.
func (c compiledCaveats) CompileCaveat(name string, _ []schema.Param, _ string) (schema.Program, []schema.CaveatFault) {
	program := c.of.Caveat(name).Program
	if name == c.alwaysTrue {
		return alwaysTrue{program}, nil
	}
	return program, nil
}

// alwaysTrue keeps the parameters of a caveat, so that stored contexts remain valid.
type alwaysTrue struct{ schema.Program }

// Evaluate implements schema.Program. A missing parameter still makes it unknown, so that only an
// expectation under which the caveat is false can tell the two apart.
func (p alwaysTrue) Evaluate(stored, request map[string]any) (schema.Verdict, []string, error) {
	if verdict, missing, err := p.Program.Evaluate(stored, request); err == nil && verdict == schema.Unknown {
		return verdict, missing, nil
	}
	return schema.True, nil, nil
}

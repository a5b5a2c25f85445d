package store

import (
	"context"

	"github.com/pemba-authz/pemba/engine"
)

// The limits of validating the guards of a transaction. They must not change: all
// nodes that apply a transaction must come to the same result.
const (
	MaxGuards       = 16
	guardDepth      = 50
	guardReads      = 10_000_000 // for each guard, as for a check
	guardCaveatCost = 10_000_000 // the default for checks
)

// guards checks the permission guards in the state before the transaction.
func (v *validator) guards() error {
	if len(v.tx.Guards) == 0 {
		return nil
	}
	if len(v.tx.Guards) > MaxGuards {
		return &TooManyGuardsError{Count: len(v.tx.Guards), Limit: MaxGuards}
	}
	if v.previous == nil {
		return ErrNoSchema
	}
	for i := range v.tx.Guards {
		if err := v.guard(&v.tx.Guards[i]); err != nil {
			return err
		}
	}
	return nil
}

// guard checks one guard. By the old rules, a caveat that cannot be evaluated
// refuses the transaction whenever the walk reaches it, even if the answer does not
// depend on it.
func (v *validator) guard(g *Guard) error {
	e := v.guardEngine(g, stateReader{v.view})
	answer, err := e.Check(context.Background(), g.Resource, g.Permission, g.Subject)
	if err != nil {
		return err
	}
	if answer.State != g.wanted() {
		return &GuardError{Guard: *g, State: answer.State, Missing: answer.Missing}
	}
	return nil
}

func (v *validator) guardEngine(g *Guard, r engine.Reader) engine.Engine {
	e := engine.Engine{
		Schema: v.previous, Reader: r, Now: v.now, Context: g.Context,
		Limits: engine.Limits{Depth: guardDepth, Reads: guardReads, CaveatCost: guardCaveatCost}, Strict: v.tx.OldRules, RejectCycles: true,
	}
	if v.tx.OldGuards || v.tx.OldRules {
		useOldGuardRules(&e)
	}
	return e
}

// wanted returns the answer that the guard requires.
func (g *Guard) wanted() engine.State {
	if g.Must {
		return engine.Yes
	}
	return engine.No
}

// stateReader reads a revision without the graph, because the number of reads for a
// guard must not depend on whether a member has one.
type stateReader struct{ view view }

// Find implements engine.Reader.
func (r stateReader) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	return r.view.find(resource, relation, subject)
}

// Subjects implements engine.Reader.
func (r stateReader) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	return built(r.view.page(sectionPrefix(nil, resource, relation, subjectType, subjectRelation), after, pageSize))
}

// Resources implements engine.Reader.
func (r stateReader) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	return built(r.view.page(holdersPrefix(nil, subject, resourceType, relation), after, pageSize))
}

package validationfile

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Outcome is the result of one claim or set.
type Outcome struct {
	At      Place
	Name    string // text of the claim, or the name of the set
	Failure string // "" if the claim or set passed
	Took    time.Duration

	Claim    *Claim // nil for a set
	Answered bool   // Answer is valid
	Answer   engine.Answer

	Set             *SetClaim // nil for a claim
	Found           []string  // lines of the actual set
	Absent, Surplus []string  // lines that were expected but not found, and found but not expected
}

// Run checks the claims and sets of a suite without errors, one after the other. e
// must use the schema and relationships of the suite. A check that fails makes its
// claim fail. Run returns an error, and stops, only if the context has ended.
func (s *ValidationFile) Run(ctx context.Context, e engine.Engine) iter.Seq2[Outcome, error] {
	return func(yield func(Outcome, error) bool) {
		add := func(judge func() (Outcome, error)) bool {
			start := time.Now()
			o, err := judge()
			o.Took = time.Since(start)
			return yield(o, err) && err == nil
		}
		for i := range s.Claims {
			if !add(func() (Outcome, error) { return s.Claims[i].evaluate(ctx, e) }) {
				return
			}
		}
		for i := range s.Sets {
			if !add(func() (Outcome, error) { return s.Sets[i].evaluate(ctx, e) }) {
				return
			}
		}
	}
}

// Engine returns an engine for the schema and relationships of the suite.
func (s *ValidationFile) Engine(now time.Time) engine.Engine {
	return engine.Engine{Schema: s.Schema, Reader: engine.NewMemory(s.Relationships...), Now: now}
}

func (c *Claim) evaluate(ctx context.Context, e engine.Engine) (Outcome, error) {
	e.Context = c.Context
	o := Outcome{At: c.At, Name: c.Text, Claim: c}
	answer, err := e.Check(ctx, c.Resource, c.Permission, c.Subject)
	if ctx.Err() != nil {
		return o, ctx.Err()
	}
	if err != nil {
		o.Failure = err.Error()
		return o, nil
	}
	o.Answered = true
	o.Answer = answer
	if answer.State != c.Want {
		o.Failure = fmt.Sprintf("expected %s, got %s", Word(c.Want), Describe(answer))
	}
	return o, nil
}

// evaluate compares the expected set with the actual one.
func (c *SetClaim) evaluate(ctx context.Context, e engine.Engine) (Outcome, error) {
	o := Outcome{At: c.At, Name: c.Resource.String() + "#" + c.Permission, Set: c}
	found, err := e.Found(ctx, c.Resource, c.Permission)
	if ctx.Err() != nil {
		return o, ctx.Err()
	}
	if err != nil {
		o.Failure = err.Error()
		return o, nil
	}
	o.Absent, o.Surplus = compareFound(c.Want, found)
	for _, f := range found {
		o.Found = append(o.Found, foundText(f))
	}
	if len(o.Absent)+len(o.Surplus) > 0 {
		o.Failure = fmt.Sprintf("the set differs: %d expected but not found, %d found but not expected", len(o.Absent), len(o.Surplus))
	}
	return o, nil
}

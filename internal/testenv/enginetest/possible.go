package enginetest

import (
	"errors"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
)

// possible is a set of outcomes, with a bit for each of No, Conditional and Yes. A
// caveat that cannot be evaluated could have had any result, so a question that
// depends on it has several possible outcomes. Other questions have one.
type possible uint8

const anything = possible(1<<No | 1<<Conditional | 1<<Yes)

func only(o Outcome) possible { return 1 << o }

// possibly returns the possible results of a caveat with this outcome.
func possibly(o Outcome) possible {
	if o == Failed {
		return anything
	}
	return only(o)
}

func truth(b bool) possible {
	if b {
		return only(Yes)
	}
	return only(No)
}

// outcome returns the outcome if only one is possible, else Failed.
func (p possible) outcome() Outcome {
	for o := No; o <= Yes; o++ {
		if p == only(o) {
			return o
		}
	}
	return Failed
}

// combine applies f to every pair of possible outcomes.
func combine(a, b possible, f func(a, b Outcome) Outcome) possible {
	var out possible
	for x := No; x <= Yes; x++ {
		for y := No; y <= Yes; y++ {
			if a&only(x) != 0 && b&only(y) != 0 {
				out |= only(f(x, y))
			}
		}
	}
	return out
}

func either(a, b possible) possible {
	return combine(a, b, func(a, b Outcome) Outcome { return max(a, b) })
}

func both(a, b possible) possible {
	return combine(a, b, func(a, b Outcome) Outcome { return min(a, b) })
}

func without(a, b possible) possible {
	return combine(a, b, func(a, b Outcome) Outcome { return min(a, Yes-b) })
}

// Answered converts the answer of an engine into an Outcome. It returns errors that
// are not outcomes.
func Answered(s engine.State, err error) (Outcome, error) {
	var cycle *engine.CycleError
	var failed *caveat.EvalError
	switch {
	case errors.As(err, &cycle) && len(cycle.Path) > 0:
		return Cycle, nil
	case errors.As(err, &failed):
		return Failed, nil
	case err != nil:
		return No, err
	case s == engine.Yes:
		return Yes, nil
	case s == engine.Conditional:
		return Conditional, nil
	}
	return No, nil
}

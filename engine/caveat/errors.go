package caveat

import (
	"errors"
	"fmt"
	"strings"

	"cel.dev/cel-go/interpreter"
)

// ParamError reports a context that does not fit a caveat: a value of the wrong
// type or, under CheckContext with strict, a name that is not a parameter.
type ParamError struct {
	Caveat string
	Param  string // the parameter, and where in its value: p["key"][3]
	Want   string // the type; empty if there is no such parameter
	Got    string // the type of the value, and a short value itself
}

// Error says what is wrong on one line.
func (e *ParamError) Error() string {
	if e.Want == "" {
		return fmt.Sprintf("caveat %s has no parameter %s", e.Caveat, e.Param)
	}
	return fmt.Sprintf("caveat %s: parameter %s must be %s, not %s", e.Caveat, e.Param, e.Want, e.Got)
}

// EvalError reports a caveat whose evaluation failed: an index out of range, a
// missing key, a division by zero, or a limit (CostLimit or ValueLimit).
type EvalError struct {
	Caveat string
	Err    error
}

// Error names the caveat and the failure.
func (e *EvalError) Error() string {
	return fmt.Sprintf("evaluating caveat %s: %s", e.Caveat, shorten(e.Err.Error()))
}

// Unwrap returns the cause.
func (e *EvalError) Unwrap() error { return e.Err }

// ExceedsCost reports whether the evaluation was stopped at its cost limit.
func (e *EvalError) ExceedsCost() bool {
	_, ok := errors.AsType[costError](e.Err)
	return ok
}

// costError is the limit that an evaluation has exceeded.
type costError uint64

// Error must keep "costs more than", which the command line matches.
func (e costError) Error() string {
	return fmt.Sprintf("it costs more than %d units under this context", uint64(e))
}

// evalError explains which limit was reached when CEL cancels an evaluation.
func (p *program) evalError(with plan, err error) error {
	var cancelled interpreter.EvalCancelledError
	if errors.As(err, &cancelled) {
		switch cancelled.Cause {
		case interpreter.CostLimitExceeded:
			err = costError(with.cost)
			if with.setting != "" {
				err = fmt.Errorf("%w (set by %s)", err, with.setting)
			}
		case interpreter.MemoryLimitExceeded:
			err = fmt.Errorf("a value exceeds the limit of %d elements and characters", ValueLimit)
		}
	}
	return &EvalError{Caveat: p.name, Err: err}
}

// shorten cuts a message that contains a long value.
func shorten(msg string) string {
	const most = 300 // bytes
	if len(msg) <= most {
		return msg
	}
	return strings.ToValidUTF8(msg[:most], "") + "…"
}

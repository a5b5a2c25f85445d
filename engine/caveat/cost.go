package caveat

import (
	"cel.dev/cel-go/cel"

	"github.com/pemba-authz/pemba/schema"
)

// plan is a body prepared for one cost limit, which CEL fixes before the evaluation.
type plan struct {
	prog    cel.Program
	cost    uint64
	setting string // that sets the limit; "" if there is none
}

// EvaluateWithin is Evaluate with another cost limit, which its error attributes to setting.
// Requests share a program with the state machine, whose limit must not depend on a flag.
func (p *program) EvaluateWithin(cost uint64, setting string, stored, request map[string]any) (schema.Verdict, []string, error) {
	prog, ok := p.byCost.Load(cost)
	if !ok {
		var err error
		if prog, err = p.prepare(cost); err != nil {
			return schema.False, nil, &EvalError{Caveat: p.name, Err: err}
		}
		p.byCost.Store(cost, prog)
	}
	return p.evaluate(plan{prog.(cel.Program), cost, setting}, stored, request)
}

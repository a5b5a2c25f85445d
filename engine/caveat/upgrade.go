package caveat

import (
	"cel.dev/cel-go/common/types/ref"
)

// Old log entries are applied again by the rules of their cluster version, which accepted fewer values.

// CheckOld applies the rules of clusters before version 4, which refuse null among
// the items of a collection of any. Its errors are *ParamError.
func (p *program) CheckOld(context map[string]any) error {
	for _, param := range p.params {
		if v, ok := context[param.name]; ok {
			if _, bad := param.typ.before6.byOldRules()(v); bad != nil {
				return p.paramError(param, bad)
			}
		}
	}
	return nil
}

// byOldRules returns the conversion of clusters before version 4, which refuse null
// among the items of a collection of any.
func (p *paramType) byOldRules() func(v any) (ref.Val, *mismatch) {
	if p.old != nil {
		return p.old
	}
	return p.coerce
}

// CheckBefore6 refuses the values that clusters before version 6 refuse. As in Evaluate, a
// stored value hides that of the request. Its errors are *ParamError.
func (p *program) CheckBefore6(stored, request map[string]any) error {
	for _, param := range p.params {
		if v, ok := param.value(stored, request); ok {
			if _, bad := param.typ.before6.coerce(v); bad != nil {
				return p.paramError(param, bad)
			}
		}
	}
	return nil
}

package caveat

import (
	"math"
	"slices"
	"strconv"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/pemba-authz/pemba/schema"
)

// NewOpenFGA returns a Compiler for the conditions of OpenFGA's models, whose evaluation may
// cost at most costLimit. They differ from caveats in this:
//
//   - A condition is unknown while any parameter has no value, even if the others decide it.
//   - uint is CEL's uint, and any can be null.
//   - ipaddress("10.0.0.1") makes an address. Optional values and isSubtreeOf do not exist.
func NewOpenFGA(costLimit uint64) Compiler {
	return Compiler{openFGA: true, costLimit: costLimit, base: sync.OnceValues(func() (*cel.Env, error) {
		return cel.NewEnv(append(commonOptions(), ipAddressFunction())...)
	})}
}

// condition is a program by OpenFGA's rules.
type condition struct{ *program }

// Evaluate implements schema.Program.
func (c condition) Evaluate(stored, request map[string]any) (schema.Verdict, []string, error) {
	var missing []string
	for _, param := range c.params {
		_, isStored := stored[param.name]
		if _, isGiven := request[param.name]; !isStored && !isGiven {
			missing = append(missing, param.name)
		}
	}
	if missing != nil {
		slices.Sort(missing)
		return schema.Unknown, missing, nil
	}
	return c.program.Evaluate(stored, request)
}

// Uses implements schema.Program. A condition needs all its parameters.
func (c condition) Uses(name string) bool { return c.param(name) != nil }

// toCELUint converts to CEL's uint, whose range is twice that of toUint.
func toCELUint(v any) (ref.Val, *mismatch) {
	val, bad := toUint(v)
	if bad == nil {
		return types.Uint(val.(types.Int)), nil
	}
	if f, ok := v.(float64); ok && f >= math.MaxInt64 && f < math.MaxUint64 {
		return types.Uint(f), nil
	}
	text, _ := numeric(v)
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return types.Uint(n), nil
	}
	return nil, &mismatch{want: "uint", got: describe(v)}
}

// ipAddressFunction declares ipaddress(string).
func ipAddressFunction() cel.EnvOption {
	return cel.Function("ipaddress", cel.Overload("ipaddress_string", []*cel.Type{cel.StringType}, ipType(),
		cel.UnaryBinding(func(v ref.Val) ref.Val {
			text, _ := v.(types.String)
			if ip, ok := parseIP(string(text)); ok {
				return ip
			}
			return types.NewErr("%s is not an IP address", describe(string(text)))
		})))
}

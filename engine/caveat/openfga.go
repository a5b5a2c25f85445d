package caveat

import (
	"slices"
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
//   - uint is CEL's uint. openfga_values.go has the other conversions.
//   - An address with a zone is in no network.
//   - ipaddress("10.0.0.1") makes an address. Optional values and isSubtreeOf do not exist.
func NewOpenFGA(costLimit uint64) Compiler {
	return Compiler{openFGA: true, costLimit: costLimit, base: sync.OnceValues(func() (*cel.Env, error) {
		return cel.NewEnv(append(commonOptions(), inCIDRFunction(false), ipAddressFunction())...)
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

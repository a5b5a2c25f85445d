package openfga

import (
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
)

// contextCache converts the contexts of a call. The checks of an AuthZEN batch share a context, or
// its values, which must not be copied for each of them.
type contextCache struct {
	begun    bool // the first context is converted. It is not kept, because most calls have no other.
	contexts map[*structpb.Struct]map[string]any
	values   map[*structpb.Value]any
}

// convert is fgamodel.Values. The result must not be changed.
func (c *contextCache) convert(s *structpb.Struct) map[string]any {
	if len(s.GetFields()) == 0 {
		return nil
	}
	if !c.begun {
		c.begun = true
		return fgamodel.Values(s)
	}
	if known := c.contexts[s]; known != nil {
		return known
	}
	if c.contexts == nil {
		c.contexts = map[*structpb.Struct]map[string]any{}
		c.values = map[*structpb.Value]any{}
	}
	context := make(map[string]any, len(s.Fields))
	for name, v := range s.Fields {
		value, known := c.values[v]
		if !known {
			value = v.AsInterface()
			c.values[v] = value
		}
		context[name] = value
	}
	c.contexts[s] = context
	return context
}

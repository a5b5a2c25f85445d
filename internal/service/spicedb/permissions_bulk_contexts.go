package spicedb

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// bulkContext is a converted caveat context. Items with equal contexts have the same one.
type bulkContext struct{ values map[string]any }

// bulkValue is a converted field of a context. Equal fields have the same one.
type bulkValue struct {
	value  any
	number uint64 // unique in the request
	size   int    // encoded
}

// bulkContexts converts the contexts of a bulk check. Callers inside the process share a context, or
// its values, among thousands of items, so each message is read only once.
type bulkContexts struct {
	limit       int // bytes of one context
	contexts    map[*structpb.Struct]*bulkContext
	byFields    map[string]*bulkContext
	values      map[*structpb.Value]*bulkValue
	byEncodings map[string]*bulkValue
}

func (c *bulkContexts) convert(s *structpb.Struct) (*bulkContext, error) {
	if known := c.contexts[s]; known != nil || s == nil {
		return known, nil
	}
	if c.contexts == nil {
		c.contexts = map[*structpb.Struct]*bulkContext{}
		c.byFields = map[string]*bulkContext{}
		c.values = map[*structpb.Value]*bulkValue{}
		c.byEncodings = map[string]*bulkValue{}
	}
	var fields []byte
	size := len(s.ProtoReflect().GetUnknown())
	for _, name := range slices.Sorted(maps.Keys(s.Fields)) {
		v, err := c.convertValue(s.Fields[name])
		if err != nil {
			return c.convertAlone(s) // its error names the field
		}
		fields = protowire.AppendVarint(protowire.AppendString(fields, name), v.number)
		size += fieldSize(fieldSize(len(name)) + fieldSize(v.size))
	}
	if size > c.limit {
		return c.convertAlone(s) // its error names the limit
	}
	context := c.byFields[string(fields)]
	if context == nil {
		context = &bulkContext{values: make(map[string]any, len(s.Fields))}
		for name, v := range s.Fields {
			context.values[name] = c.values[v].value
		}
		c.byFields[string(fields)] = context
	}
	c.contexts[s] = context
	return context, nil
}

// fieldSize returns the size of a field with a tag of one byte and a content of that length.
func fieldSize(length int) int { return 1 + protowire.SizeBytes(length) }

// convertAlone converts a context without looking for an equal one.
func (c *bulkContexts) convertAlone(s *structpb.Struct) (*bulkContext, error) {
	if s == nil {
		return nil, nil
	}
	values, err := apiconv.ToContext(s, c.limit)
	return &bulkContext{values}, err
}

func (c *bulkContexts) convertValue(v *structpb.Value) (*bulkValue, error) {
	if known := c.values[v]; known != nil {
		return known, nil
	}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(v)
	if err != nil {
		return nil, err
	}
	converted := c.byEncodings[string(encoded)]
	if converted == nil {
		converted = &bulkValue{number: uint64(len(c.byEncodings)), size: len(encoded)}
		converted.value, err = apiconv.ToValue(v)
		if err != nil {
			return nil, err
		}
		c.byEncodings[string(encoded)] = converted
	}
	c.values[v] = converted
	return converted, nil
}

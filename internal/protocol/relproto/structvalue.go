package relproto

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/structpb"
)

// JSON values become google.protobuf.Value without rounding integers: a number beyond 2^53 also
// carries its text, in a field that other readers ignore.

// exactNumber is the extra field of google.protobuf.Value with the text of its
// number.
const exactNumber protowire.Number = 52_053

// MaxExact is the largest integer for which no other integer has the same
// double.
const MaxExact = 1<<53 - 1

// Number converts a number from JSON.
func Number(n json.Number) (*structpb.Value, error) {
	f, err := n.Float64()
	if err != nil {
		return nil, err
	}
	v := structpb.NewNumberValue(f)
	if math.Abs(f) > MaxExact {
		field := protowire.AppendTag(nil, exactNumber, protowire.BytesType)
		v.ProtoReflect().SetUnknown(protowire.AppendString(field, string(n)))
	}
	return v, nil
}

// ExactText returns the text of the number in the extra field of a value, or "".
func ExactText(v *structpb.Value) string {
	for rest := v.ProtoReflect().GetUnknown(); len(rest) > 0; {
		number, kind, n := protowire.ConsumeField(rest)
		if n < 0 {
			break
		}
		if number == exactNumber && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(rest)
			text, _ := protowire.ConsumeString(rest[tag:])
			return text
		}
		rest = rest[n:]
	}
	return ""
}

// Convert converts a value. number converts the numbers in it.
func Convert(v any, number func(json.Number) (*structpb.Value, error)) (*structpb.Value, error) {
	switch v := v.(type) {
	case json.Number:
		return number(v)
	case map[string]any:
		fields := make(map[string]*structpb.Value, len(v))
		for name, item := range v {
			var err error
			if fields[name], err = Convert(item, number); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		return structpb.NewStructValue(&structpb.Struct{Fields: fields}), nil
	case []any:
		values := make([]*structpb.Value, len(v))
		for i, item := range v {
			var err error
			if values[i], err = Convert(item, number); err != nil {
				return nil, fmt.Errorf("[%d]: %w", i, err)
			}
		}
		return structpb.NewListValue(&structpb.ListValue{Values: values}), nil
	}
	// Naming caveat.Rounded would link CEL into every program that uses the client.
	if r := reflect.ValueOf(v); r.Kind() == reflect.Float64 {
		return structpb.NewNumberValue(r.Float()), nil
	}
	return structpb.NewValue(v)
}

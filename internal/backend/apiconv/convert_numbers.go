package apiconv

import (
	"encoding/json"
	"iter"
	"math"
	"slices"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Numbers in caveat contexts.
//
// The numbers of a Struct are doubles, which hold integers exactly only up to 2^53.
// Beyond that, two different numbers can become the same double. So a value can
// also carry the text of its number, in an extra field that other readers ignore.
// If the text is missing, a double beyond 2^53 is accepted for a parameter of type
// double. It is refused for an integer parameter, with the advice to send the
// number as a string.

// numberOf returns the number of a value: a json.Number if the value has its text,
// a caveat.Rounded if the double may have been rounded, otherwise a float64.
func numberOf(v *structpb.Value) (any, error) {
	f := v.GetNumberValue()
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return nil, Invalid("%v is not a number that can be stored", f)
	}
	if text := relproto.ExactText(v); text != "" {
		return exactly(text, f)
	}
	if math.Abs(f) > relproto.MaxExact {
		return caveat.Rounded(f), nil
	}
	return f, nil
}

// stringOf returns the string s of a value, or a number if the string was made from
// one by readable or integerValue.
func stringOf(v *structpb.Value, s string) any {
	if text := relproto.ExactText(v); text != "" && text == s {
		if _, err := strconv.ParseFloat(text, 64); err == nil && json.Valid([]byte(text)) {
			return json.Number(text)
		}
	}
	return s
}

// exactly returns the exact number, after checking that text and double are the
// same number.
func exactly(text string, f float64) (json.Number, error) {
	var n json.Number
	if json.Unmarshal([]byte(text), &n) != nil || string(n) != text {
		return "", Invalid("%.60q is not a number", text)
	}
	if same, err := n.Float64(); err != nil || same != f {
		return "", Invalid("the exact number %.60s does not match its value %v", text, f)
	}
	return n, nil
}

// readable converts a stored number for a client that may not know the extra field.
// If its double would show another integer, the client gets the number as a string,
// which caveats accept as the same number.
func readable(n json.Number) (*structpb.Value, error) {
	exact, err := relproto.Number(n)
	if err != nil {
		return nil, err
	}
	f := exact.GetNumberValue()
	if math.Abs(f) <= relproto.MaxExact {
		return exact, nil
	}
	whole, err := strconv.ParseInt(string(n), 10, 64)
	// Clients print the shortest text that identifies a double.
	if err != nil || strconv.FormatFloat(f, 'f', -1, 64) == strconv.FormatInt(whole, 10) {
		return structpb.NewNumberValue(f), nil
	}
	text := structpb.NewStringValue(string(n))
	text.ProtoReflect().SetUnknown(exact.ProtoReflect().GetUnknown())
	return text, nil
}

// Writable converts a stored relationship so that a client without the extra field can write
// it back with the same meaning. That depends on the parameter: a large integer must be
// text, and a number of the type any must not.
func Writable(s *schema.Schema, r engine.Relationship) (*v1.Relationship, error) {
	out, err := FromRelationship(r)
	fields := out.GetOptionalCaveat().GetContext().GetFields()
	if err != nil || len(fields) == 0 || s.Caveat(r.Trait.Caveat) == nil {
		return out, err
	}
	for _, p := range s.Caveat(r.Trait.Caveat).Params {
		item := p.Type
		for item.Arg != nil {
			item = *item.Arg
		}
		switch v, stored := r.Trait.Context[p.Name]; {
		case stored && (item.Name == "int" || item.Name == "uint"):
			fields[p.Name], err = relproto.Convert(v, integerValue)
		case stored && item.Name == "any":
			fields[p.Name], err = relproto.Convert(v, relproto.Number)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// integerValue converts an integer, as text if it is beyond 2^53.
func integerValue(n json.Number) (*structpb.Value, error) {
	v, err := relproto.Number(n)
	if math.Abs(v.GetNumberValue()) > relproto.MaxExact {
		v.Kind = &structpb.Value_StringValue{StringValue: string(n)}
	}
	return v, err
}

// StructOf converts values from a JSON decoder to a struct. Numbers stay exact. It
// returns nil if there are no values.
func StructOf(values map[string]any) (*structpb.Struct, error) {
	if len(values) == 0 {
		return nil, nil
	}
	v, err := relproto.Convert(values, relproto.Number)
	return v.GetStructValue(), err
}

// Rounded reports whether a value contains a number that may have been rounded.
func Rounded(v any) bool {
	switch v := v.(type) {
	case caveat.Rounded:
		return true
	case map[string]any:
		for _, item := range v {
			if Rounded(item) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(v, Rounded)
	}
	return false
}

// OfUpdates returns an iterator over the relationships of updates.
func OfUpdates(updates []store.Update) iter.Seq[*engine.Relationship] {
	return func(yield func(*engine.Relationship) bool) {
		for i := range updates {
			if !yield(&updates[i].Relationship) {
				return
			}
		}
	}
}

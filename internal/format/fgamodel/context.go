package fgamodel

import (
	"encoding/base64"
	"encoding/json"
	"math"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/schema"
)

// OpenFGA limits a context as protobuf, but it is stored as JSON, which can be six times as
// large. So a context of more than packAbove bytes as JSON is stored as its protobuf in
// base64, under a key that no parameter can have.
const (
	packAbove = 40 << 10
	packedKey = ":protobuf"
)

// storedValues returns the context of a tuple as it is stored.
func storedValues(context *structpb.Struct) (map[string]any, error) {
	values := Values(context)
	if values == nil {
		return nil, nil
	}
	text, err := json.Marshal(keepDigits(values))
	if _, looksPacked := values[packedKey]; !looksPacked && len(text) <= packAbove {
		return values, err
	}
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(context)
	return map[string]any{packedKey: base64.StdEncoding.EncodeToString(data)}, err
}

// unpack returns the values of a stored context. One that is damaged stays packed, and so fits
// no condition.
func unpack(stored map[string]any) map[string]any {
	text, ok := stored[packedKey].(string)
	if !ok {
		return stored
	}
	context := &structpb.Struct{}
	if data, err := base64.StdEncoding.DecodeString(text); err != nil || proto.Unmarshal(data, context) != nil {
		return stored
	}
	return context.AsMap()
}

// unpacking is a condition that understands packed contexts.
type unpacking struct{ schema.Program }

// Evaluate implements schema.Program.
func (u unpacking) Evaluate(stored, request map[string]any) (schema.Verdict, []string, error) {
	return u.Program.Evaluate(unpack(stored), request)
}

// CheckContext implements schema.Program.
func (u unpacking) CheckContext(stored map[string]any, strict bool) error {
	return u.Program.CheckContext(unpack(stored), strict)
}

// keepDigits replaces large whole numbers by all their digits. JSON would store only those
// that identify the double, which an int parameter would read as another number.
func keepDigits(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key := range v {
			v[key] = keepDigits(v[key])
		}
	case []any:
		for i := range v {
			v[i] = keepDigits(v[i])
		}
	case float64:
		if size := math.Abs(v); size > 1<<53 && size <= 1<<64 {
			return json.Number(strconv.FormatFloat(v, 'f', 0, 64))
		}
	}
	return value
}

// Values returns the values of a context, nil if it has none.
func Values(context *structpb.Struct) map[string]any {
	if len(context.GetFields()) == 0 {
		return nil
	}
	return context.AsMap()
}

package apiconv

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/protocol/relproto"
)

// ToContext converts the caveat context of a request. limit is its largest size in
// bytes.
func ToContext(s *structpb.Struct, limit int) (map[string]any, error) {
	if s == nil {
		return nil, nil
	}
	if maxStructSize(s) > limit && proto.Size(s) > limit {
		return nil, Oversized("the request's caveat context has %d bytes; at most %d are allowed (--max-caveat-context-size of the server)", proto.Size(s), limit)
	}
	m, err := ToMap(s)
	if err != nil {
		return nil, fmt.Errorf("context: %w", err)
	}
	return m, nil
}

// maxValueOverhead bounds the bytes that a value needs besides its name and contents: four tags with
// their lengths, or a number.
const maxValueOverhead = 32

// maxStructSize returns an upper bound of proto.Size, which would need reflection.
func maxStructSize(s *structpb.Struct) int {
	size := len(s.ProtoReflect().GetUnknown())
	for name, v := range s.GetFields() {
		size += len(name) + maxValueSize(v)
	}
	return size
}

func maxValueSize(v *structpb.Value) int {
	size := maxValueOverhead + len(v.GetStringValue()) + len(v.ProtoReflect().GetUnknown())
	if s := v.GetStructValue(); s != nil {
		size += maxStructSize(s)
	}
	if list := v.GetListValue(); list != nil {
		size += len(list.ProtoReflect().GetUnknown())
		for _, item := range list.Values {
			size += maxValueSize(item)
		}
	}
	return size
}

// ToMap converts a struct, and returns nil if it has no fields. It refuses numbers
// that JSON cannot express.
func ToMap(s *structpb.Struct) (map[string]any, error) {
	if len(s.GetFields()) == 0 {
		return nil, nil
	}
	m := make(map[string]any, len(s.Fields))
	for name, v := range s.Fields {
		value, err := ToValue(v)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		m[name] = value
	}
	return m, nil
}

func ToValue(v *structpb.Value) (any, error) {
	switch k := v.GetKind().(type) {
	case *structpb.Value_NumberValue:
		return numberOf(v)
	case *structpb.Value_StringValue:
		return stringOf(v, k.StringValue), nil
	case *structpb.Value_BoolValue:
		return k.BoolValue, nil
	case *structpb.Value_StructValue:
		m, err := ToMap(k.StructValue)
		if m == nil && err == nil {
			m = map[string]any{}
		}
		return m, err
	case *structpb.Value_ListValue:
		list := make([]any, len(k.ListValue.GetValues()))
		for i, item := range k.ListValue.GetValues() {
			var err error
			if list[i], err = ToValue(item); err != nil {
				return nil, fmt.Errorf("[%d]: %w", i, err)
			}
		}
		return list, nil
	}
	return nil, nil
}

// FromMap converts stored values that come from ToMap. It returns nil for an empty
// map.
func FromMap(m map[string]any) (*structpb.Struct, error) {
	if len(m) == 0 {
		return nil, nil
	}
	v, err := relproto.Convert(m, readable)
	return v.GetStructValue(), err
}

// FromValue converts a value outside of caveat contexts. Its numbers become
// doubles.
func FromValue(v any) (*structpb.Value, error) {
	return relproto.Convert(v, func(n json.Number) (*structpb.Value, error) {
		f, err := n.Float64()
		return structpb.NewNumberValue(f), err
	})
}

// FromMetadata converts the metadata of a transaction. It returns nil if there is
// none.
func FromMetadata(m map[string]any) (*structpb.Struct, error) {
	if len(m) == 0 {
		return nil, nil
	}
	v, err := FromValue(m)
	return v.GetStructValue(), err
}

// ToMetadata converts the metadata of a transaction. limit is its largest size in
// bytes.
func ToMetadata(s *structpb.Struct, limit int) (map[string]any, error) {
	m, err := ToMap(s)
	if m == nil || err != nil {
		return nil, err
	}
	text, err := json.Marshal(m)
	if err != nil {
		return nil, Invalid("optional_transaction_metadata: %w", err)
	}
	if len(text) > limit {
		return nil, tooLargeMetadata(len(text), limit)
	}
	return m, nil
}

package apiconv

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

func TestContextLimitIsExact(t *testing.T) {
	long := strings.Repeat("x", 20_000)
	for name, enlarge := range map[string]func(*structpb.Struct, *structpb.ListValue){
		"name":           func(s *structpb.Struct, _ *structpb.ListValue) { s.Fields[long] = structpb.NewNumberValue(1) },
		"string":         func(_ *structpb.Struct, l *structpb.ListValue) { l.Values[0] = structpb.NewStringValue(long) },
		"unknown":        func(s *structpb.Struct, _ *structpb.ListValue) { s.ProtoReflect().SetUnknown([]byte(long)) },
		"list's unknown": func(_ *structpb.Struct, l *structpb.ListValue) { l.ProtoReflect().SetUnknown([]byte(long)) },
		"item's unknown": func(_ *structpb.Struct, l *structpb.ListValue) { l.Values[0].ProtoReflect().SetUnknown([]byte(long)) },
	} {
		list := &structpb.ListValue{Values: []*structpb.Value{structpb.NewBoolValue(true)}}
		inner := &structpb.Struct{Fields: map[string]*structpb.Value{"list": structpb.NewListValue(list)}}
		enlarge(inner, list)
		s := &structpb.Struct{Fields: map[string]*structpb.Value{"inner": structpb.NewStructValue(inner)}}
		if _, err := ToContext(s, proto.Size(s)); err != nil {
			t.Errorf("%s, at the limit: %v", name, err)
		}
		if _, err := ToContext(s, proto.Size(s)-1); err == nil {
			t.Errorf("%s: a byte too many is accepted", name)
		}
	}
}

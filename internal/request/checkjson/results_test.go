package checkjson

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// filler sets fields by reflection, so that it also finds those that a later API adds.
type filler struct{ *rand.Rand }

func (f filler) text() (text string) {
	parts := []string{"a", "doc:1", `"`, `\`, "/", " ", "<", ">", "&", "\b", "\f", "\n", "\r", "\t", "\x00", "\x1f", "\x7f", "é", "€", "\u2028", "\u2029", "\ufffd", "😀"}
	for range f.IntN(3) {
		text += parts[f.IntN(len(parts))]
	}
	if f.IntN(500) == 0 {
		text += "\xff"
	}
	return text
}

func (f filler) fill(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		switch {
		case f.IntN(5) == 0, depth > 7 && field.Message() != nil:
		case field.IsMap():
			entries := m.Mutable(field).Map()
			for range f.IntN(3) {
				entries.Set(protoreflect.ValueOfString(f.text()).MapKey(), f.value(field.MapValue(), entries.NewValue(), depth))
			}
		case field.IsList():
			list := m.Mutable(field).List()
			for range f.IntN(3) {
				list.Append(f.value(field, list.NewElement(), depth))
			}
		case field.ContainingOneof() == nil || m.WhichOneof(field.ContainingOneof()) == nil || f.IntN(i+1) == 0:
			m.Set(field, f.value(field, m.NewField(field), depth))
		}
	}
}

func (f filler) value(field protoreflect.FieldDescriptor, empty protoreflect.Value, depth int) protoreflect.Value {
	switch field.Kind() {
	case protoreflect.MessageKind:
		f.fill(empty.Message(), depth+1)
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(f.text())
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(f.IntN(2) == 0)
	case protoreflect.EnumKind: // sometimes an unknown one
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(f.IntN(field.Enum().Values().Len() + f.IntN(20)/19)))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(math.Round(f.NormFloat64()*10) * math.Pow10(f.IntN(40)-15))
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(f.Int32N(1000) * int32(math.Pow10(f.IntN(7))))
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(f.Int64N(1 << 33))
	}
	return empty
}

func TestMarshalResultEqualsGateway(t *testing.T) {
	const rounds = 1000
	f := filler{rand.New(rand.NewPCG(testenv.Seed(t), 0))}
	general := &runtime.JSONPb{MarshalOptions: protojson.MarshalOptions{EmitUnpopulated: true}}
	for _, kind := range []proto.Message{
		&fga.StreamedListObjectsResponse{}, &v1.LookupResourcesResponse{}, &v1.LookupSubjectsResponse{}, &v1.ReadRelationshipsResponse{},
		&v1.ExportBulkRelationshipsResponse{}, &v1.BulkExportRelationshipsResponse{}, &v1.WatchResponse{},
	} {
		declined := 0
		for range rounds {
			m := kind.ProtoReflect().New()
			f.fill(m, 0)
			want, err := general.Marshal(map[string]any{"result": m.Interface()})
			got, written := MarshalResult(m.Interface())
			if written && (err != nil || !bytes.Equal(got, want)) {
				t.Fatalf(" got %s\nwant %s, error %v", got, want, err)
			}
			if !written && err == nil {
				declined++
			}
		}
		if declined > rounds/10 {
			t.Errorf("%T: declined %d of %d valid messages", kind, declined, rounds)
		}
	}
}

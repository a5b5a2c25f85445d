package rpc

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/encoding"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
)

// TestCodecKeepsAll fills every field of every response of authzed.api.v1,
// including numbers that a double cannot hold. They must arrive unchanged.
func TestCodecKeepsAll(t *testing.T) {
	codec := envelopeCodec{encoding.GetCodecV2("proto")}
	for _, file := range []protoreflect.FileDescriptor{
		v1.File_authzed_api_v1_permission_service_proto, v1.File_authzed_api_v1_schema_service_proto,
		v1.File_authzed_api_v1_watch_service_proto, v1.File_authzed_api_v1_experimental_service_proto,
	} {
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for k := range methods.Len() {
				answer, err := protoregistry.GlobalTypes.FindMessageByName(methods.Get(k).Output().FullName())
				if err != nil {
					t.Fatal(err)
				}
				for variant := range 8 { // each variant sets another field of every oneof
					sent, got := answer.New().Interface(), answer.New().Interface()
					fill(t, sent.ProtoReflect(), variant, 0)
					data, err := codec.Marshal(sent)
					if err == nil {
						err = proto.Unmarshal(data.Materialize(), got)
					}
					if err != nil {
						t.Fatal(err)
					}
					if !proto.Equal(sent, got) {
						t.Errorf("%s arrives as\n%v\nand was\n%v", answer.Descriptor().FullName(), got, sent)
						break
					}
				}
			}
		}
	}
}

// fill sets every field, and one field of each oneof, depending on variant.
func fill(t *testing.T, m protoreflect.Message, variant, depth int) {
	if v, ok := m.Interface().(*structpb.Value); ok {
		number, err := relproto.Number(json.Number("9007199254740993"))
		if err != nil {
			t.Fatal(err)
		}
		proto.Merge(v, number)
		return
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if one := f.ContainingOneof(); one != nil && one.Fields().Get(variant%one.Fields().Len()) != f || f.Message() != nil && depth > 6 {
			continue
		}
		switch {
		case f.IsMap():
			value := m.NewField(f).Map().NewValue()
			if f.MapValue().Message() != nil {
				fill(t, value.Message(), variant, depth+1)
			}
			m.Mutable(f).Map().Set(protoreflect.ValueOfString("a").MapKey(), value)
		case f.IsList() && f.Message() != nil:
			fill(t, m.Mutable(f).List().AppendMutable().Message(), variant, depth+1)
		case f.Message() != nil:
			fill(t, m.Mutable(f).Message(), variant, depth+1)
		}
	}
}

// TestPlainWrite checks that no write skips the rules of its definition that these would refuse.
func TestPlainWrite(t *testing.T) {
	long := strings.Repeat("a", 63)
	words := []string{
		"", "*", "ab", "a_", "abc_", "_abc", "1abc", "Abc", "a/b", "abc/def", "abc/", "/abc", "a b", "abä", "abc\n", "a-b|c=d+e", "a.b", "...",
		long, long + "a", long + "aa", long + "/abc", long + "a/abc", long + "/" + long + "a", long + "/abc/" + long,
		strings.Repeat("a", 1024), strings.Repeat("a", 1025),
	}
	plain := 0
	for field := range 6 {
		for _, word := range words {
			for op := range v1.RelationshipUpdate_Operation(5) {
				for _, subject := range []string{"anne", "*"} {
					p := []string{"doc", "plan", "viewer", "user", subject, ""}
					p[field] = word
					r := &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{Operation: op, Relationship: &v1.Relationship{
						Resource: &v1.ObjectReference{ObjectType: p[0], ObjectId: p[1]}, Relation: p[2],
						Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: p[3], ObjectId: p[4]}, OptionalRelation: p[5]},
					}}}}
					if !apiconv.PlainWrite(r) {
						continue
					}
					plain++
					if err := errors.Join(r.Validate(), r.HandwrittenValidate()); err != nil {
						t.Errorf("%s %q: %v", op, p, err)
					}
				}
			}
		}
	}
	if plain == 0 || apiconv.PlainWrite(&v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{nil}}) {
		t.Errorf("%d writes are plain, or one without an update is", plain)
	}
}

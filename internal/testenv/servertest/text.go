package servertest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
)

// Object parses an object in the engine's text form.
func Object(t testing.TB, text string) *v1.ObjectReference {
	t.Helper()
	typ, id, ok := strings.Cut(text, ":")
	if !ok {
		t.Fatalf("%q is not an object", text)
	}
	return &v1.ObjectReference{ObjectType: typ, ObjectId: id}
}

// Subject parses a subject in the engine's text form.
func Subject(t testing.TB, text string) *v1.SubjectReference {
	t.Helper()
	text, relation, _ := strings.Cut(text, "#")
	return &v1.SubjectReference{Object: Object(t, text), OptionalRelation: relation}
}

// Relationship parses a relationship in the engine's text form. It need not be valid.
func Relationship(t testing.TB, text string) *v1.Relationship {
	t.Helper()
	r, err := engine.ParseRelationship(text)
	if err != nil { // an invalid one, for tests of refusals
		left, right, _ := strings.Cut(text, "@")
		resource, relation, _ := strings.Cut(left, "#")
		return &v1.Relationship{Resource: Object(t, resource), Relation: relation, Subject: Subject(t, right)}
	}
	return FromRelationship(t, r)
}

// FromRelationship converts a relationship of the engine to that of the API.
func FromRelationship(t testing.TB, r engine.Relationship) *v1.Relationship {
	t.Helper()
	out := &v1.Relationship{
		Resource: Object(t, r.Resource.String()), Relation: r.Relation, Subject: Subject(t, r.Subject.String()),
	}
	if r.Trait == nil {
		return out
	}
	if r.Trait.Caveat != "" {
		out.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: r.Trait.Caveat, Context: ToStruct(t, r.Trait.Context)}
	}
	if !r.Trait.Expires.IsZero() {
		out.OptionalExpiresAt = timestamppb.New(r.Trait.Expires)
	}
	return out
}

// ToStruct converts a context through JSON.
func ToStruct(t testing.TB, m map[string]any) *structpb.Struct {
	t.Helper()
	if len(m) == 0 {
		return nil
	}
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	s := &structpb.Struct{}
	if err := protojson.Unmarshal(text, s); err != nil {
		t.Fatal(err)
	}
	return s
}

// ParseRelationship parses a relationship that must be valid.
func ParseRelationship(t testing.TB, text string) engine.Relationship {
	t.Helper()
	r, err := engine.ParseRelationship(text)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

var shorthand = regexp.MustCompile("(\\w+):?\\s*`([^`]*)`")

// ParseRequest parses a request in the text format of protobuf. Objects, subjects
// and relationships can have their short form between backquotes.
func ParseRequest(t testing.TB, d protoreflect.MessageDescriptor, text string) proto.Message {
	t.Helper()
	text = shorthand.ReplaceAllStringFunc(text, func(s string) string {
		parts := shorthand.FindStringSubmatch(s)
		var m proto.Message
		switch parts[1] {
		case "resource":
			m = Object(t, parts[2])
		case "subject":
			m = Subject(t, parts[2])
		default:
			m = Relationship(t, parts[2])
		}
		return parts[1] + " { " + prototext.Format(m) + " }"
	})
	m := NewMessage(t, d)
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return m
}

var betweenPairs = regexp.MustCompile(`\},(\{"(?:error|item)")`)

// PrintResponse prints a response as JSON, without tokens, cursors and measured
// times, and with the short form of objects, subjects and relationships.
func PrintResponse(t testing.TB, m proto.Message) string {
	t.Helper()
	text, err := protojson.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	var v any
	if err := dec.Decode(&v); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(Shorten(v)); err != nil {
		t.Fatal(err)
	}
	// Print each pair of a bulk check on its own line.
	return betweenPairs.ReplaceAllString(strings.TrimSpace(b.String()), "},\n$1")
}

// Shorten removes tokens and measured times from decoded JSON, and gives objects, subjects and
// relationships their short form.
func Shorten(v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = Shorten(v[i])
		}
	case map[string]any:
		for key, value := range v {
			part, ok := value.(map[string]any)
			if (ok && len(part) == 1 && part["token"] != nil) || key == "duration" || key == "micros" || key == "schemaUsed" {
				delete(v, key)
				continue
			}
			v[key] = Shorten(value)
		}
		if v["objectType"] != nil && len(v) == 2 {
			return fmt.Sprintf("%s:%s", v["objectType"], v["objectId"])
		}
		if o, ok := v["object"].(string); ok {
			if relation, ok := v["optionalRelation"]; ok {
				return fmt.Sprintf("%s#%s", o, relation)
			}
			return o
		}
		if v["resource"] != nil && v["relation"] != nil && v["subject"] != nil && len(v) == 3 {
			return fmt.Sprintf("%s#%s@%s", v["resource"], v["relation"], v["subject"])
		}
	}
	return v
}

// PembaReason returns the reason of an error in the domain "pemba", or "".
func PembaReason(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == "pemba" {
			return info.Reason
		}
	}
	return ""
}

// PrintError prints code, reason and message of a status, and its metadata.
func PrintError(t testing.TB, err error) string {
	t.Helper()
	st := status.Convert(err)
	head := st.Code().String()
	var b strings.Builder
	for _, detail := range st.Details() {
		switch d := detail.(type) {
		case *errdetails.ErrorInfo:
			if d.Domain != "authzed.com" && d.Domain != "pemba" {
				t.Errorf("the domain of an ErrorInfo is %q", d.Domain)
			}
			head += " " + strings.TrimPrefix(d.Reason, "ERROR_REASON_")
			for _, key := range slices.Sorted(maps.Keys(d.Metadata)) {
				fmt.Fprintf(&b, "\n  %s=%s", key, d.Metadata[key])
			}
		case *errdetails.RetryInfo:
			head += " (retry)"
		}
	}
	// protobuf varies the spaces in its texts, so that nobody relies on them
	return head + ": " + strings.ReplaceAll(st.Message(), "\u00a0", " ") + b.String()
}

package apiconv

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/request/checkjson"
)

// requestJSON reads and writes the JSON of a gateway. It refuses unknown names of enum
// values, because they would otherwise be treated as not given.
type requestJSON struct {
	runtime.Marshaler
	unknown *UnknownFields
	openFGA bool // keep OpenFGA's error texts, and ignore unknown enum values as it does
}

func NewRequestJSON(unknown *UnknownFields, openFGA bool) runtime.Marshaler {
	return &requestJSON{unknown: unknown, openFGA: openFGA, Marshaler: &runtime.HTTPBodyMarshaler{Marshaler: &runtime.JSONPb{
		MarshalOptions:   protojson.MarshalOptions{EmitUnpopulated: true},
		UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}}}
}

// NewDecoder implements runtime.Marshaler.
func (j *requestJSON) NewDecoder(r io.Reader) runtime.Decoder {
	return &jsonBody{requestJSON: j, reader: r}
}

// Marshal implements runtime.Marshaler.
func (j *requestJSON) Marshal(v any) ([]byte, error) {
	if line, ok := v.(map[string]any); ok && len(line) == 1 { // how the gateway passes a message of a stream
		if text, ok := checkjson.MarshalResult(line["result"]); ok {
			return text, nil
		}
	}
	if text, ok := checkjson.Marshal(v); ok {
		return text, nil
	}
	return j.Marshaler.Marshal(v)
}

// jsonBody is the body of one request.
type jsonBody struct {
	*requestJSON
	reader   io.Reader
	messages *json.Decoder // splits the body into messages; nil until that is needed
}

// Decode implements runtime.Decoder.
func (b *jsonBody) Decode(v any) error {
	err := b.decode(v)
	if err == nil || errors.Is(err, io.EOF) || b.openFGA {
		return err
	}
	if large, ok := errors.AsType[*TooLargeError](err); ok {
		return large
	}
	return fmt.Errorf("the body is not valid JSON for this request: %w", err)
}

// decode parses the usual body, one message with known fields, in a single pass.
func (b *jsonBody) decode(v any) error {
	m, ok := v.(proto.Message)
	if !ok {
		return b.Marshaler.NewDecoder(b.reader).Decode(v)
	}
	name := m.ProtoReflect().Descriptor().FullName()
	if b.messages == nil {
		if !streamedRequests()[name] {
			text, err := ReadAll(b.reader)
			if err == nil && name == replaceTuplesRequest {
				err = refuseNullFilters(text)
			}
			if err == nil {
				err = refuseEmptyIDs(m.ProtoReflect().Descriptor(), text)
			}
			if err != nil || checkjson.Unmarshal(text, m) || protojson.Unmarshal(text, m) == nil {
				return err
			}
			b.reader = bytes.NewReader(text)
		}
		b.messages = json.NewDecoder(b.reader)
	}
	if err := b.message(b.messages, m); err != nil || streamedRequests()[name] || !b.unknown.strict()[name] {
		return err
	}
	// The rest could be a second write, or the fields after a misplaced brace.
	end := b.messages.InputOffset()
	if _, err := b.messages.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("text follows the request, which ends at byte %d: send one JSON object", end)
	}
	return nil
}

const replaceTuplesRequest = "pemba.v1.ReplaceTuplesRequest"

// refuseNullFilters keeps an application's missing id from widening a filter: protobuf reads null as absent.
func refuseNullFilters(text []byte) error {
	var request struct{ Filters []map[string]any }
	if bytes.Contains(text, []byte("null")) {
		_ = json.Unmarshal(text, &request) // the caller reports malformed JSON
	}
	for i, filter := range request.Filters {
		for _, name := range slices.Sorted(maps.Keys(filter)) {
			if filter[name] == nil {
				return fmt.Errorf("filters[%d]: %.100q is null, which would match everything; give it a value, or omit it", i, name)
			}
		}
	}
	return nil
}

// streamedRequests returns the messages of which a body can have many.
var streamedRequests = requestsOf(protoreflect.MethodDescriptor.IsStreamingClient)

// message reads one message.
func (j *requestJSON) message(from *json.Decoder, m proto.Message) error {
	var text json.RawMessage
	if err := from.Decode(&text); err != nil {
		return err
	}
	if protojson.Unmarshal(text, m) == nil { // the message has no unknown fields or names
		return nil
	}
	d := m.ProtoReflect().Descriptor()
	if err := j.Unmarshal(text, m); err != nil {
		var object map[string]any
		if j.openFGA || json.Unmarshal(text, &object) != nil {
			return err
		}
		return cmp.Or(misshapenField(d, object, ""), err)
	}
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return err
	}
	return jsonNames{json: j, request: d.FullName(), place: topOf(m.ProtoReflect())}.message(d, value, "")
}

// jsonNames looks for unknown names in the JSON of a request.
type jsonNames struct {
	json    *requestJSON
	request protoreflect.FullName
	place   place // matters only in a write
	exact   bool  // near misses are refused: the names are within contextual relationships or a filter
}

// message checks the JSON of a message. at is the path to the message, ending in a dot.
func (n jsonNames) message(m protoreflect.MessageDescriptor, value any, at string) error {
	object, ok := value.(map[string]any)
	if !ok || isWellKnown(m) { // these types have their own form in JSON
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		var err error
		if f := fieldByName(m, name); f != nil {
			err = n.field(f, object[name], at+name)
		} else {
			err = n.unknownField(m, object, at, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (n jsonNames) unknownField(m protoreflect.MessageDescriptor, object map[string]any, at, name string) error {
	value := object[name]
	if err := cmp.Or(refuseStoreField(m, at, name, value), refuseContextualField(m, at, name, value), refuseFilterField(m, at, name, value)); err != nil {
		return err
	}
	if n.exact {
		if meant := nearestField(m, name); meant != "" {
			return fmt.Errorf("unknown field %q: did you mean %q?", at+name, meant)
		}
	}
	u := n.json.unknown
	if u.strict()[n.request] {
		if err := refuseNearMiss(m, at, name); err != nil {
			return err
		}
	}
	if u.writes()[n.request] {
		if why := n.place.objection(m, object, name); why != "" {
			return refusal(fmt.Sprintf("unknown field %.200q", at+name), why, m)
		}
	}
	u.ignore(n.request, at+name)
	return nil
}

// field checks the JSON of one field.
func (n jsonNames) field(f protoreflect.FieldDescriptor, value any, at string) error {
	n.exact = n.exact || f.Name() == whereField || slices.Contains(contextualFields(), f.Name())
	switch value := value.(type) {
	case []any:
		for i, each := range value {
			if err := n.field(f, each, fmt.Sprintf("%s[%d]", at, i)); err != nil {
				return err
			}
		}
	case map[string]any:
		n.place = n.place.within(f)
		if !f.IsMap() {
			return n.message(f.Message(), value, at+".")
		}
		for _, key := range slices.Sorted(maps.Keys(value)) {
			if err := n.field(f.MapValue(), value[key], fmt.Sprintf("%s[%q]", at, key)); err != nil {
				return err
			}
		}
	case string:
		if e := f.Enum(); e != nil && !n.json.openFGA && e.Values().ByName(protoreflect.Name(value)) == nil {
			return fmt.Errorf("%s is %q, but must be one of %s", at, value, strings.Join(enumNames(e), ", "))
		}
	}
	return nil
}

// enumNames returns the names of an enum, except the one for an unspecified value.
func enumNames(e protoreflect.EnumDescriptor) []string {
	var names []string
	for i := range e.Values().Len() {
		if v := e.Values().Get(i); v.Number() != 0 || !strings.HasSuffix(string(v.Name()), "_UNSPECIFIED") {
			names = append(names, string(v.Name()))
		}
	}
	return names
}

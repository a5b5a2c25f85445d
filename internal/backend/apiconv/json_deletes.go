package apiconv

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	deleteTuplesRequest = "pemba.v1.DeleteTuplesRequest"
	relationshipFilter  = "authzed.api.v1.RelationshipFilter"
	resourceIDPrefix    = "optional_resource_id_prefix"
)

// deletedIDs has, for each message, the fields that are the ids of a delete's filter, or lead to them.
var deletedIDs = map[protoreflect.FullName][]protoreflect.Name{
	"authzed.api.v1.DeleteRelationshipsRequest": {"relationship_filter"},
	"pemba.v1.DeleteMatchingRequest":            {"delete"},
	"pemba.v1.WriteTransactionRequest":          {"deletes"},
	"pemba.v1.WriteSourceRoundRequest":          {"deletes"},
	relationshipFilter:                          {"optional_resource_id", resourceIDPrefix, "optional_subject_filter"},
	"authzed.api.v1.SubjectFilter":              {"optional_subject_id"},
	deleteTuplesRequest:                         {"object", "user"},
}

// refuseEmptyIDs keeps an application's empty variable from widening a delete: protobuf reads
// "" and null as absent.
func refuseEmptyIDs(request protoreflect.MessageDescriptor, text []byte) error {
	if deletedIDs[request.FullName()] == nil {
		return nil
	}
	if !bytes.Contains(text, []byte(`""`)) && !bytes.Contains(text, []byte("null")) {
		return nil
	}
	var value any
	_ = json.NewDecoder(bytes.NewReader(text)).Decode(&value) // the caller reports malformed JSON
	return refuseEmptyIDsIn(request, value, "")
}

// refuseEmptyIDsIn checks the JSON of a message. at is the path to the message, ending in a dot.
func refuseEmptyIDsIn(m protoreflect.MessageDescriptor, value any, at string) error {
	object, _ := value.(map[string]any)
	// The console sends the unused fields of its form, and deletes only the plan that it has shown.
	if m.FullName() == deleteTuplesRequest && (isSet(m, object, "dry_run") || isSet(m, object, "expected_digest")) {
		return nil
	}
	if m.FullName() == relationshipFilter || m.FullName() == deleteTuplesRequest {
		// Generated clients send null for each unused field, so it is harmless beside an id.
		if null, hasID := findIDs(m, object, at); null != "" && !hasID {
			return fmt.Errorf("%s is null and the filter has no other id, so the delete would match every id; give it a value, or omit it", null)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f := fieldByName(m, name)
		if f == nil || !slices.Contains(deletedIDs[m.FullName()], f.Name()) {
			continue
		}
		if f.Name() == resourceIDPrefix && isSet(m, object, "optional_resource_id") {
			continue // it widens nothing, and some serializers write every field
		}
		if err := refuseEmptyID(f, object[name], at+name); err != nil {
			return err
		}
	}
	return nil
}

func refuseEmptyID(f protoreflect.FieldDescriptor, value any, at string) error {
	if f.Message() == nil {
		if value == "" {
			return fmt.Errorf("%s is empty, so the delete would match every id; give it a value, or omit it", at)
		}
		return nil
	}
	list, ok := value.([]any)
	if !ok {
		return refuseEmptyIDsIn(f.Message(), value, at+".")
	}
	for i, each := range list {
		if err := refuseEmptyIDsIn(f.Message(), each, fmt.Sprintf("%s[%d].", at, i)); err != nil {
			return err
		}
	}
	return nil
}

// findIDs returns the path of a filter's first null id, if any, and whether it has an id or a prefix.
func findIDs(m protoreflect.MessageDescriptor, object map[string]any, at string) (null string, hasID bool) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f := fieldByName(m, name)
		if f == nil || !slices.Contains(deletedIDs[m.FullName()], f.Name()) {
			continue
		}
		switch value := object[name].(type) {
		case nil:
			if f.Message() == nil {
				null = cmp.Or(null, at+name)
			}
		case string:
			_, id, _ := strings.Cut(value, ":")
			wholeType := m.FullName() == deleteTuplesRequest && id == ""
			hasID = hasID || (value != "" && !wholeType)
		case map[string]any:
			if f.Message() != nil {
				innerNull, innerID := findIDs(f.Message(), value, at+name+".")
				null = cmp.Or(null, innerNull)
				hasID = hasID || innerID
			}
		}
	}
	return null, hasID
}

// isSet reports whether a string or boolean has a value other than its default, in either spelling.
func isSet(m protoreflect.MessageDescriptor, object map[string]any, field protoreflect.Name) bool {
	f := m.Fields().ByName(field)
	return slices.ContainsFunc([]any{object[f.JSONName()], object[f.TextName()]}, func(value any) bool {
		return value != nil && value != "" && value != false
	})
}

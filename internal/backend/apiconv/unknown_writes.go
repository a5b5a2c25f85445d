package apiconv

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A write ignores an unknown field only if that cannot make it do more than was asked:
//
//   - Within a filter, precondition or guard, any field could narrow it. So every unknown field
//     with a value is refused, whatever its name or number.
//   - Elsewhere, later clients add fields and applications add remarks. So the name decides
//     (unknown_names.go). Protobuf does not carry names, and those fields pass.

// part is the role of a message in a write.
type part int

const (
	otherPart        part = iota
	filterPart            // selects what changes
	flatFilterPart        // is a request whose own fields select, so remarks are allowed
	conditionPart         // decides whether anything changes
	relationshipPart      // is, or wraps, one relationship
	tupleKeyPart          // names a tuple regardless of its condition, which OpenFGA's SDKs may still send
)

// parts is keyed by message, or by field if its message has other uses too.
var parts = map[protoreflect.FullName]part{
	"authzed.api.v1.RelationshipFilter":   filterPart,
	"pemba.v1.UndoSelection":              filterPart,
	"pemba.v1.ReplaceOptions":             filterPart,
	"pemba.v1.TupleFilter":                filterPart,
	"pemba.v1.Cascade":                    filterPart,
	"pemba.v1.Membership":                 filterPart,
	"pemba.v1.DeleteObjectRequest.object": filterPart,

	"pemba.v1.DeleteTuplesRequest":           flatFilterPart,
	"pemba.v1.DeleteTuplesCascadeRequest":    flatFilterPart,
	"pemba.v1.DeleteTuplesWithinRequest":     flatFilterPart,
	"pemba.v1.ReplaceTuplesRequest":          flatFilterPart,
	"pemba.v1.MoveRelationshipsRequest":      flatFilterPart,
	"pemba.v1.EndSuspensionRequest":          flatFilterPart,
	"pemba.portal.v1.EndUserSessionsRequest": flatFilterPart,

	"authzed.api.v1.Precondition":   conditionPart,
	"pemba.v1.PermissionGuard":      conditionPart,
	"pemba.v1.DocumentPrecondition": conditionPart,

	"authzed.api.v1.RelationshipUpdate": relationshipPart,
	"authzed.api.v1.Relationship":       relationshipPart,
	"openfga.v1.TupleKey":               relationshipPart,
	"pemba.v1.Tuple":                    relationshipPart,
	"pemba.v1.DesiredTuple":             relationshipPart,
	"pemba.v1.TupleChange":              relationshipPart,

	"openfga.v1.TupleKeyWithoutCondition": tupleKeyPart,
	"openfga.v1.AssertionTupleKey":        tupleKeyPart,
}

// place is a position in the request of a write.
type place struct {
	part   part
	filter protoreflect.MessageDescriptor // that the request sets; nil if it names each thing that it changes
}

func topOf(request protoreflect.Message) place {
	return place{part: parts[request.Descriptor().FullName()], filter: filterOf(request)}
}

// filterOf returns the type of the filter that selects what a request changes, or nil.
func filterOf(m protoreflect.Message) protoreflect.MessageDescriptor {
	if parts[m.Descriptor().FullName()] == flatFilterPart {
		return m.Descriptor()
	}
	for f, value := range m.Range {
		if (place{}).within(f).part == filterPart {
			return f.Message()
		}
		if isNestedMessage(f) {
			if filter := filterOf(value.Message()); filter != nil {
				return filter
			}
		}
	}
	return nil
}

// isNestedMessage reports whether a field has one message of the API. Only those lead to filters,
// so searches skip the long lists of updates.
func isNestedMessage(f protoreflect.FieldDescriptor) bool {
	return f.Message() != nil && f.Cardinality() != protoreflect.Repeated && !isWellKnown(f.Message())
}

func isWellKnown(m protoreflect.MessageDescriptor) bool {
	return m.ParentFile().Package() == "google.protobuf"
}

// closed reports whether the place is within a filter, precondition or guard.
func (p place) closed() bool { return p.part == filterPart || p.part == conditionPart }

// within returns the place of a field's value.
func (p place) within(f protoreflect.FieldDescriptor) place {
	if p.closed() || p.part == relationshipPart || f.Message() == nil {
		return p
	}
	var ofField bool
	if p.part, ofField = parts[f.FullName()]; !ofField {
		p.part = parts[f.Message().FullName()]
	}
	return p
}

// Objections that have several causes.
const (
	closedRule  = "a filter, precondition or guard of a write takes only known fields"
	unmetGuard  = "it looks like a guard, which is not supported there"
	unmetFilter = "it looks like a filter, a part of one or a limit, which is not supported there"
)

// objection says why a write must not ignore the unknown field name of m, or returns "". object is
// the JSON of m.
func (p place) objection(m protoreflect.MessageDescriptor, object map[string]any, name string) string {
	if p.part == tupleKeyPart && name == "condition" {
		return "" // its context has the model's parameters, whose names mean nothing here
	}
	value := object[name]
	words := parseFieldName(name)
	if why := unmetRequest(words, value, nestedOptions); why != "" {
		return why
	}
	if words.is("version") && (hasValue(value) || value == 0.0) && lacksVersionGuard(m, object) {
		return unmetGuard
	}
	switch {
	case !hasValue(value), p.part == tupleKeyPart:
		return ""
	case p.closed():
		return closedRule
	case words.limitsGrant():
		return "it looks like a caveat or an expiration, which is not supported there"
	case p.part == relationshipPart:
		if words.has("relation") || words.is("context") {
			return "it looks like a part of the relationship that belongs elsewhere"
		}
		return ""
	case p.part == flatFilterPart && !words.annotates():
		return closedRule
	case words.contains("filter"), p.filter != nil && (nearestField(p.filter, name) != "" || (words.narrowsFilter() && !words.annotates())):
		return unmetFilter
	case p.filter != nil && words.is("options", "params", "parameters"):
		options, _ := value.(map[string]any)
		for option, value := range options {
			if hasValue(value) && parseFieldName(option).narrowsFilter() {
				return unmetFilter
			}
		}
	}
	return ""
}

// lacksVersionGuard reports whether m has the field if_version, and its JSON omits that. Otherwise,
// a version is merely part of an object that the client has read and sends back.
func lacksVersionGuard(m protoreflect.MessageDescriptor, object map[string]any) bool {
	return m.Fields().ByName("if_version") != nil && object["ifVersion"] == nil && object["if_version"] == nil
}

// nestedOptions is how many levels of an unknown object are searched, as in {"options": {"dryRun": true}}.
const nestedOptions = 2

// unmetRequest says whether an unknown field asks for a dry run or a guard, or returns "".
func unmetRequest(words fieldName, value any, depth int) string {
	switch {
	case words.asksForDryRun(value):
		return "it looks like a request for a dry run, which is not supported there"
	case words.asksForGuard(value):
		return unmetGuard
	case depth == 0 || words.annotates():
		return ""
	}
	object, _ := value.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if why := unmetRequest(parseFieldName(name), object[name], depth-1); why != "" {
			return why
		}
	}
	return ""
}

// refusal words an objection to a field of m.
func refusal(field, why string, m protoreflect.MessageDescriptor) error {
	names := make([]string, m.Fields().Len())
	for i := range names {
		names[i] = m.Fields().Get(i).JSONName()
	}
	if len(names) == 0 {
		names = []string{"no fields"}
	}
	return fmt.Errorf("%s: %s. %s has %s. Nothing of this message was written", field, why, m.Name(), strings.Join(names, ", "))
}

// CheckEncodedWrite refuses unknown field numbers in the filters, preconditions and guards of a write.
func CheckEncodedWrite(request any) error {
	r, ok := request.(proto.Message)
	if !ok {
		return nil
	}
	m := r.ProtoReflect()
	if err := (place{part: parts[m.Descriptor().FullName()]}).checkEncoded(m, "request"); err != nil {
		return &RequestError{Err: err}
	}
	return nil
}

func (p place) checkEncoded(m protoreflect.Message, at string) error {
	if p.closed() || p.part == flatFilterPart {
		if number := firstWithValue(m.GetUnknown()); number != 0 {
			return refusal(fmt.Sprintf("unknown field number %d in %s", number, at), closedRule, m.Descriptor())
		}
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.Message() == nil || f.IsMap() || !m.Has(f) || isWellKnown(f.Message()) {
			continue
		}
		if err := p.within(f).checkEncodedField(m, f, at); err != nil {
			return err
		}
	}
	return nil
}

// checkEncodedField checks the messages in a field of m. p is their place, and at is the path to m.
func (p place) checkEncodedField(m protoreflect.Message, f protoreflect.FieldDescriptor, at string) error {
	if !f.IsList() {
		return p.checkEncoded(m.Get(f).Message(), at+"."+f.TextName())
	}
	if !p.closed() { // see isNestedMessage
		return nil
	}
	list := m.Get(f).List()
	for i := range list.Len() {
		if err := p.checkEncoded(list.Get(i).Message(), fmt.Sprintf("%s.%s[%d]", at, f.TextName(), i)); err != nil {
			return err
		}
	}
	return nil
}

// firstWithValue returns the number of the first encoded field that is neither zero nor empty, or 0.
func firstWithValue(fields []byte) protowire.Number {
	for {
		number, _, size := protowire.ConsumeField(fields)
		if size < 0 {
			return 0
		}
		_, _, tag := protowire.ConsumeTag(fields)
		if slices.ContainsFunc(fields[tag:size], func(b byte) bool { return b != 0 }) { // a length counts too
			return number
		}
		fields = fields[size:]
	}
}

package apiconv

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// FieldError names an invalid field of a request, and says what a valid value is.
type FieldError struct {
	Path string // "updates[2].relationship.resource"
	err  error
}

func (e *FieldError) Error() string {
	if said, ok := e.err.(predicate); ok {
		return e.Path + " " + string(said)
	}
	return e.Path + ": " + e.err.Error()
}

func (e *FieldError) Unwrap() error { return e.err }

// predicate is a fault that continues the name of its field, such as "is missing".
type predicate string

func (p predicate) Error() string { return string(p) }

// ruleError is the error of a generated validation rule. If the fault is inside a
// nested message, Cause is the error of that message.
type ruleError interface {
	error
	Field() string // "ResourceType", "Updates[2]"
	Reason() string
	Cause() error
}

// brokenRule turns the error of a generated rule into one that helps the caller.
// Generated errors only name the pattern that a value does not match.
func brokenRule(m protoreflect.Message, err error) error {
	var path []string
	for {
		rule, ok := errors.AsType[ruleError](err)
		if !ok {
			return err
		}
		field, index := fieldOf(m.Descriptor(), rule.Field())
		if field == nil {
			return err
		}
		place := string(field.Name())
		if index >= 0 {
			place += "[" + strconv.Itoa(index) + "]"
		}
		path = append(path, place)
		value := valueOf(m, field, index)
		if rule.Cause() == nil || field.Message() == nil || !value.IsValid() {
			return &FieldError{strings.Join(path, "."), fieldFault(field, value, rule.Reason())}
		}
		m = value.Message()
		err = rule.Cause()
	}
}

// fieldOf finds the field with the Go name that a rule uses. If the name has an
// index, fieldOf also returns it, otherwise -1.
func fieldOf(d protoreflect.MessageDescriptor, name string) (protoreflect.FieldDescriptor, int) {
	index := -1
	if bare, at, ok := strings.Cut(name, "["); ok {
		n, err := strconv.Atoi(strings.TrimSuffix(at, "]"))
		if err != nil {
			return nil, -1
		}
		name = bare
		index = n
	}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		if strings.EqualFold(strings.ReplaceAll(string(f.Name()), "_", ""), name) {
			return f, index
		}
	}
	return nil, -1
}

// valueOf returns the value of a field, or of one item of it. The value is invalid
// if the message is missing.
func valueOf(m protoreflect.Message, f protoreflect.FieldDescriptor, index int) protoreflect.Value {
	switch {
	case !f.IsList():
		if f.Message() != nil && !m.Has(f) {
			return protoreflect.Value{}
		}
		return m.Get(f)
	case index < 0 || index >= m.Get(f).List().Len():
		return protoreflect.Value{}
	}
	return m.Get(f).List().Get(index)
}

// fieldFault describes the fault of a field.
func fieldFault(f protoreflect.FieldDescriptor, value protoreflect.Value, rule string) error {
	switch {
	case !value.IsValid() || f.Message() != nil:
		return predicate("is missing")
	case f.Enum() != nil:
		return fmt.Errorf("%d is not one of %s", value.Enum(), strings.Join(choices(f.Enum()), ", "))
	case f.Kind() == protoreflect.BoolKind:
		return predicate("must be true if it is given")
	case f.Kind() == protoreflect.StringKind:
		if err := textFault(f, value.String()); err != nil {
			return err
		}
	}
	return errors.New(rule)
}

// choices returns the names of the values of an enum that a request can have.
func choices(d protoreflect.EnumDescriptor) []string {
	var names []string
	for i := range d.Values().Len() {
		if v := d.Values().Get(i); v.Number() != 0 {
			names = append(names, string(v.Name()))
		}
	}
	return names
}

// textFault describes the fault of a text. It returns nil if it does not know the
// fault.
func textFault(f protoreflect.FieldDescriptor, text string) error {
	name := string(f.Name())
	switch {
	case strings.HasSuffix(name, "_type") || strings.HasSuffix(name, "_types"):
		return engine.CheckTypeName(text)
	case strings.HasSuffix(name, "_id") || strings.HasSuffix(name, "_id_prefix"):
		return objectid.WithHint(engine.CheckObjectID(text))
	case strings.HasSuffix(name, "relation") || name == "permission":
		return engine.CheckRelationName(text)
	case name == "caveat_name":
		return checkCaveatName(text)
	case name == "name":
		if engine.CheckRelationName(text) != nil {
			return fmt.Errorf("%.80q is not a counter name: 3 to 64 lower-case letters, digits and _ that begin with a letter and do not end with _", text)
		}
	case name == "token" && text == "":
		return predicate("is empty; pass the token exactly as received, or omit the field")
	case name == "token":
		return predicate(fmt.Sprintf("has %d bytes, which is too long for a token of this server", len(text)))
	case name == "schema":
		return predicate(fmt.Sprintf("has %d bytes; at most %d are allowed", len(text), 4<<20))
	}
	return nil
}

// checkedByHand is implemented by messages that have rules besides the generated
// ones. All of these rules are about wildcards.
type checkedByHand interface{ HandwrittenValidate() error }

// misplacedWildcard returns an error that names the field with a wildcard that is
// not allowed. The rules themselves do not name the field.
func misplacedWildcard(m protoreflect.Message, path string) error {
	var found error
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && found == nil; i++ {
		f := fields.Get(i)
		if f.Message() == nil || f.IsMap() || !m.Has(f) {
			continue
		}
		place := strings.TrimPrefix(path+"."+string(f.Name()), ".")
		if !f.IsList() {
			found = misplacedWildcard(m.Get(f).Message(), place)
			continue
		}
		for k := 0; k < m.Get(f).List().Len() && found == nil; k++ {
			found = misplacedWildcard(m.Get(f).List().Get(k).Message(), place+"["+strconv.Itoa(k)+"]")
		}
	}
	rules, ok := m.Interface().(checkedByHand)
	if found != nil || !ok || rules.HandwrittenValidate() == nil {
		return found
	}
	return &FieldError{strings.TrimPrefix(path+wildcardField(m.Interface()), "."), wildcardFault(m.Interface())}
}

// wildcardField returns the field of a message that can have a misplaced wildcard.
func wildcardField(m proto.Message) string {
	switch m.(type) {
	case *v1.RelationshipFilter:
		return ".optional_resource_id"
	case *v1.SubjectReference, *v1.SubjectFilter:
		return ".optional_relation"
	}
	return ".resource"
}

func wildcardFault(m proto.Message) error {
	switch m := m.(type) {
	case *v1.RelationshipFilter:
		return errors.New("the wildcard * is allowed only as a subject; omit the field to select all resources")
	case *v1.SubjectReference:
		return fmt.Errorf("a wildcard cannot have the relation %q: omit it, or specify one subject", m.OptionalRelation)
	case *v1.SubjectFilter:
		return fmt.Errorf("a wildcard cannot have the relation %q: omit it, or specify one subject", m.OptionalRelation.GetRelation())
	}
	return predicate("must be one object: the wildcard * is allowed only as a subject")
}

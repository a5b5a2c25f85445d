package apiconv

import (
	"fmt"
	"net/url"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// The field of LookupResourcesWhereRequest that has its filter.
const (
	whereField  = "where"
	whereNumber = 1000
)

// WhereUse tells the sender of a misplaced filter where it belongs.
const WhereUse = "only LookupResourcesWhere (POST /pemba/v1/permissions/resources/where) takes the filter where, at the top level of its body; in an OpenFGA store, send the header Pemba-Where with ListObjects"

// ToResourceFilter converts the filter of a lookup, which is required.
func ToResourceFilter(m *pembav1.ResourceFilter) (*engine.ResourceFilter, error) {
	if m == nil {
		return nil, Invalid("where is missing: specify its relation and subject, or call LookupResources")
	}
	if err := engine.CheckRelationName(m.Relation); err != nil {
		return nil, Invalid("where.relation: %w", err)
	}
	subject, err := ToSubject(m.Subject, "where.subject")
	if err != nil {
		return nil, err
	}
	if subject.IsWildcard() {
		return nil, fmt.Errorf("where.subject: %w", engine.ErrWildcardSubject)
	}
	return &engine.ResourceFilter{Relation: m.Relation, Subject: subject}, nil
}

// NamesFilter reports whether a field is where, in any spelling, and has a value. A lookup that
// ignored such a field would list the resources of all tenants.
func NamesFilter(name string, value any) bool {
	return value != nil && value != "" && fieldSpellings(name)[1] == whereField
}

// listsResources reports whether a request is one that a filter may be meant for. Others ignore it
// like any unknown field.
func listsResources(m protoreflect.MessageDescriptor) bool {
	return strings.Contains(string(m.Name()), "LookupResources") || strings.HasSuffix(string(m.Name()), "ListObjectsRequest")
}

// CheckFilterInQuery refuses a filter in the query string of a lookup, which reads only its body.
func CheckFilterInQuery(rawQuery string) error {
	query, _ := url.ParseQuery(rawQuery) // the well-formed parameters count even if others are malformed
	for path := range query {
		outermost, _, _ := strings.Cut(path, ".")
		if NamesFilter(outermost, query.Get(path)) {
			return status.Errorf(codes.InvalidArgument, "the query parameter where is not supported: %s", WhereUse)
		}
	}
	return nil
}

// refuseFilterField returns the error for an unknown field of m that is a filter or a part of one, or nil.
func refuseFilterField(m protoreflect.MessageDescriptor, at, name string, value any) error {
	switch {
	case m.FullName() == "pemba.v1.ResourceFilter":
		return fmt.Errorf("unknown field %q: a filter has only relation and subject", at+name)
	case listsResources(m) && NamesFilter(name, value):
		return fmt.Errorf("unknown field %q: %s", at+name, WhereUse)
	}
	return nil
}

// refuseEncodedFilter refuses a LookupResourcesWhereRequest that was sent to another lookup over
// gRPC. Their other fields are the same, so it would succeed.
func refuseEncodedFilter(request any) error {
	switch request.(type) {
	case *v1.LookupResourcesRequest, *pembav1.ContextualLookupResourcesRequest:
	default:
		return nil
	}
	for unknown := request.(proto.Message).ProtoReflect().GetUnknown(); ; {
		number, _, size := protowire.ConsumeField(unknown)
		if size < 0 {
			return nil
		}
		if number == whereNumber {
			return Invalid("%s", WhereUse)
		}
		unknown = unknown[size:]
	}
}

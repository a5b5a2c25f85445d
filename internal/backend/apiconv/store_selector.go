package apiconv

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// NamesStore reports whether a field is store_id, in any spelling, and has a value. A request that
// ignored such a field would act on the main schema, or on another store.
func NamesStore(name string, value any) bool {
	return value != nil && value != "" && fieldSpellings(name)[2] == "storeid"
}

// refuseStoreField returns the error for an unknown field of m that names a store, or nil.
func refuseStoreField(m protoreflect.MessageDescriptor, at, name string, value any) error {
	if !NamesStore(name, value) {
		return nil
	}
	switch known := m.Fields().ByName("store_id"); {
	case known == nil:
		return fmt.Errorf("unknown field %q: this call cannot select a store there. Use a call that has store_id, or omit the field", at+name)
	case m.ParentFile().Package() == "openfga.v1": // the path selects the store, whatever the body says
		return nil
	default:
		return fmt.Errorf("unknown field %q: did you mean %q?", at+name, known.JSONName())
	}
}

// CheckStoreInQuery refuses a query string that names another store than the one on which its
// request acts; "" is the main schema. Routes that have a body do not read their query.
func CheckStoreInQuery(rawQuery, storeID string) error {
	if rawQuery == "" {
		return nil
	}
	query, _ := url.ParseQuery(rawQuery) // the well-formed parameters count even if others are malformed
	for _, path := range slices.Sorted(maps.Keys(query)) {
		name := path[strings.LastIndex(path, ".")+1:]
		for _, value := range query[path] {
			if NamesStore(name, value) && value != storeID {
				return status.Errorf(codes.InvalidArgument, "the query parameter %.80q cannot select a store: name the store in the path or body of a call that supports stores", path)
			}
		}
	}
	return nil
}

// CheckStoreOfRequest is CheckStoreInQuery for a request that a gateway has decoded. For a lookup,
// it is also CheckFilterInQuery.
func CheckStoreOfRequest(ctx context.Context, request any) error {
	rawQuery, _ := ctx.Value(queryKey{}).(string)
	if rawQuery == "" {
		return nil
	}
	if m, ok := request.(protoreflect.ProtoMessage); ok && listsResources(m.ProtoReflect().Descriptor()) {
		if err := CheckFilterInQuery(rawQuery); err != nil {
			return err
		}
	}
	var storeID string
	if r, ok := request.(interface{ GetStoreId() string }); ok {
		storeID = r.GetStoreId()
	}
	return CheckStoreInQuery(rawQuery, storeID)
}

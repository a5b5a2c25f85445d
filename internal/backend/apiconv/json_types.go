package apiconv

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// misshapenField names a field that needs an object or an array and has another value;
// protojson gives only the position of those. at is the path to the message, ending in a dot.
func misshapenField(m protoreflect.MessageDescriptor, object map[string]any, at string) error {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		f := fieldByName(m, name)
		value := object[name]
		if f == nil || value == nil {
			continue
		}
		if !f.IsList() {
			if err := misshapenValue(f.Message(), value, at+name); err != nil {
				return err
			}
			continue
		}
		list, ok := value.([]any)
		if !ok {
			return fmt.Errorf("%s%s must be an array", at, name)
		}
		for i, each := range list {
			if err := misshapenValue(f.Message(), each, fmt.Sprintf("%s%s[%d]", at, name, i)); err != nil {
				return err
			}
		}
	}
	return nil
}

// misshapenValue does the same for one value. m is nil for a scalar.
func misshapenValue(m protoreflect.MessageDescriptor, value any, at string) error {
	if m == nil {
		return nil
	}
	anyKeys := m.IsMapEntry() || m.FullName() == "google.protobuf.Struct"
	if !anyKeys && m.ParentFile().Package() == "google.protobuf" { // these types have their own form in JSON
		return nil
	}
	object, ok := value.(map[string]any)
	if !ok {
		return fmt.Errorf("%s must be an object", at)
	}
	if anyKeys {
		return nil
	}
	return misshapenField(m, object, at+".")
}

package apiconv

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestPartsExist fails for a misspelled name, which would leave a filter open.
func TestPartsExist(t *testing.T) {
	for name := range parts {
		if _, err := protoregistry.GlobalFiles.FindDescriptorByName(name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/importstate"
)

// TestStaleImportRefusesEvaluation includes cursors and tokens that were issued while the
// copy was current.
func TestStaleImportRefusesEvaluation(t *testing.T) {
	s := startScopeServer(t, nil)
	s.must("root", "/WriteRelationships", touchMany("d", 2)+touchText("one/doc:a#viewer@user:ana")+touchText("one/doc:a#viewer@user:bo"))
	catchUp := func() {
		s.must("root", "/ImportTransaction", fmt.Sprintf(`progress { operation: OPERATION_WRITE document_class: DOCUMENT_CLASS_OPEN key: %q value { struct_value {
			fields { key: 'current_as_of' value { string_value: %q } }
			fields { key: 'max_staleness_seconds' value { number_value: 10 } } } } }`, importstate.Key, s.clock.now().Format(time.RFC3339)))
	}
	catchUp()

	const permission = "resource `one/doc:a` permission: 'view' "
	token := s.must("root", "/CheckPermission", ownCheck)[0].(*v1.CheckPermissionResponse).CheckedAt.Token
	type call struct{ method, request string }
	var calls []call
	for _, c := range []call{
		{"/CheckPermission", ownCheck},
		{"/CheckBulkPermissions", "items {" + ownCheck + "} "},
		{"/Explain", ownCheck},
		{"/ExpandPermissionTree", permission},
		{"PermissionsService/LookupResources", "resource_object_type: 'one/doc' permission: 'view' subject `user:ana` optional_limit: 1 "},
		{"PermissionsService/LookupSubjects", permission + "subject_object_type: 'user' optional_concrete_limit: 1 "},
	} {
		calls = append(calls, c, call{c.method, c.request + fmt.Sprintf("consistency { at_exact_snapshot { token: %q } }", token)})
		if page, ok := s.must("root", c.method, c.request)[0].(interface{ GetAfterResultCursor() *v1.Cursor }); ok {
			calls = append(calls, call{c.method, c.request + fmt.Sprintf("optional_cursor { token: %q }", page.GetAfterResultCursor().GetToken())})
		}
	}

	s.clock.set(s.clock.now().Add(11 * time.Second))
	for _, c := range calls {
		if got, err := s.ask("root", c.method, c.request); len(got) > 0 || status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "is stale") {
			t.Errorf("%s %s on a stale copy: %d responses, error %v", c.method, c.request, len(got), err)
		}
	}
	s.must("root", "/ExportBulkRelationships", "") // it decides no access
	catchUp()
	for _, c := range calls {
		s.must("root", c.method, c.request)
	}
}

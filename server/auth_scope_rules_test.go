package server_test

import (
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestScopeLimitsDeletes uses a key that may read every relation but write only one.
func TestScopeLimitsDeletes(t *testing.T) {
	s := startScopeServer(t, nil, "hr writes=one/doc#viewer")
	const (
		filter = "{ resource_type: 'one/doc' optional_relation: '%s' }"
		update = "updates { operation: OPERATION_DELETE relationship `one/doc:a#%s@user:ana` }"
	)
	for _, c := range []struct {
		method, request string
		refused         []string // relations; "" selects all
	}{
		{"/DeleteRelationships", "relationship_filter " + filter, []string{"editor", ""}},
		{"/WriteTransaction", "deletes " + filter, []string{"editor", ""}},
		{"/WriteRelationships", update, []string{"editor"}},
		{"/WriteTransaction", update, []string{"editor"}},
	} {
		s.must("root", "/WriteRelationships", touchText("one/doc:a#viewer@user:ana")+touchText("one/doc:a#editor@user:ana"))
		for _, relation := range c.refused {
			request := fmt.Sprintf(c.request, relation)
			if _, err := s.ask("hr", c.method, request); status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s %s: %v, want PermissionDenied", c.method, request, err)
			}
		}
		s.must("hr", c.method, fmt.Sprintf(c.request, "viewer"))
		for relation, want := range map[string]int{"viewer": 0, "editor": 1} {
			if got := s.must("hr", "/ReadRelationships", "consistency { fully_consistent: true } relationship_filter "+fmt.Sprintf(filter, relation)); len(got) != want {
				t.Errorf("%s left %d relationships of %s, want %d", c.method, len(got), relation, want)
			}
		}
	}
}

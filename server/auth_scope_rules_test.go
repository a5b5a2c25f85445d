package server_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestScopeLimitsDeletes uses a key that may read every relation but write only one.
func TestScopeLimitsDeletes(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "hr writes=one/doc#viewer")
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
		s.Must("root", "/WriteRelationships", servertest.TouchText("one/doc:a#viewer@user:ana")+servertest.TouchText("one/doc:a#editor@user:ana"))
		for _, relation := range c.refused {
			request := fmt.Sprintf(c.request, relation)
			if _, err := s.Ask("hr", c.method, request); status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s %s: %v, want PermissionDenied", c.method, request, err)
			}
		}
		s.Must("hr", c.method, fmt.Sprintf(c.request, "viewer"))
		for relation, want := range map[string]int{"viewer": 0, "editor": 1} {
			if got := s.Must("hr", "/ReadRelationships", "consistency { fully_consistent: true } relationship_filter "+fmt.Sprintf(filter, relation)); len(got) != want {
				t.Errorf("%s left %d relationships of %s, want %d", c.method, len(got), relation, want)
			}
		}
	}
}

// TestScopeLimitsDeleteObject requires every relation that could hold the object.
func TestScopeLimitsDeleteObject(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "hr writes=one/doc#viewer", "one types=user,one/* writes=one/*", "both writes=one/*,marker/*")
	s.Must("root", "/WriteRelationships", servertest.TouchText("one/doc:a#viewer@user:bo")+servertest.TouchText("one/doc:a#editor@user:bo")+
		servertest.TouchText("one/doc:b#viewer@user:ana")+servertest.TouchText("marker/doc:a#marker_viewer@user:ana"))
	request := func(text string) string { return fmt.Sprintf("object { %v }", servertest.Object(t, text)) }
	for _, c := range [][2]string{{"hr", "one/doc:a"}, {"hr", "user:bo"}, {"one", "user:ana"}, {"one", "user:absent"}} {
		if _, err := s.Ask(c[0], "/DeleteObject", request(c[1])); status.Code(err) != codes.PermissionDenied || strings.Contains(err.Error(), "marker") {
			t.Errorf("%v: %v, want PermissionDenied without foreign names", c, err)
		}
	}
	for key, object := range map[string]string{"one": "one/doc:a", "both": "user:ana"} {
		if got := servertest.PrintResponse(t, s.Must(key, "/DeleteObject", request(object))[0]); got != `{"deleted":"2"}` {
			t.Errorf("%s: %s, want 2 deleted", object, got)
		}
	}
}

// The plan of a cascade counts and names objects, so even a dry run needs every relation that it could reach.
func TestScopeLimitsDeleteCascade(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "one types=user,one/* writes=one/*", "both writes=one/*,marker/*")
	const request = "dry_run: true cascade { object { object_type: 'user' object_id: 'ana' } relations: 'one/doc#viewer' }"
	if _, err := s.Ask("one", "/DeleteCascade", request); status.Code(err) != codes.PermissionDenied || strings.Contains(err.Error(), "marker") {
		t.Errorf("%v, want PermissionDenied without foreign names", err)
	}
	s.Must("both", "/DeleteCascade", request)
}

func TestScopeLimitsOwnedTypes(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "books types=user,one/book writes=one/book",
		"reads types=user,one/* writes=one/book", "one types=user,one/* writes=one/*")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", servertest.ScopeSchema+`
		definition one/book {
			relation doc: one/doc
			relation note: marker/doc
			permission read = doc->view + note->marker_view
		}
		definition marker/link { relation doc: one/doc }`))
	s.Must("root", "/WriteRelationships", servertest.TouchText("one/book:b#doc@one/doc:a")+servertest.TouchText("marker/link:l#doc@one/doc:a")+
		servertest.TouchText("one/book:b#note@marker/doc:n")+servertest.TouchText("marker/doc:n#marker_viewer@user:ana"))
	const cascade = "cascade { object { object_type: 'one/book' object_id: 'b' } owns: 'one/book#doc' }"
	for key, method := range map[string]string{"books": "/ReadCascade", "reads": "/DeleteCascade"} {
		if _, err := s.Ask(key, method, cascade); status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s with the key %s: %v", method, key, err)
		}
	}
	for key, shown := range map[string]bool{"root": true, "one": false} {
		responses := fmt.Sprint(s.Must(key, "/PlanWrite", cascade))
		if strings.Contains(responses, "marker/link") != shown || strings.Contains(responses, "unowned") != shown {
			t.Errorf("the key %s gets %s", key, responses)
		}
	}
}

// Both calls name objects, so they need every type that they could reach.
func TestScopeLimitsCallsWithinATenant(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "reads types=user,one/* writes=one/page", "one types=user,one/* writes=one/*")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", servertest.ScopeSchema+"definition one/page { relation doc: one/doc }"))
	s.Must("root", "/WriteRelationships", servertest.TouchText("one/doc:a#viewer@user:ana")+servertest.TouchText("marker/doc:a#marker_viewer@user:ana")+
		servertest.TouchText("one/doc:a#viewer@user:bo"))
	const cascade = "object { object_type: 'one/doc' object_id: 'a' } relations: 'one/page#doc'"
	const membership = "membership { member { object_type: 'user' object_id: 'ana' } within { " + cascade + " } }"
	if _, err := s.Ask("reads", "/DeleteWithin", membership); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a key that cannot write one/doc: %v", err)
	}
	dryRun := membership + " dry_run: true"
	if _, err := s.Ask("reads", "/DeleteWithin", strings.Replace(dryRun, "'ana'", "'nobody'", 1)); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the refusal depends on the data: %v", err)
	}
	if responses := fmt.Sprint(s.Must("one", "/DeleteWithin", membership)); strings.Contains(responses, "marker") {
		t.Errorf("the result has foreign names: %s", responses)
	}
	s.Must("reads", "/ReadCascade", "cascade { "+cascade+" }")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", servertest.ScopeSchema+"definition one/page { relation doc: one/doc }\ndefinition marker/link { relation page: one/page\npermission use = page->doc }"))
	if _, err := s.Ask("reads", "/ReadCascade", "cascade { "+cascade+" }"); status.Code(err) != codes.PermissionDenied || strings.Contains(err.Error(), "marker") {
		t.Errorf("%v, want PermissionDenied without foreign names", err)
	}
	s.Must("root", "/WriteRelationships", servertest.TouchText("one/page:p#doc@one/doc:a")+
		servertest.TouchText("marker/link:l#page@one/page:p")+servertest.TouchText("one/doc:b#viewer@user:ana"))
	for key, shown := range map[string]bool{"root": true, "one": false} {
		if responses := fmt.Sprint(s.Must(key, "/DeleteWithin", dryRun)); strings.Contains(responses, "marker/link") != shown {
			t.Errorf("%s gets %s", key, responses)
		}
	}
}

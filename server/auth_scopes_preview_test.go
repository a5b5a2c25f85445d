package server_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// linkedPart depends on the second tenant, and linkedRest on the first.
const (
	linkedPart = `caveat one/open(open bool) { open }
definition one/doc {
	relation viewer: user
	relation editor: user
	relation banned: marker/doc#viewer
	permission view = viewer - banned
}
`
	linkedRest = `definition user {}
definition marker/doc {
	relation viewer: user | user with one/open
	relation source: one/doc
	relation parent: marker/doc
	permission view = source->view + source->later
	permission loop = viewer - parent->loop
}
`
)

func startLinkedTeams(t *testing.T) *servertest.ScopeServer {
	s := servertest.StartScopeServer(t, nil)
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", linkedPart+linkedRest))
	s.SetKeys(t, "one types=one/*,user writes=one/*", "two types=marker/*,user writes=marker/*", "marker_key writes=one/doc#editor")
	return s
}

func TestScopedPreviews(t *testing.T) {
	s := startLinkedTeams(t)
	s.Change("root", "one/doc:a#viewer@user:ana", "one/doc:a#viewer@user:eve", "one/doc:a#banned@marker/doc:x#viewer", "marker/doc:x#viewer@user:eve",
		"marker/doc:x#source@one/doc:a", "marker/doc:x#parent@marker/doc:x", "marker/doc:y#viewer@user:marker[one/open]")
	s.Must("root", "/SaveAssertions", "set { name: 'marker' assertions { text: 'one/doc:a#view@user:eve' expected: ANSWER_NO } }")
	edited := func(pairs ...string) string {
		return fmt.Sprintf("%q", strings.NewReplacer(pairs...).Replace(linkedPart))
	}
	const review, compare = "run_assertions: true schema_text: ", "explain: true usersets: true "
	opened, cyclic := edited("viewer - banned", "banned"), edited("- banned", "- banned->loop")
	s.Tells("/ReviewSchema", review+opened, "one/doc:a#view@user:eve")
	s.Tells("/ReviewSchema", review+cyclic, "outside the key's types")
	s.Tells("/ReviewSchema", review+edited("editor", "later"), "an arrow of a definition outside")
	s.Tells("/ReviewSchema", review+edited("editor", "writer")+" renames: 'one/doc#editor=writer'", "a key may write")
	s.Tells("/ReviewSchema", review+edited("bool) { open", "int) { open > 1"), "relationships outside the key's types")
	s.Tells("/CompareAccess", compare+"schema { text: "+opened+"}", "KIND_GAINED")
	s.Tells("/CompareAccess", compare+"schema { text: "+cyclic+"}", "KIND_UNSURE")
	s.Tells("/CompareAccess", compare+"write { deletes { resource_type: 'one/doc' } }", "KIND_LOST")
	s.Tells("/CompareAccess", compare+"write { moves { resource_type: 'one/doc' from: 'viewer' to: 'editor' } }", "KIND_LOST")

	s.Must("one", "/WriteSchemaText", "reason: 'opened' skip_assertions: true schema_text: "+opened)
	s.Must("two", "/WriteSchemaText", fmt.Sprintf("reason: 'marker' schema_text: %q", linkedRest+"definition marker/more {}"))
	s.Tells("/ListSchemas", "optional_limit: 1", "opened")

	keys, err := os.ReadFile(s.File)
	if err := cmp.Or(err, os.WriteFile(s.File, bytes.Replace(keys, []byte("one admin"), []byte("one read"), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	s.KeyTime.Move(time.Second)
	s.Tells("/CompareAccess", "schema { text: "+cyclic+"}", "requires the role admin")
}

func TestScopedUndo(t *testing.T) {
	s := startLinkedTeams(t)
	const grant, ban, member = "one/doc:a#viewer@user:eve", "one/doc:a#banned@marker/doc:x#viewer", "marker/doc:x#viewer@user:eve"
	const own, outside = "filter { resource_type: 'one/doc' }", "undo the key's part"
	undo := func(first, last store.Revision, more, want string) {
		t.Helper()
		s.Tells("/Undo", fmt.Sprintf("selection { revisions { first: %d last: %d } %s }", first, last, more), want)
	}
	s.Change("root", grant, ban, member)
	s.Must("one", "/DeleteRelationships", "relationship_"+own)
	deleted := s.Replica.Head()
	foreign := s.Change("two", "marker/doc:y#viewer@user:ana")
	undo(foreign, 0, "", "no matching changes")
	undo(deleted, 0, fmt.Sprintf("revisions { first: %d }", foreign), outside)
	undo(deleted, foreign, "", "restored:2")

	mixed := s.Change("root", "-"+grant, "marker/doc:x#parent@marker/doc:y")
	undo(mixed, 0, "", outside)
	undo(mixed, 0, own, "restored:1")

	first, last := s.Change("root", "-"+grant), s.Change("root", "-"+member)
	undo(first, last, "", outside)
	undo(first, last, own+" include_leavers: true", "could grant access")
	undo(s.Change("root", "-"+ban), 0, own, outside)
}

func TestScopedLeavers(t *testing.T) {
	s := startLinkedTeams(t)
	s.Change("root", "one/doc:a#viewer@user:eve", "one/doc:b#viewer@user:eve", "marker/doc:x#viewer@user:eve")
	selection := fmt.Sprintf("selection { revisions { first: %d } ", s.Change("root", "-one/doc:a#viewer@user:eve"))
	hidden := s.Change("root", "-marker/doc:x#viewer@user:eve")
	for key, want := range map[string]bool{"root": true, "one": false} {
		if got := fmt.Sprint(s.Must(key, "/PlanUndo", selection+"}")); !strings.Contains(got, "possible_leaver") || strings.Contains(got, "marker") != want {
			t.Errorf("the key %s got %s after the loss at revision %d", key, got, hidden)
		}
	}
	s.Change("root", "-one/doc:b#viewer@user:eve")
	s.Tells("/PlanUndo", selection+"}", "possible_leaver_count:1")
	s.Tells("/PlanUndo", selection+"excluded_subjects: 'other/doc:x' }", "excluded subject 0 names")
	s.Tells("/Undo", selection+"excluded_subjects: 'user:eve' }", "excluded:1")
}

// TestScopedPreviewOfDeleteObject needs the rule of DeleteObject, because one filter names no resource type.
func TestScopedPreviewOfDeleteObject(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	s.Must("root", "/WriteSchema", `schema: "definition user {} definition one/doc { relation viewer: user } definition marker/doc { relation viewer: user }"`)
	s.SetKeys(t, "one types=one/*,user writes=one/*")
	s.Change("root", "one/doc:a#viewer@user:eve", "marker/doc:a#viewer@user:eve")
	for objectType, refused := range map[string]bool{"one/doc": false, "user": true, "marker/doc": true} {
		_, preview := s.Ask("one", "/CompareAccess", fmt.Sprintf(`write { atomic: true deletes { resource_type: %[1]q optional_resource_id: "a" }
			deletes { optional_subject_filter { subject_type: %[1]q optional_subject_id: "a" } } }`, objectType))
		_, err := s.Ask("one", "/DeleteObject", fmt.Sprintf(`object { object_type: %q object_id: "a" }`, objectType))
		if (err != nil) != refused || fmt.Sprint(preview) != fmt.Sprint(err) {
			t.Errorf("%s: the preview returned %v, and the delete %v", objectType, preview, err)
		}
	}
}

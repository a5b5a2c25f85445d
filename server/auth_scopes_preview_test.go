package server_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/server/store"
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

func startLinkedTeams(t *testing.T) *scopeServer {
	s := startScopeServer(t, nil)
	s.must("root", "/WriteSchema", fmt.Sprintf("schema: %q", linkedPart+linkedRest))
	s.setKeys(t, "one types=one/*,user writes=one/*", "two types=marker/*,user writes=marker/*", "marker_key writes=one/doc#editor")
	return s
}

// change touches relationships, and deletes those that begin with "-".
func (s *scopeServer) change(key string, relationships ...string) store.Revision {
	s.Helper()
	var request string
	for _, r := range relationships {
		request += strings.Replace(touchText(r), "TOUCH relationship `-", "DELETE relationship `", 1)
	}
	s.must(key, "/WriteRelationships", request)
	return s.replica.Head()
}

// tells expects a text in the responses or the error for the first tenant, and nothing of the second.
func (s *scopeServer) tells(method, request, want string) {
	s.Helper()
	responses, err := s.ask("one", method, request)
	got := fmt.Sprint(responses, err)
	if !strings.Contains(got, want) || strings.Contains(strings.ReplaceAll(got, "banned: marker/doc#viewer", ""), "marker") {
		s.Errorf("%s %s:\n%s\nwant %q, and no marker", method, request, got, want)
	}
}

func TestScopedPreviews(t *testing.T) {
	s := startLinkedTeams(t)
	s.change("root", "one/doc:a#viewer@user:ana", "one/doc:a#viewer@user:eve", "one/doc:a#banned@marker/doc:x#viewer", "marker/doc:x#viewer@user:eve",
		"marker/doc:x#source@one/doc:a", "marker/doc:x#parent@marker/doc:x", "marker/doc:y#viewer@user:marker[one/open]")
	s.must("root", "/SaveAssertions", "set { name: 'marker' assertions { text: 'one/doc:a#view@user:eve' expected: ANSWER_NO } }")
	edited := func(pairs ...string) string {
		return fmt.Sprintf("%q", strings.NewReplacer(pairs...).Replace(linkedPart))
	}
	const review, compare = "run_assertions: true schema_text: ", "explain: true usersets: true "
	opened, cyclic := edited("viewer - banned", "banned"), edited("- banned", "- banned->loop")
	s.tells("/ReviewSchema", review+opened, "one/doc:a#view@user:eve")
	s.tells("/ReviewSchema", review+cyclic, "outside the key's types")
	s.tells("/ReviewSchema", review+edited("editor", "later"), "an arrow of a definition outside")
	s.tells("/ReviewSchema", review+edited("editor", "writer")+" renames: 'one/doc#editor=writer'", "a key may write")
	s.tells("/ReviewSchema", review+edited("bool) { open", "int) { open > 1"), "relationships outside the key's types")
	s.tells("/CompareAccess", compare+"schema { text: "+opened+"}", "KIND_GAINED")
	s.tells("/CompareAccess", compare+"schema { text: "+cyclic+"}", "KIND_UNSURE")
	s.tells("/CompareAccess", compare+"write { deletes { resource_type: 'one/doc' } }", "KIND_LOST")
	s.tells("/CompareAccess", compare+"write { moves { resource_type: 'one/doc' from: 'viewer' to: 'editor' } }", "KIND_LOST")

	s.must("one", "/WriteSchemaText", "reason: 'opened' schema_text: "+opened)
	s.must("two", "/WriteSchemaText", fmt.Sprintf("reason: 'marker' schema_text: %q", linkedRest+"definition marker/more {}"))
	s.tells("/ListSchemas", "optional_limit: 1", "opened")

	keys, err := os.ReadFile(s.file)
	if err := cmp.Or(err, os.WriteFile(s.file, bytes.Replace(keys, []byte("one admin"), []byte("one read"), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	s.keyTime.move(time.Second)
	s.tells("/CompareAccess", "schema { text: "+cyclic+"}", "requires the role admin")
}

func TestScopedUndo(t *testing.T) {
	s := startLinkedTeams(t)
	const grant, ban, member = "one/doc:a#viewer@user:eve", "one/doc:a#banned@marker/doc:x#viewer", "marker/doc:x#viewer@user:eve"
	const own, outside = "filter { resource_type: 'one/doc' }", "undo the key's part"
	undo := func(first, last store.Revision, more, want string) {
		t.Helper()
		s.tells("/Undo", fmt.Sprintf("selection { revisions { first: %d last: %d } %s }", first, last, more), want)
	}
	s.change("root", grant, ban, member)
	s.must("one", "/DeleteRelationships", "relationship_"+own)
	deleted := s.replica.Head()
	foreign := s.change("two", "marker/doc:y#viewer@user:ana")
	undo(foreign, 0, "", "no matching changes")
	undo(deleted, 0, fmt.Sprintf("revisions { first: %d }", foreign), outside)
	undo(deleted, foreign, "", "restored:2")

	mixed := s.change("root", "-"+grant, "marker/doc:x#parent@marker/doc:y")
	undo(mixed, 0, "", outside)
	undo(mixed, 0, own, "restored:1")

	first, last := s.change("root", "-"+grant), s.change("root", "-"+member)
	undo(first, last, "", outside)
	undo(first, last, own, "could grant access")
	undo(s.change("root", "-"+ban), 0, own, outside)
}

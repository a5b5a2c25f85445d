package pembaapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

const (
	assertedPart = `definition one/doc {
	relation viewer: user
	relation banned: user
	permission view = viewer - banned
}
`
	assertedSchema = assertedPart + `definition user {}
definition marker/doc {
	relation source: one/doc
	permission marker_view = source->view
}
`
)

// startWithAssertion bans Eve, and stores that a check of hers is denied.
func startWithAssertion(t *testing.T, check string) *servertest.ScopeServer {
	s := servertest.StartScopeServer(t, nil, "one types=one/*,user writes=one/*")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", assertedSchema))
	s.Change("root", "one/doc:a#viewer@user:eve", "one/doc:a#banned@user:eve", "marker/doc:m#source@one/doc:a")
	s.Must("root", "/SaveAssertions", fmt.Sprintf(`set { name: "marker" assertions { text: %q expected: ANSWER_NO } }`, check))
	return s
}

func TestEverySchemaWriteKeepsAssertions(t *testing.T) {
	s := startWithAssertion(t, "one/doc:a#view@user:eve")
	before := s.Replica.Head()
	text := fmt.Sprintf("schema_text: %q ", unbanned(assertedSchema))
	renamed := strings.Replace(unbanned(assertedSchema), "relation banned", "relation blocked", 1)
	for _, c := range [][2]string{
		{"authzed.api.v1.SchemaService/WriteSchema", fmt.Sprintf("schema: %q", unbanned(assertedSchema))},
		{"/WriteSchemaText", text},
		{"/WriteSchemaText", text + `parts: "one/*"`},
		{"SchemaToolsService/WriteSchema", text + fmt.Sprintf(`reason: "r" seen { token: %q }`, s.Head())},
		{"/RenameRelations", fmt.Sprintf(`schema_text: %q renames: "one/doc#banned=blocked"`, renamed)},
	} {
		_, err := s.Ask("root", c[0], c[1])
		if !reason.BreaksAssertions.Matches(err) || !strings.Contains(err.Error(), "one/doc:a#view@user:eve (set marker): the answer would be yes") {
			t.Errorf("%s: %v", c[0], err)
		}
	}
	_, err := server.BootstrapSchema(t.Context(), server.Config{Replica: s.Replica}, unbanned(assertedSchema))
	if !reason.BreaksAssertions.Matches(err) {
		t.Errorf("bootstrap: %v", err)
	}
	s.Tells("/WriteSchema", fmt.Sprintf("schema: %q", unbanned(assertedPart)), "would break 1 stored assertion")
	if s.Replica.Head() != before {
		t.Error("a refused schema was written")
	}

	// A rename that keeps the ban is judged on the renamed relationships.
	blocked := strings.ReplaceAll(assertedSchema, "banned", "blocked")
	s.Must("root", "/RenameRelations", fmt.Sprintf(`schema_text: %q renames: "one/doc#banned=blocked"`, blocked))
	open := strings.Replace(blocked, "viewer - blocked", "viewer", 1)
	s.Must("root", "/WriteSchemaText", fmt.Sprintf("schema_text: %q skip_assertions: true", open))
	// The assertion fails now, and so blocks nothing.
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", open+"definition more {}"))
}

func TestOtherRefusalsPrecedeAssertions(t *testing.T) {
	s := startWithAssertion(t, "one/doc:a#view@user:eve")
	inUse := strings.Replace(unbanned(assertedSchema), "relation banned: user", "", 1)
	for _, text := range []string{inUse, "definition {"} {
		_, err := s.Ask("root", "/WriteSchemaText", fmt.Sprintf("schema_text: %q", text))
		if err == nil || reason.BreaksAssertions.Matches(err) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// A refusal would tell the key the answer to a check of another team.
func TestScopedWriteRunsOnlyItsAssertions(t *testing.T) {
	s := startWithAssertion(t, "marker/doc:m#marker_view@user:eve")
	s.Must("one", "/WriteSchema", fmt.Sprintf("schema: %q", unbanned(assertedPart)))
}

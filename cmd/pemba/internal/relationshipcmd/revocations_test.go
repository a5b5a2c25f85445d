package relationshipcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

const bannableGroups = `definition user {}
definition group { relation member: user }
definition doc {
	relation viewer: user | group#member
	relation banned: user | group#member
	permission view = viewer - banned
}`

var (
	bannableUsers = []string{"user:ana", "user:bo", "user:cy"}
	bannableTeams = []string{"group:g", "group:h"}
	bannableDocs  = []string{"doc:a", "doc:b"}
)

// relationshipSet is the reference for bannableGroups.
type relationshipSet map[string]bool

func (s relationshipSet) views(user, doc string) bool {
	has := func(relation string) bool {
		return s[doc+"#"+relation+"@"+user] || slices.ContainsFunc(bannableTeams, func(group string) bool {
			return s[doc+"#"+relation+"@"+group+"#member"] && s[group+"#member@"+user]
		})
	}
	return has("viewer") && !has("banned")
}

func (s relationshipSet) toggle(text string) {
	if s[text] {
		delete(s, text)
	} else {
		s[text] = true
	}
}

func randomBannable(random *rand.Rand) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	if random.IntN(3) == 0 {
		return pick(bannableTeams...) + "#member@" + pick(bannableUsers...)
	}
	subject := pick(pick(bannableUsers...), pick(bannableTeams...)+"#member")
	return pick(bannableDocs...) + pick("#viewer@", "#viewer@", "#banned@") + subject
}

func toggleEntry(t *testing.T, revision int, text string, stored bool) string {
	r, err := engine.ParseRelationship(text)
	if err != nil {
		t.Fatal(err)
	}
	operation := discarded.OpCreate
	if stored {
		operation = discarded.OpDelete
	}
	line, err := json.Marshal(map[string]any{"revision": revision, "kind": discarded.Unclear, "operation": operation, "relationship": backup.RelationshipData(r)})
	if err != nil {
		t.Fatal(err)
	}
	return string(line) + "\n"
}

// TestRepeatedRevocations repeats random histories on their first state.
func TestRepeatedRevocations(t *testing.T) {
	node, _ := clitest.StartNode(t, clitest.QuietApp(), bannableGroups)
	defer func() {
		if err := node.Stop(); err != nil {
			t.Error(err)
		}
	}()
	cl := cli.NewClient(node.Conn)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	restored := relationshipSet{}
	for range testenv.Size(60, 600) {
		for range 6 {
			text := randomBannable(random)
			op := v1.RelationshipUpdate_OPERATION_TOUCH
			if restored[text] {
				op = v1.RelationshipUpdate_OPERATION_DELETE
			}
			clitest.Write(t, cl, op, text)
			restored.toggle(text)
		}
		last := maps.Clone(restored)
		var list strings.Builder
		for i := range 5 {
			text := randomBannable(random)
			list.WriteString(toggleEntry(t, i+1, text, last[text]))
			last.toggle(text)
		}

		var output strings.Builder
		a := &cli.App{Stdin: strings.NewReader(list.String()), Stdout: &output, Stderr: io.Discard}
		a.SetRoot(cli.Group("pemba", "", ""))
		left := (&repetition{app: a, client: cl, yes: true}).run(t.Context(), cli.StdinName)
		if left != nil && cli.ExitCode(left) != cli.ExitConflict {
			t.Fatal(left)
		}
		got := relationshipSet{}
		for r, err := range cl.Exported(t.Context(), "") {
			if err != nil {
				t.Fatal(err)
			}
			got[r.String()] = true
		}
		if fault := checkRepetition(restored, last, got, left == nil); fault != "" {
			t.Fatalf("%s\nrestored: %v\nlist:\n%s\noutput:\n%s", fault, slices.Sorted(maps.Keys(restored)), &list, &output)
		}
		restored = got
	}
}

func checkRepetition(restored, last, got relationshipSet, complete bool) (fault string) {
	for _, user := range bannableUsers {
		for _, doc := range bannableDocs {
			if got.views(user, doc) && !restored.views(user, doc) {
				return fmt.Sprintf("%s has gained %s", user, doc)
			}
			if got.views(user, doc) && !last.views(user, doc) && complete {
				return fmt.Sprintf("%s keeps %s, although nothing is left", user, doc)
			}
		}
	}
	for text := range restored {
		if last[text] && !got[text] {
			return text + " was deleted"
		}
	}
	for text := range got {
		if !last[text] && !restored[text] {
			return text + " was added"
		}
	}
	return ""
}

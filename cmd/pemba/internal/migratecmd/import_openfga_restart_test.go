package migratecmd

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/cli"
)

// client changes a tuple of Ana in Pemba. The operation is "writes" or "deletes".
func (m *openFGAMove) client(operation, object string) {
	m.t.Helper()
	m.post("/write", `{"`+operation+`":{"tuple_keys":[{"object":"`+object+`","relation":"reader","user":"user:ana"}]}}`, "{}")
}

func TestImportOpenFGARestartKeepsLaterChanges(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	for _, object := range []string{"page:rewritten", "page:kept", "page:gone"} {
		m.store.write(oldChange{object: object, user: "user:ana"})
	}
	m.start().ends(cli.ExitOK)
	earlier := time.Now().Add(-time.Hour)
	m.change(func() {
		m.store.write(oldChange{object: "page:both", user: "user:ana", at: earlier})
		m.store.write(oldChange{object: "page:rewritten", user: "user:ana", at: earlier, remove: true})
		m.store.write(oldChange{object: "page:rewritten", user: "user:ana", at: earlier})
		m.store.write(oldChange{object: "page:kept", user: "user:ana", at: earlier, remove: true})
		m.store.write(oldChange{object: "page:gone", user: "user:ana", at: earlier, remove: true})
		m.store.write(oldChange{object: "page:new", user: "user:ana", at: earlier})
	})
	m.client("writes", "page:both")
	for i := range 60 { // the revocations are not on the first page of changes
		m.client("writes", fmt.Sprint("page:own", i))
	}
	m.client("deletes", "page:both")
	m.client("deletes", "page:rewritten")
	m.client("deletes", "page:kept")
	m.client("writes", "page:kept") // under another model, this could be a ban

	m.start("--verify=0").ends(cli.ExitOK, " 2 changes applied", "left out: 3", `"page:both#reader@user:ana": it was changed later in Pemba`)
	m.start().ends(cli.ExitNegative, " 0 changes applied", "only at the source: page:both")
	m.answers("page:both", "false")
	m.answers("page:rewritten", "false")
	m.answers("page:kept", "true")
	m.answers("page:gone", "false")
	m.answers("page:new", "true")

	// A writer that has not switched yet can still revoke what was written in Pemba.
	m.change(func() {
		m.store.write(oldChange{object: "page:own0", user: "user:ana", at: earlier})
		m.store.write(oldChange{object: "page:own0", user: "user:ana", at: time.Now(), remove: true})
	})
	m.start("--verify=0").ends(cli.ExitOK)
	m.answers("page:own0", "false")
}

// TestImportOpenFGACorrectionSupersedesNothing follows a correction by a change with an earlier time.
func TestImportOpenFGACorrectionSupersedesNothing(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.start().ends(cli.ExitOK)
	m.client("writes", "page:own")
	m.change(func() {
		m.store.write(oldChange{number: 2, object: "page:raced", user: "user:ana"})
		m.store.write(oldChange{number: 1, object: "page:raced", user: "user:ana", remove: true})
	})
	m.start("--verify=0").ends(cli.ExitOK)
	m.answers("page:raced", "false")
	m.change(func() { m.store.write(oldChange{object: "page:raced", user: "user:ana"}) })
	m.start("--verify=0").ends(cli.ExitOK, " 1 change applied")
	m.answers("page:raced", "true")
}

func TestImportOpenFGAAbandonedCopyKeepsRevocations(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.store.write(oldChange{object: "page:a", user: "user:ana"})
	m.start().ends(cli.ExitOK)
	m.interrupt("/read", 1, "--from-tuples")
	m.command("openfga", "store", "resume", "--force").ends(cli.ExitOK)
	m.client("deletes", "page:a")
	m.start().ends(cli.ExitConflict, "would undo", "--replace")
	m.answers("page:a", "false")
	consent := m.start("--replace").consent()
	m.answers("page:a", "false")
	m.start("--replace", consent).ends(cli.ExitOK)
	m.answers("page:a", "true")

	// A finished copy is not repeated.
	m.client("deletes", "page:a")
	m.start("--from-tuples", "--verify=0").ends(cli.ExitOK)
	m.start("--replace", consent).consent()
	m.answers("page:a", "false")
}

func TestImportOpenFGAKeepsStoreDeleted(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.store.write(oldChange{object: "page:a", user: "user:ana"})
	m.start().ends(cli.ExitOK)
	remove := func() {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, m.to.URL+"/stores/"+m.store.id, nil)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close() // it is empty
	}
	remove()
	m.start().ends(cli.ExitOK, "is skipped")
	m.start("--replace").ends(cli.ExitOK, "is skipped")
	consent := m.start("--store", m.store.id).consent()
	m.start("--replace", consent).ends(cli.ExitOK)
	m.answers("page:a", "true")
	remove()
	m.start("--replace", consent).ends(cli.ExitOK, "is skipped")
}

// TestImportOpenFGACorrectionBeforeSwitch has a revocation begin just before the import corrects its tuple.
func TestImportOpenFGACorrectionBeforeSwitch(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.start().ends(cli.ExitOK)
	m.change(func() {
		m.store.write(oldChange{number: 1, object: "page:raced", user: "user:ana"})
		m.store.write(oldChange{number: 3, object: "page:raced", user: "user:ana", remove: true})
		m.store.write(oldChange{number: 2, object: "page:raced", user: "user:ana"})
	})
	m.start("--verify=0").ends(cli.ExitOK)
	m.answers("page:raced", "true")
	m.client("writes", "page:own")
	m.change(func() { m.store.write(oldChange{object: "page:raced", user: "user:ana", remove: true}) })
	m.start("--verify=0").ends(cli.ExitOK)
	m.answers("page:raced", "false")
}

func TestImportOpenFGAFromTuplesWithEqualSides(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.start().ends(cli.ExitOK)
	m.change(func() { m.store.write(oldChange{object: "page:both", user: "user:ana"}) })
	m.client("writes", "page:both")
	m.start("--from-tuples").ends(cli.ExitOK, "verified: 1 tuple")

	m.client("deletes", "page:both")
	m.start("--from-tuples", "--verify=0").ends(cli.ExitConflict, "would undo", "--replace")
	m.answers("page:both", "false")
}

func TestImportOpenFGASuspendedCopyResumes(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	m.interrupt("/read", 1, "--from-tuples")
	m.change(func() { m.store.write(oldChange{object: "page:both", user: "user:ana"}) })
	m.client("writes", "page:both")
	m.start("--from-tuples").ends(cli.ExitOK, "verified: 2 tuples")
	m.answers("page:both", "true")
}

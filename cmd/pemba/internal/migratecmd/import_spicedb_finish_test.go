package migratecmd

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func (m *spiceDBMove) finish() *importRun { return m.at(m.to, "import", "spicedb", "--finish") }

func TestImportSpiceDBMaxStaleness(t *testing.T) {
	testenv.Long(t, "waits for a copy to become stale")
	m := newSpiceDBMove(t)
	m.finish().ends(cli.ExitConflict, "no import")
	m.start("--finish").ends(cli.ExitUsage, "--finish")
	m.start("--max-staleness=1m").ends(cli.ExitUsage, "needs --follow")
	m.start("--follow", "--max-staleness=1s").ends(cli.ExitUsage, "at least 3s")
	for _, args := range [][]string{{"--follow", "--max-staleness=3s"}, {"--follow"}} { // a restart keeps the limit
		run := m.start(args...)
		run.prints("waiting for changes")
		run.interrupt()
		run.ends(cli.ExitOK, "older than 3s")
	}
	testenv.Eventually(t, "checks fail", func() bool {
		_, err := m.to.Client().CheckPermission(t.Context(), &v1.CheckPermissionRequest{
			Resource: &v1.ObjectReference{ObjectType: "page", ObjectId: "1"}, Permission: "read",
			Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
		})
		return strings.Contains(fmt.Sprint(err), "is stale")
	})
	m.start().ends(cli.ExitOK, "verified")
	m.finish().ends(cli.ExitOK, "finished")
	m.at(m.to, "check", "page:1", "read", "user:ana").ends(cli.ExitOK, "allow")
}

func TestImportSpiceDBKeepsRevocations(t *testing.T) {
	m := newSpiceDBMove(t)
	run := m.start("--follow", "--replace")
	run.prints("waiting for changes")
	m.at(m.to, "relationship", "delete", "team:a", "member", "user:ana").ends(cli.ExitOK)
	m.from.Load(movedSchema + "\ndefinition other {}") // this source cannot compare schemas, which forces a new copy
	run.ends(cli.ExitConflict, "another client changed")
	m.start("--follow").ends(cli.ExitConflict, "another client changed")
	m.start("--follow", "--replace").ends(cli.ExitConflict, "another client changed")
	m.at(m.to, "check", "page:1", "read", "user:ana").ends(cli.ExitOK, "deny")

	m.start("--replace").ends(cli.ExitOK)
	run = m.start("--follow")
	run.prints("waiting for changes")
	m.finish().ends(cli.ExitOK)
	m.start().ends(cli.ExitOK, "verified")
	m.from.Load("", "page:7#reader@user:ed")
	run.ends(cli.ExitConflict, "was finished")
	m.start("--follow", "--replace").ends(cli.ExitConflict, "was finished")
	m.finish().ends(cli.ExitOK)
}

package main

import (
	"fmt"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	storeViewerRules  = "name: app\nstore: docs\nrules:\n  - {gives: doc#viewer@user, table: viewers, resource: doc, subject: login}\n"
	schemaViewerRules = "name: app\nrules:\n  - {gives: document#viewer@user, table: viewers, resource: doc, subject: login}\n"
)

// migration is an empty Pemba with a database, and a second server that stands for OpenFGA or SpiceDB.
type migration struct {
	*appWorld
	old     *appWorld
	oldHTTP string
}

func newMigration(t *testing.T) *migration {
	m := &migration{
		appWorld: &appWorld{pgWorld: &pgWorld{synced: newSynced(t, startPostgres(t))}},
		old:      &appWorld{pgWorld: &pgWorld{synced: newSynced(t, "")}},
		oldHTTP:  testenv.FreeAddresses(t, 1)[0],
	}
	m.old.serve("--in-memory", "--http-addr", m.oldHTTP)
	m.old.dial()
	m.serve("--in-memory")
	m.dial()
	m.connect()
	m.exec(fedTables)
	return m
}

// conflicts requires that a command exits with 6 for a reason, and writes nothing.
func (m *migration) conflicts(reason string, args ...string) {
	m.Helper()
	before := m.head()
	c := m.pemba(args...)
	out, _ := c.CombinedOutput() // the exit code is compared
	if c.ProcessState.ExitCode() != cli.ExitConflict || !strings.Contains(string(out), reason) {
		m.Errorf("%v: %v, want a conflict with %q:\n%s", args, c.ProcessState, reason, out)
	}
	if after := m.head(); after != before {
		m.Errorf("%v wrote revisions %d to %d", args, before+1, after)
	}
}

// discarding makes an import replace everything that was written so far.
func (m *migration) discarding(args []string) []string {
	return append(args, "--replace", fmt.Sprint("--discard-through=", m.head()))
}

func (w *appWorld) head() uint64 {
	w.Helper()
	r, err := pembav1.NewRevisionServiceClient(w.cl.Conn).ResolveRevision(w.Context(), &pembav1.ResolveRevisionRequest{})
	w.ok(err)
	return r.Revision
}

// writeTuples writes to fedStore as an application does.
func (w *appWorld) writeTuples(tuples ...string) {
	w.Helper()
	writes := &fga.WriteRequestWrites{}
	for _, text := range tuples {
		object, rest, _ := strings.Cut(text, "#")
		relation, user, _ := strings.Cut(rest, "@")
		writes.TupleKeys = append(writes.TupleKeys, &fga.TupleKey{Object: object, Relation: relation, User: user})
	}
	_, err := w.cl.OpenFGA.Write(w.Context(), &fga.WriteRequest{StoreId: fedStore, Writes: writes})
	w.ok(err)
}

func TestSourceBesideImportOfStore(t *testing.T) {
	m := newMigration(t)
	m.old.createFedStore()
	m.old.writeTuples("doc:1#owner@user:ana")
	once := []string{"import", "openfga", "--api-url", "http://" + m.oldHTTP, "--settle", "0", "--interval", "20ms"}
	setup := m.command("setup", m.file(storeViewerRules))
	has := func(tuple string) func() bool {
		return func() bool {
			all, _ := m.tuples() // the store may not exist yet
			return strings.Contains(all, tuple)
		}
	}

	follower := m.start(append(once, "--follow")...)
	m.logs(follower, "behind")
	m.refused("run it once without --follow", setup...)
	m.expect("", "SELECT nspname FROM pg_namespace WHERE nspname = 'pemba_app'")
	m.old.writeTuples("doc:1#viewer@user:bo")
	m.until(follower, has("doc:1#viewer@user:bo"))
	m.writeTuples("doc:2#owner@user:cy")
	m.refused("run it once without --follow", setup...) // although clients write to Pemba
	follower.kill()

	m.run(m.discarding(once)...)
	m.run(setup...)

	m.conflicts("pemba source remove app", append(once, "--follow")...)
	m.conflicts("pemba source remove app", append(once, "--replace")...)
	m.old.writeTuples("doc:3#owner@user:di")
	m.run(once...)
	if !has("doc:3#owner@user:di")() {
		t.Error("a change that the source does not own was not imported")
	}
	m.old.writeTuples("doc:3#viewer@user:di")
	m.refused(`owned by source "app"`, once...)
	_, err := m.cl.OpenFGA.Check(m.Context(), &fga.CheckRequest{
		StoreId: fedStore, TupleKey: &fga.CheckRequestTupleKey{Object: "doc:1", Relation: "view", User: "user:bo"},
	})
	m.ok(err)
}

func TestSourceBesideImportOfSchema(t *testing.T) {
	m := newMigration(t)
	m.old.run("schema", "write", m.file(syncedSchema))
	once := []string{"import", "spicedb", "--source", m.old.endpoint, "--source-insecure", "--interval", "20ms"}
	setup := m.command("setup", m.file(schemaViewerRules))

	follower := m.start(append(once, "--follow")...)
	m.logs(follower, "waiting for changes")
	m.refused("pemba import spicedb --finish", setup...)
	m.old.change("document:1#viewer@user:ana")
	m.until(follower, func() bool { return m.stored() == "1#viewer@ana" })
	follower.kill()
	m.run("import", "spicedb", "--finish")
	m.run(setup...)
	m.run(m.command("remove", "app")...)
	m.run(m.discarding(once)...)
	m.run(setup...)

	m.conflicts("pemba source remove app", append(once, "--follow")...)
	m.old.change("document:1#banned@user:bo")
	m.run(m.discarding(once)...)

	var large strings.Builder // more than one transaction
	for i := range 2200 {
		fmt.Fprintf(&large, "document:%01000d#banned@user:%01000d\n", i, i)
	}
	m.old.run("relationship", "import", m.file(large.String()))
	m.conflicts("could not finish once it has suspended", append(once, "--replace")...)
}

package main

import (
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/pembatest"
)

// TestConnectorsServeOneCluster has a PostgreSQL of its own, which keeps the base backup small.
func TestConnectorsServeOneCluster(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"source": (*appWorld).sourceOfCopy, "sync": (*appWorld).syncOfCopy, "unrecorded": (*appWorld).unrecorded,
		"staging": (*appWorld).staging, "drill": (*appWorld).drill, "limits": (*appWorld).limits,
	})
}

const otherCluster = "the database serves"

// recordIn selects which cluster a schema serves.
func recordIn(schema string) string {
	return `SELECT obj_description('` + schema + `."pemba:writers"'::regclass, 'pg_class')`
}

// restore returns a directory with a backup of the cluster.
func (w *appWorld) restore(flags ...string) string {
	backup := filepath.Join(w.TempDir(), "backup")
	dir := w.TempDir()
	w.run("backup", "create", backup)
	w.run(append([]string{"backup", "restore", backup, "--data-dir", dir}, flags...)...)
	return dir
}

// onCluster returns the same database with another cluster.
func (w *appWorld) onCluster(flags ...string) *appWorld {
	other := w.at(w.url)
	other.serve(flags...)
	other.dial()
	return other
}

func (w *appWorld) restoredCopy(flags ...string) *appWorld {
	return w.onCluster("--data-dir", w.restore(flags...), "--raft-addr", "127.0.0.1:0")
}

// isRefused requires that a command exits by itself, because the database serves another cluster.
func (w *appWorld) isRefused(args ...string) {
	w.Helper()
	b := w.start(args...)
	w.logs(b, otherCluster)
	exit, ok := errors.AsType[*exec.ExitError](b.cmd.Wait())
	if !ok || exit.ExitCode() != cli.ExitRefused {
		w.Errorf("%v ended with %v:\n%s", args, exit, &b.stderr)
	}
}

func (w *appWorld) sourceOfCopy() {
	w.install(appRules)
	restored := w.restoredCopy() // which keeps the cluster's id
	follow := w.command("follow", "app")
	restored.isRefused(follow...) // although it lacks no round, and nobody has the lease
	restored.isRefused(append(follow, "--replace")...)
	restored.isRefused(w.command("setup", w.file(appRules), "--replace")...)
	restored.isRefused(w.command("remove", "app")...)
	w.onCluster("--in-memory").isRefused(follow...)

	production := w.start(follow...)
	w.arrives("INSERT INTO shares VALUES (2, 2)")
	restored.isRefused(follow...)
	w.arrives("DELETE FROM shares WHERE doc = 1")

	restored.prints("now serves", append(follow, "--take-over")...)
	w.logs(production, otherCluster)
	restored.gives("2#viewer@u2 3#viewer@u3", "INSERT INTO shares VALUES (3, 3)")
	if got := w.stored(); got != "2#viewer@u2" {
		w.Errorf("the displaced connector has written %s", got)
	}

	w.run(append(follow, "--take-over")...) // that was a mistake
	w.arrives("DELETE FROM shares")
}

func (w *appWorld) syncOfCopy() {
	w.change("document:d1#viewer@user:ana", "document:d2#viewer@user:ana")
	restored := w.restoredCopy("--new-cluster")
	production := w.start(w.sync()...)
	w.change("-document:d1#viewer@user:ana")
	w.await("d2", pgIDs, "ana")
	restored.isRefused(w.sync()...)
	production.kill()
	restored.isRefused(w.sync("--rebuild")...)
	w.onCluster("--in-memory").isRefused(w.sync()...)
	w.expect("d2", pgIDs, "ana")

	production = w.start(w.sync()...)
	w.expect("", pgWait, w.change("document:d3#viewer@user:ana"))
	// Behind a pooler, a writer may miss a restart, and so leave a record that looks like a clone's.
	record := w.answer(recordIn("pemba"))
	w.exec(`COMMENT ON TABLE pemba."pemba:writers" IS '` + strings.NewReplacer(`"started"`, `"a"`, `"addresses"`, `"b"`).Replace(record) + "'")
	restored.isRefused(w.sync()...)

	restored.prints("now serves", w.sync("--take-over")...)
	w.logs(production, otherCluster)
	w.expect("d2 d3", pgIDs, "ana")
	restored.run(w.sync("--once")...)
	w.expect("d1 d2", pgIDs, "ana")
}

// unrecorded has a database as releases before 0.13.0 leave it.
func (w *appWorld) unrecorded() {
	w.install(appRules)
	restored := w.restoredCopy("--new-cluster")
	w.gives("", "DELETE FROM shares")
	w.gives("2#viewer@u2", "INSERT INTO shares VALUES (2, 2)")
	w.run(w.sync("--once")...)
	w.exec(`COMMENT ON TABLE pemba."pemba:writers" IS NULL; COMMENT ON TABLE pemba_app."pemba:writers" IS NULL`)
	restored.isRefused(w.command("follow", "app")...)
	restored.isRefused(w.sync()...)
	w.gives("3#viewer@u2", "UPDATE shares SET doc = 3")
	w.run(w.sync("--once")...)
	w.expect("3", pgIDs, "u2")
}

// staging gives a restored copy each kind of copy of the database.
func (w *appWorld) staging() {
	w.install(appRules)
	w.run(w.sync("--once")...)
	restored := w.restoredCopy("--new-cluster")
	physical := restored.at(w.cloned().url)
	w.ok(restored.db.Close(w.Context())) // a template must have no other session
	logical := restored.at(w.copied().url)
	for _, clone := range []*appWorld{physical, logical} {
		clone.exec("UPDATE shares SET doc = 7")
		clone.refused("--replace", clone.command("follow", "app", "--once")...)
		clone.expect(w.answer(recordIn("pemba_app")), recordIn("pemba_app"))
		clone.run(clone.command("follow", "app", "--once", "--replace")...)
		clone.run(clone.sync("--once")...)
		clone.expect("7", pgIDs, "u1")
		w.isRefused(clone.sync()...)
	}
	w.gives("", "DELETE FROM shares")
	w.run(w.sync("--once")...)
	w.expect("", pgIDs, "u1")
}

var checkFirstShare = []string{"check", "document:1", "view", "user:u1"}

// outdate leaves the source as a continuous connector does that stopped two hours ago.
func (w *appWorld) outdate() {
	w.editDocument(func(fields map[string]*structpb.Value) {
		fields["max_staleness"] = structpb.NewNumberValue(float64(time.Hour))
		fields["max_staleness_origin"] = structpb.NewStringValue("default")
	})
	w.setPositionTime(time.Now().Add(-2 * time.Hour))
	w.refused("is stale", checkFirstShare...)
}

func (w *appWorld) drill() {
	w.install(appRules)
	past := w.change("group:g#member@user:ana")
	w.outdate()
	w.prints("allow", append(checkFirstShare, "--at", past)...)
	w.prints("allow", append(checkFirstShare, "--at", "1ms")...)
	w.refused("is stale", append(checkFirstShare, "--at", w.change("group:g#member@user:bo"))...)

	dir := w.restore("--new-cluster")
	w.prints("allow", append(checkFirstShare, "--data-dir", dir)...)
	w.restoredCopy("--new-cluster").refused("is stale", checkFirstShare...)

	w.run("source", "limit", "app", "90m", "--data-dir", dir)
	w.refused("pemba source limit app 0", append(checkFirstShare, "--data-dir", dir)...)
	w.run("source", "limit", "app", "0", "--data-dir", dir)
	w.prints("allow", append(checkFirstShare, "--data-dir", dir)...)
}

func (w *appWorld) limits() {
	w.install(appRules)
	w.outdate()
	w.ok(w.once())
	w.setPositionTime(time.Now().Add(-23 * time.Hour))
	w.prints("allow", checkFirstShare...)

	w.outdate()
	w.refused("this database has no source", "source", "follow", "app", "--url", w.url+" dbname=template1", "--max-staleness", "0")
	w.refused("is stale", checkFirstShare...)

	down := w.url + " host=" + w.TempDir()
	b := w.start("source", "follow", "app", "--url", down, "--max-staleness", "3h")
	w.logs(b, "connecting to the primary database")
	b.kill()
	w.prints("allow", checkFirstShare...)

	w.ok(w.once()) // it keeps a chosen limit
	w.setPositionTime(time.Now().Add(-4 * time.Hour))
	w.refused("is stale", checkFirstShare...)
	w.refused("no source other", "source", "limit", "other", "0")
	w.refused("at least 2s", "source", "limit", "app", "1s")
}

// searchOtherCluster points the processes of two clusters at the same indexes.
func searchOtherCluster(w *searchWorld) {
	other := *w
	other.pemba = pembatest.New(w.T)
	other.pemba.Load(searchSchema("viewer - banned"), "document:a#viewer@user:bo")
	w.write("document:a#viewer@user:ana")
	log, stop := w.start()
	w.logs(log, "loaded")
	w.contains(other.sync(cli.ExitRefused), otherCluster)
	w.write("document:b#viewer@user:ana")
	w.soonFinds("ana", "a", "b")
	w.finds("bo")

	w.contains(other.sync(0, "--take-over"), "now serves")
	w.logs(log, otherCluster)
	stop()
	other.sync(0, "--once")
	w.finds("ana")
	w.finds("bo", "a")

	// Releases before 0.13.0 store only the token.
	position := w.do("GET /DOCS-subjects/_doc/position", "")["_source"].(object)
	delete(position["kept"].(object), "cluster")
	text, err := json.Marshal(position)
	if err != nil {
		w.Fatal(err)
	}
	w.do("PUT /DOCS-subjects/_doc/position", string(text))
	w.contains(w.sync(cli.ExitRefused, "--once"), otherCluster)
	other.sync(0, "--once")
}

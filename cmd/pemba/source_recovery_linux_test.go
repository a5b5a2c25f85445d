package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgsource"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestSourceRecovery(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"dump": (*appWorld).dump, "halfway": (*appWorld).halfway, "backlog": (*appWorld).backlog,
		"stalls": (*appWorld).stalls, "busy_setup": (*appWorld).busySetup, "keys": (*appWorld).keys, "indexes": (*appWorld).indexes,
	})
}

// TestSourceFailover has a PostgreSQL of its own, which keeps the base backup small.
func TestSourceFailover(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"failover": (*appWorld).failover, "clone": (*appWorld).clone, "late_round": (*appWorld).lateRound,
		"idle_clone": (*appWorld).idleClone, "fresh_clone": (*appWorld).freshClone, "moved": (*appWorld).moved,
	})
}

// at returns the same application in another database.
func (w *appWorld) at(url string) *appWorld {
	other := &pgWorld{newSynced(w.TB, url), w.cl}
	other.endpoint = w.endpoint
	other.connect()
	return &appWorld{pgWorld: other}
}

func (w *appWorld) commit(statement string) (token string) {
	w.Helper()
	w.ok(w.db.QueryRow(w.Context(), statement+" RETURNING pemba_app.token()").Scan(&token))
	return token
}

// sees requires the first answer with a token about the user uN and the document N.
func (w *appWorld) sees(want bool, n, token string) {
	w.Helper()
	testenv.Eventually(w, "the token is reached", func() bool {
		got, err := w.viewAt(n, "u"+n, token)
		if status.Code(err) != codes.Unavailable && (err != nil || got != want) {
			w.Fatalf("document %s with %s: got %t (%v), want %t", n, token, got, err, want)
		}
		return err == nil
	})
}

func (w *appWorld) failover() {
	w.serve("--in-memory", "--max-token-wait", "200ms")
	w.dial()
	w.define()
	w.install(appRules)
	standby := w.at(testenv.PostgresFrom(w, "pg_basebackup", "-d", w.admin.url, "-R", "-N", "-c", "fast") + " dbname=failover")
	host := standby.db.Config().Host
	w.refused("read only", w.command("setup", w.file(appRules), "--url", w.url+" host="+host)...)
	b := w.start(w.command("follow", "app", "--url", w.url+" host="+host+","+w.db.Config().Host)...)
	kept := w.commit("INSERT INTO shares VALUES (2, 2), (4, 4)")
	w.sees(true, "2", kept)
	standby.await("1 2 4", "SELECT doc FROM shares")
	standby.exec("ALTER SYSTEM SET primary_conninfo = ''")
	standby.exec("SELECT pg_reload_conf()")
	standby.await("", "SELECT pid FROM pg_stat_wal_receiver")

	w.exec("DELETE FROM shares WHERE doc = 1")
	lost := w.commit("INSERT INTO shares VALUES (3, 3)")
	w.sees(true, "3", lost)
	w.admin.exec("ALTER ROLE failover_app NOLOGIN")
	w.admin.exec("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'failover_app'")
	w.logs(b, "read only")
	w.ok(b.cmd.Process.Signal(syscall.SIGSTOP))
	standby.expect("true", "SELECT pg_promote()")

	// This commit reuses a transaction id that Pemba's position covers.
	revoked := standby.commit("DELETE FROM shares WHERE doc = 4")
	if _, err := w.viewAt("4", "u4", revoked); status.Code(err) != codes.Unavailable {
		w.Errorf("a token of the new primary gave %v before its round", err)
	}
	w.sees(true, "4", kept) // the old state still answers
	w.ok(b.cmd.Process.Signal(syscall.SIGCONT))
	w.sees(false, "4", revoked)
	w.sees(true, "2", kept)
	w.sees(false, "3", lost)
	w.sees(true, "1", lost)
	w.logs(b, "failed over")
}

func (w *appWorld) copied() *appWorld {
	name := w.db.Config().Database
	w.ok(w.admin.db.Close(w.Context()))
	w.exec("RESET ROLE")
	w.exec(fmt.Sprintf("CREATE DATABASE %s_copy TEMPLATE %[1]s", name))
	return w.at(w.url + " dbname=" + name + "_copy")
}

func (w *appWorld) cloned() *appWorld {
	other := w.at(testenv.PostgresFrom(w, "pg_basebackup", "-d", w.admin.url, "-N", "-c", "fast") + " dbname=postgres")
	return w.at(w.url + " host=" + other.db.Config().Host)
}

func (w *appWorld) promoted() *appWorld {
	standby := w.at(testenv.PostgresFrom(w, "pg_basebackup", "-d", w.admin.url, "-R", "-N", "-c", "fast") + " dbname=postgres")
	standby.await("streaming", "SELECT status FROM pg_stat_wal_receiver")
	standby.expect("true", "SELECT pg_promote()")
	return w.at(w.url + " host=" + standby.db.Config().Host)
}

// dump needs no running follower to tell the copy from the original.
func (w *appWorld) dump() {
	w.serve("--in-memory", "--max-token-wait", "200ms")
	w.dial()
	w.define()
	w.install(appRules)
	staging := w.copied()
	for _, args := range [][]string{{"follow", "app"}, {"verify", "app"}, {"setup", w.file(appRules)}} {
		w.refused("this is a copy", staging.command(args[0], args[1])...)
	}
	token := staging.commit("DELETE FROM shares")
	w.ok(w.once())
	if _, err := w.viewAt("1", "u1", token); status.Code(err) != codes.Unavailable {
		w.Errorf("the token of a copy gave %v", err)
	}
	w.run(staging.command("follow", "app", "--once", "--replace")...)
	w.sees(false, "1", token)
	w.run(w.command("follow", "app", "--once", "--replace")...)
	w.prints("another database", staging.command("remove", "app")...)
	w.prints("owns document#viewer@user", "source", "status")
	w.gives("", "DELETE FROM shares")
}

func (w *appWorld) clone() {
	w.install(appRules)
	clone := w.cloned()
	clone.exec("INSERT INTO shares VALUES (7, 7)")
	b := w.start(w.command("follow", "app")...)
	w.arrives("DELETE FROM shares")
	w.refused("this is a copy", clone.command("setup", w.file(appRules))...)
	w.refused("a copy of this database", clone.command("follow", "app", "--once")...)
	w.logs(b, "was refused")
	w.prints("was refused", "source", "status")
	w.refused("another database", clone.command("follow", "app", "--once")...)
	if got := w.stored(); got != "" {
		w.Errorf("the clone wrote %s", got)
	}
	w.run(clone.command("follow", "app", "--once", "--replace")...)
	w.logs(b, "another database")
	clone.arrives("-- the clone has replaced the original")
}

// idleClone points commands at a clone, which has older rules, while no follower runs.
func (w *appWorld) idleClone() {
	w.install("name: app\nrules: [{gives: document#viewer@user, table: bans, resource: doc, subject: login}]")
	clone := w.cloned()
	clone.exec("INSERT INTO shares VALUES (7, 7)")
	w.install(appRules)
	w.setPositionTime(time.Now().Add(-time.Hour))
	w.refused("this is a copy", clone.command("follow", "app", "--once")...)
	w.refused("this is a copy", clone.command("setup", w.file(appRules))...)
	w.gives("", "DELETE FROM shares")
	w.run(clone.command("setup", w.file(appRules), "--replace")...)
	w.refused("another database", w.command("follow", "app", "--once")...)
	clone.gives("1#viewer@u1 7#viewer@u7", "-- the clone has replaced the original")
}

// beside returns a URL that names this server first, and then another.
func (w *appWorld) beside(other *appWorld) string {
	return w.url + " host=" + w.db.Config().Host + "," + other.db.Config().Host
}

// moved promotes a standby under a new URL, while no follower runs.
func (w *appWorld) moved() {
	w.serve("--in-memory", "--max-token-wait", "200ms")
	w.dial()
	w.define()
	w.install(appRules)
	promoted := w.promoted()
	w.gives("", "DELETE FROM shares")
	w.refused("at other hosts", promoted.command("follow", "app", "--once")...)
	w.refused("at other hosts", w.command("verify", "app", "--url", promoted.beside(w))...)
	w.run(promoted.command("follow", "app", "--once", "--replace")...)
	promoted.gives("1#viewer@u1", "-- a failover")
	token := w.commit("INSERT INTO bans VALUES (1, 'u1')")
	w.ok(promoted.once())
	if _, err := w.viewAt("1", "u1", token); status.Code(err) != codes.Unavailable {
		w.Errorf("a token of the former primary gave %v", err)
	}
}

// freshClone has the last round, because it was taken while no follower ran.
func (w *appWorld) freshClone() {
	w.install(appRules)
	clone := w.cloned()
	for _, args := range [][]string{{"follow", "app", "--once"}, {"verify", "app"}, {"setup", w.file(appRules)}} {
		w.refused("this is a copy", clone.command(args[0], args[1:]...)...)
	}
	w.prints("another database", clone.command("remove", "app")...)
	w.prints("owns document#viewer@user", "source", "status")
}

// setPositionTime changes when the last round appears to have run.
func (w *appWorld) setPositionTime(at time.Time) {
	w.editDocument(func(fields map[string]*structpb.Value) {
		fields["position"].GetStructValue().Fields["time"] = structpb.NewStringValue(at.Format(time.RFC3339))
	})
}

func (w *appWorld) editDocument(edit func(fields map[string]*structpb.Value)) {
	r, err := w.cl.Documents.GetDocument(w.Context(), &pembav1.GetDocumentRequest{Consistency: cli.ConsistencyAt(""), Key: "pemba-source/app"})
	w.ok(err)
	d := r.Document
	edit(d.Value.GetStructValue().Fields)
	_, err = pembav1.NewTransactionServiceClient(w.cl.Conn).WriteTransaction(w.Context(), &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{{
		Operation: pembav1.DocumentUpdate_OPERATION_WRITE, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Key: d.Key, Value: d.Value, IfVersion: &d.Version,
	}}})
	w.ok(err)
}

// lateRound lets the former primary's last round overtake the new one's of the same number.
func (w *appWorld) lateRound() {
	w.install(appRules)
	promoted := w.promoted()
	promoted.exec("DELETE FROM shares")
	w.editDocument(func(fields map[string]*structpb.Value) { delete(fields, "addresses") }) // as in release 0.3
	w.url = w.beside(promoted)
	f := promoted.intercepted(func(send func() error) error {
		if w.answer("SELECT round FROM pemba_app.state") == "1" {
			w.gives("1#viewer@u1 2#viewer@u2", "INSERT INTO shares VALUES (2, 2)")
		}
		return send()
	})
	if f.Run(w.Context()) == nil {
		w.Error("both rounds were accepted")
	}
	promoted.gives("", "-- the revocation is not lost")
}

// halfway takes back rows of which an interrupted round has written some.
func (w *appWorld) halfway() {
	w.install(appRules)
	w.exec("INSERT INTO bans SELECT n, repeat('x', 1000) FROM generate_series(1, 1500) n; INSERT INTO shares VALUES (2, 2)")
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	err := w.intercepted(func(send func() error) error {
		if strings.Contains(w.stored(), "banned") {
			cancel()
			return ctx.Err()
		}
		return send()
	}).Run(ctx)
	if err == nil || ctx.Err() == nil {
		w.Fatalf("the round did not stop between its bans and its completion: %v", err)
	}
	w.gives("2#viewer@u2", "DELETE FROM bans; DELETE FROM shares WHERE doc = 1")
}

// backlog revokes most of a rule with ordinary statements, which needs no confirmation.
func (w *appWorld) backlog() {
	const grant = "INSERT INTO grants SELECT generate_series(1, 1100), 'a'"
	w.exec("CREATE TABLE grants (LIKE bans);" + grant)
	w.install("name: app\nrules: [{gives: document#viewer@user, query: 'SELECT doc resource, login subject FROM grants OFFSET 0', tables: {grants: all}}]")
	w.gives("", "DELETE FROM grants")
	w.exec(grant + "; INSERT INTO grants SELECT generate_series(1, 100000)")
	w.install(grantRules)
	w.exec("DELETE FROM grants; INSERT INTO bans VALUES (1, 'a')")
	w.prints("pending: 1101", w.command("verify", "app")...)
	size := w.answer("SELECT pg_relation_size('pemba_app.marks')")
	w.start(w.command("follow", "app")...)
	w.arrives("-- more keys than a round tracks")
	w.await("true", "SELECT pg_stat_get_vacuum_count('pemba_app.marks'::regclass) > 0")
	w.exec("VACUUM pemba_app.marks")
	w.expect("true", "SELECT pg_relation_size('pemba_app.marks') >= "+size) // truncation would lock out writers
	w.arrives("DELETE FROM bans")
}

// indexes requires that a round on integer keys does not scan the table, and that a round
// with many keys is right when it reads only those from Pemba.
func (w *appWorld) indexes() {
	w.define() // a wildcard rules out filter deletes
	w.exec("CREATE TABLE grants AS SELECT generate_series(1, 52000) doc, 'a' login; CREATE INDEX ON grants (doc); ANALYZE grants")
	w.install("name: app\nrules: [{gives: document#viewer@user, query: 'SELECT doc resource, min(login) subject FROM grants GROUP BY 1', tables: {grants: {resource: doc}}}]")
	w.exec(`CREATE TABLE scans (n bigint);
		CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO scans SELECT pg_stat_get_xact_numscans('grants'::regclass); RETURN NULL; END $$;
		CREATE CONSTRAINT TRIGGER see AFTER UPDATE ON pemba_app.state INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION see();
		DELETE FROM grants WHERE doc = 1`)
	w.ok(w.once())
	w.expect("0", "TABLE scans")
	w.exec("UPDATE grants SET login = 'b' WHERE doc <= 1002")
	w.ok(w.once())
	w.prints("missing: 0, surplus: 0, pending: 0", w.command("verify", "app")...)
}

// hangsOnce never answers the first call of a method.
type hangsOnce struct {
	grpc.ClientConnInterface
	method string
}

func (c *hangsOnce) hang(ctx context.Context, method string) {
	if path.Base(method) == c.method {
		c.method = ""
		<-ctx.Done()
	}
}

func (c *hangsOnce) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	c.hang(ctx, method)
	return c.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
}

func (c *hangsOnce) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	c.hang(ctx, method)
	return c.ClientConnInterface.NewStream(ctx, d, method, options...)
}

func (w *appWorld) stalls() {
	w.install(appRules)
	recovers := func(f *pgsource.Follower) {
		w.exec("UPDATE orgs SET paid = NOT paid")
		f.Patience = 300 * time.Millisecond
		w.ok(f.Run(w.Context()))
		w.expect(w.stored(), appViews)
	}
	for _, method := range []string{"WriteTransaction", "ExportBulkRelationships"} {
		f := w.follower()
		f.Client = cli.NewClient(&hangsOnce{w.cl.Conn, method})
		recovers(f)
	}
	// The first round hangs, and the later ones are slower than the initial limit.
	w.exec(`CREATE SEQUENCE calls; CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS
		$$ BEGIN PERFORM pg_sleep(CASE nextval('calls') WHEN 1 THEN 3600 ELSE 0.35 END); RETURN NULL; END $$;
		CREATE TRIGGER slow AFTER DELETE ON pemba_app.marks EXECUTE FUNCTION slow()`)
	recovers(w.follower())
}

// busySetup writes without tolerance for lock waits while setup waits for a transaction or Pemba.
func (w *appWorld) busySetup() {
	const write = "SET LOCAL lock_timeout = 1; UPDATE shares SET doc = doc"
	w.admin.exec("ALTER TABLE shares SET (autovacuum_enabled = false)")
	w.admin.exec("BEGIN; INSERT INTO shares VALUES (2, 2)")
	b := w.start(w.command("setup", w.file(appRules))...)
	testenv.Eventually(w, "setup waits", func() bool {
		w.exec(write)
		return strings.Contains(b.stderr.String(), "waiting for transactions")
	})
	w.ok(b.cmd.Process.Signal(os.Interrupt))
	if b.cmd.Wait() == nil {
		w.Error("an interrupted setup succeeded")
	}
	w.prints("no sources", "source", "status")
	w.admin.exec("COMMIT")
	rules, err := pgsource.ParseRules("rules", appRules)
	w.ok(err)
	_, err = w.intercepted(func(send func() error) error { w.exec(write); return send() }).Setup(w.Context(), rules, false)
	w.ok(err)
	w.gives("1#viewer@u1 2#viewer@u2", "-- set up")
}

func (w *appWorld) keys() {
	token := func(name string) string { return name + strings.Repeat("-0123456789", 3) }
	var file string
	for _, k := range [][3]string{{"root", "admin"}, {"narrow", "write", "types=document,user documents=pemba-source/"}, {"wide", "write", "writes=document documents=pemba-source/"}} {
		file += fmt.Sprintf("%s %s sha256:%x %s\n", k[0], k[1], sha256.Sum256([]byte(token(k[0]))), k[2])
	}
	w.serve("--in-memory", "--key-file", w.file(file))
	w.run("schema", "write", w.file(syncedSchema), "--token", token("root"))
	w.refused("admin", w.command("setup", w.file(appRules), "--token", token("wide"))...)
	w.expect("", "SELECT to_regnamespace('pemba_app')")
	w.run(w.command("setup", w.file(appRules), "--token", token("root"))...)
	w.refused("entire schema", w.command("follow", "app", "--token", token("narrow"))...)
	w.prints("rows read: 1", w.command("follow", "app", "--once", "--token", token("wide"))...)
}

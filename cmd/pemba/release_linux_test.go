package main

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// century keeps the history of a fixture, however old it is.
const century = "876000h"

// released is a test in a copy of the files that testdata/releases/write.sh recorded.
type released struct {
	*appWorld
	version  string
	fixtures string
}

// before reports whether one release is older than another. Go numbers its versions alike.
func before(release, other string) bool {
	return version.Compare("go"+release, "go"+other) < 0
}

// TestReleaseOrder requires versions to be compared as numbers. As text, 0.10.0 precedes 0.3.0, and
// eachRelease would pass over its data without a failure.
func TestReleaseOrder(t *testing.T) {
	ascending := []string{"0.3.0", "0.9.0", "0.9.2", "0.9.10", "0.10.0", "0.11.0", "1.0.0"}
	for i, release := range ascending {
		for j, other := range ascending {
			if got := before(release, other); got != (i < j) {
				t.Errorf("before(%s, %s) = %t", release, other, got)
			}
		}
	}
}

// firstRelease names the release since which write.sh records an archive.
var firstRelease = map[string]string{
	"node.zip":         "0.3.0", // 0.2.0 has one without a continuous backup
	"postgres.zip":     "0.3.0",
	"changes.zip":      "0.4.0",
	"deletions.zip":    "0.4.0",
	"cascades.zip":     "0.6.0",
	"derived.zip":      "0.6.0",
	"retained.zip":     "0.6.0",
	"pinned-keys.zip":  "0.9.0",
	"store.zip":        "0.9.0",
	"store-source.zip": "0.9.0",
	"removal.zip":      "0.10.0",
	"sessions.zip":     "0.10.0",
	"source-times.zip": "0.10.0",
	"bad-rows.zip":     "0.11.0",
	"owned.zip":        "0.11.0",
}

const releasesDir = "../../testdata/releases"

func eachRelease(t *testing.T, archive string, run func(released)) {
	entries, err := os.ReadDir(releasesDir)
	if err != nil {
		t.Fatal(err)
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		return !e.IsDir() || before(e.Name(), firstRelease[archive])
	})
	if len(entries) == 0 {
		t.Fatalf("no release has %s: record %s with testdata/releases/write.sh", archive, firstRelease[archive])
	}
	for _, e := range entries {
		t.Run(e.Name(), func(t *testing.T) { run(unpackRelease(t, e.Name(), archive)) })
	}
}

// unpackRelease makes a copy of an archive the working directory.
func unpackRelease(t *testing.T, release, archive string) released {
	fixtures, err := filepath.Abs(filepath.Join(releasesDir, release))
	if err != nil {
		t.Fatal(err)
	}
	w := released{&appWorld{pgWorld: &pgWorld{synced: newSynced(t, "")}}, release, fixtures}
	files, err := zip.OpenReader(filepath.Join(fixtures, archive))
	w.ok(err)
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	w.ok(errors.Join(os.CopyFS(".", files), files.Close()))
	return w
}

// eachCopy runs a test on an archive's data directory, and on a restore of each of its backups.
func eachCopy(t *testing.T, archive string, run func(w released, dir string)) {
	t.Run("data", func(t *testing.T) {
		eachRelease(t, archive, func(w released) {
			w.run("debug", "verify", "--data-dir", "data")
			run(w, "data")
		})
	})
	for _, backup := range []string{"single.backup", "continuous"} {
		t.Run(backup, func(t *testing.T) {
			eachRelease(t, archive, func(w released) {
				w.run("backup", "verify", backup)
				w.run("backup", "restore", backup, "--data-dir", "restored")
				run(w, "restored")
			})
		})
	}
}

func (w released) read(file string) string {
	text, err := os.ReadFile(file)
	w.ok(err)
	return string(text)
}

// hasAllRelationships compares an export with the one that the release made.
func (w released) hasAllRelationships(flags ...string) {
	w.Helper()
	w.exports("relationships.txt", flags...)
}

// exports compares an export with a file.
func (w released) exports(file string, flags ...string) {
	w.Helper()
	got, err := w.pemba(append([]string{"relationship", "export"}, flags...)...).Output()
	if want := w.read(file); err != nil || string(got) != want {
		w.Errorf("exported %d bytes (%v):\n%.2000s\nwant %d:\n%.2000s", len(got), err, got, len(want), want)
	}
}

// login signs in to the portal as Ada, for the commands that follow.
func (w released) login() {
	endpoint := w.endpoint
	w.endpoint = "" // use the context of the login
	login := w.pemba("login", endpoint, "--insecure", "--email", "ada@acme.example", "--password-stdin")
	login.Stdin = strings.NewReader("korrekt Pferd 77 Klammer")
	if out, err := login.CombinedOutput(); err != nil {
		w.Fatalf("login: %v\n%s", err, out)
	}
}

// resume serves a directory, checks each kind of data in it, and revokes Ana's access.
func (w released) resume(dir string, flags ...string) *background {
	const key = "secret-key-of-operator"
	server := w.serve(append(flags, "--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century,
		"--portal", "--dns-server", "127.0.0.1:9", "--grpc-preshared-key", key)...)
	endpoint := w.endpoint
	w.login()
	w.run("audit", "verify")
	if users := w.prints("ada@acme.example", "user", "list"); strings.Contains(users, "zelda") {
		w.Errorf("the erased user is back:\n%s", users)
	}

	w.endpoint = endpoint
	w.Setenv("PEMBA_TOKEN", key)
	w.hasAllRelationships()
	w.prints("allow", "check", "page:plan", "view", "person:ana")
	w.prints("conditional", "check", "page:plan", "view", "person:cy", "--exit-status=false")
	w.prints("deny", "check", "page:news", "view", "person:eve", "--exit-status=false")
	w.prints("allow", "openfga", "explain", "user:ana", "viewer", "document:plan")
	w.run("relationship", "delete", "team:staff", "member", "person:ana")
	w.prints("deny", "check", "page:plan", "view", "person:ana", "--exit-status=false")
	return server
}

func TestReleasedDirectory(t *testing.T) {
	eachRelease(t, "node.zip", func(w released) {
		var granted struct{ Revision, Token string } // Bo had access at this revision only
		w.ok(json.Unmarshal([]byte(w.read("granted.json")), &granted))
		server := w.resume("data", "--backup-to", "continuous", "--backup-key", "backup.key", "--backup-retention", century, "--backup-full-every", century)
		w.prints("allow", "check", "page:plan", "view", "person:bo", "--at", granted.Token)
		w.ok(errors.Join(server.cmd.Process.Signal(os.Interrupt), server.cmd.Wait()))
		w.endpoint = ""
		w.run("debug", "verify", "--data-dir", "data")

		// The new segments extend the release's full backup.
		w.prints("1 full backup", "backup", "list", "continuous")
		w.run("backup", "restore", "continuous", "--backup-key", "backup.key", "--data-dir", "latest")
		w.prints("deny", "check", "page:plan", "view", "person:ana", "--data-dir", "latest", "--exit-status=false")
		w.run("backup", "restore", "continuous", "--backup-key", "backup.key", "--data-dir", "past", "--at", granted.Revision)
		w.prints("allow", "check", "page:plan", "view", "person:bo", "--data-dir", "past")
	})
}

func TestReleasedBackups(t *testing.T) {
	for _, backup := range []string{"single.backup", "continuous"} {
		t.Run(backup, func(t *testing.T) {
			eachRelease(t, "node.zip", func(w released) {
				w.run("backup", "verify", backup, "--backup-key", "backup.key")
				w.run("backup", "restore", backup, "--backup-key", "backup.key", "--data-dir", "restored")
				w.resume("restored")
			})
		})
	}
}

// TestReleasedBeforeContinuousBackups opens the directory of 0.2.0, and restores its backup.
func TestReleasedBeforeContinuousBackups(t *testing.T) {
	t.Run("data", func(t *testing.T) {
		w := unpackRelease(t, "0.2.0", "node.zip")
		var granted struct{ Token string } // Bo had access at this revision only
		w.ok(json.Unmarshal([]byte(w.read("granted.json")), &granted))
		server := w.resume("data")
		w.prints("allow", "check", "page:plan", "view", "person:bo", "--at", granted.Token)
		w.ok(errors.Join(server.cmd.Process.Signal(os.Interrupt), server.cmd.Wait()))
		w.endpoint = ""
		w.run("debug", "verify", "--data-dir", "data")
		w.prints("deny", "check", "page:plan", "view", "person:ana", "--data-dir", "data", "--exit-status=false")
	})
	t.Run("single.backup", func(t *testing.T) {
		w := unpackRelease(t, "0.2.0", "node.zip")
		w.run("backup", "verify", "single.backup", "--backup-key", "backup.key")
		w.run("backup", "restore", "single.backup", "--backup-key", "backup.key", "--data-dir", "restored")
		w.resume("restored")
	})
}

// TestReleasedBackupWithDeletions restores a continuous backup that has an empty full backup,
// and then a ban and a run of adjacent deletions.
func TestReleasedBackupWithDeletions(t *testing.T) {
	eachRelease(t, "deletions.zip", func(w released) {
		w.run("backup", "verify", "continuous")
		w.run("backup", "restore", "continuous", "--data-dir", "restored")
		w.hasAllRelationships("--data-dir", "restored")
		w.prints("deny", "check", "doc:budget", "view", "user:bo", "--data-dir", "restored", "--exit-status=false")
	})
}

// resumeMove serves a directory with an interrupted move, and completes the move.
func (w released) resumeMove(dir string) {
	w.serve("--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century)
	w.hasAllRelationships()
	w.prints("deny", "check", "page:plan", "view", "person:p1", "--exit-status=false")
	w.prints("allow", "check", "page:plan", "view", "person:p200")
	w.prints("allow", "check", "page:news", "view", "person:ana")

	w.refused("suspended", "check", "vault:a", "both", "person:ana")
	w.run("relationship", "move", "vault#old", "new", "--force", "--suspend")
	w.prints("deny", "check", "vault:a", "both", "person:ana", "--exit-status=false")
	w.prints("allow", "check", "vault:c", "new", "person:ana")
}

func TestReleasedSuspensionEnds(t *testing.T) {
	eachRelease(t, "changes.zip", func(w released) {
		w.serve("--data-dir", "data", "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.refused("vault#both are suspended because a large move is incomplete", "cluster", "status", "--exit-status")
		w.prints("ended the suspension", "schema", "end-suspension")
		w.prints("permission both = old & new", "schema", "read")
		w.prints("deny", "check", "vault:c", "both", "person:ana", "--exit-status=false")
		w.run("cluster", "status", "--exit-status")
	})
}

func TestReleasedChanges(t *testing.T) {
	t.Run("data", func(t *testing.T) {
		eachRelease(t, "changes.zip", func(w released) {
			w.run("debug", "verify", "--data-dir", "data")
			w.resumeMove("data")

			// Bo's access was deleted by mistake, and then again on purpose, without effect.
			var mistake struct{ Revision string }
			w.ok(json.Unmarshal([]byte(w.read("mistake.json")), &mistake))
			w.refused("person:bo", "relationship", "undo", mistake.Revision, "--yes")
			w.prints("deny", "check", "page:news", "view", "person:bo", "--exit-status=false")
		})
	})
	for _, backup := range []string{"single.backup", "continuous"} {
		t.Run(backup, func(t *testing.T) {
			eachRelease(t, "changes.zip", func(w released) {
				w.run("backup", "verify", backup)
				w.run("backup", "restore", backup, "--data-dir", "restored")
				w.resumeMove("restored")
			})
		})
	}
}

// TestReleasedPostgres continues a source and a sync without a new setup or a reload. Each
// has one of Bo's two revocations to apply.
func TestReleasedPostgres(t *testing.T) {
	eachRelease(t, "postgres.zip", func(w released) {
		w.url = startPostgres(w)
		w.session().exec(w.read(filepath.Join(w.fixtures, "postgres.sql"))) // it changes the session's settings
		w.connect()
		w.serve("--data-dir", "data", "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.dial()
		w.expect("d1 d3", pgIDs, "bo")
		w.refused("source", "relationship", "touch", "group:staff", "member", "user:eve")

		if !before(w.version, "0.4.0") { // views stay bound to the release's functions
			w.exec(`CREATE VIEW encoding AS SELECT pemba.document_view_keys('user', pemba.encode_id('cy@acme.example'));
				CREATE VIEW trusting AS SELECT pemba.document_view_check('user', '=_cy=40acme=2eexample', 'd2')`)
		}
		sync := w.start(w.sync()...)
		w.await("d1", pgIDs, "bo")
		if !before(w.version, "0.4.0") {
			w.expect("d2 d3", "TABLE encoding")
			w.expect("22023", "TABLE trusting")
			w.expect("22023", "SELECT pemba.document_view_keys('user', $1)", "=_cy=40acme=2eexample")
		}
		if !before(w.version, "0.4.0") { // the source has recorded its database, and a dump is another one
			w.refused("--replace", w.command("follow", "app", "--once")...)
			w.run(w.command("follow", "app", "--once", "--replace")...)
		} else { // no key of this query can be proved, so it needs the declared ones
			w.exec("CREATE OR REPLACE VIEW pemba_app.rule_2 AS SELECT doc AS resource, login AS subject FROM shares JOIN users ON id = usr WHERE active OFFSET 0")
		}
		w.ok(w.once())
		if status := w.prints("current", "source", "status"); strings.Contains(status, "warning") {
			w.Error(status)
		}
		w.resumed("subject has type numeric", "ALTER TABLE users ALTER login TYPE numeric USING id")
		w.await("", pgIDs, "bo")
		w.expect("d1 d2 d3", w.read("query.sql"), "ana")

		if !before(w.version, "0.4.0") {
			w.expect("d2 d3", "SELECT pemba.document_view_keys('user', pemba.encode_id($1))", "cy@acme.example")
			w.exec("SELECT pemba_app.suspend('users'); ALTER TABLE users ALTER login TYPE varchar(300); SELECT pemba_app.resume()")
			w.ok(w.once())
		}

		// The first round compared everything, as after any restore. This one needs the triggers.
		token := w.commit("UPDATE users SET active = false WHERE login = 'ana'")
		w.ok(w.once())
		if allowed, err := w.viewAt("d2", "ana", token); allowed || err != nil {
			w.Errorf("after the revocation: %t, %v", allowed, err)
		}
		w.await("d1 d3", pgIDs, "ana")

		// Only continuous processes store the default limit.
		w.await("true", "SELECT max_staleness IS NOT NULL FROM pemba.sync")
		if w.sourceIsLimited() {
			w.Error("--once has stored a staleness limit")
		}
		follower := w.start(w.command("follow", "app")...)
		testenv.Eventually(w, "the source has a staleness limit", w.sourceIsLimited)
		follower.kill()

		w.install(w.read("app.yaml"))
		w.run(w.command("verify", "app")...)
		w.run(w.command("remove", "app")...)
		w.expect("", pgWait, w.change("-group:staff#member@user:ana"))
		w.expect("d3", pgIDs, "ana")
		if strings.Contains(sync.stderr.String(), "loaded") {
			w.Errorf("the upgrade loaded all rows:\n%s", &sync.stderr)
		}
	})
}

func (w released) sourceIsLimited() bool {
	status, _ := w.pemba("source", "status").Output() // a lag changes the exit code
	return strings.Contains(string(status), "no revocations were applied for 1h")
}

// TestReleasedDerivedSets continues a sync whose tables have derived sets, without a reload.
// It has yet to apply Bo's removal from the tenant.
func TestReleasedDerivedSets(t *testing.T) {
	const derived = "SELECT count(*) FROM pemba.sets s WHERE s::text LIKE '%member\\_\\_%'"
	eachRelease(t, "derived.zip", func(w released) {
		w.url = startPostgres(w)
		w.session().exec(w.read(filepath.Join(w.fixtures, "derived.sql")))
		w.connect()
		w.serve("--data-dir", "data", "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.dial()
		w.expect("1", derived)
		w.expect("d1 d2", pgIDs, "bo")
		w.expect("", pgIDs, "eve")

		sync := w.start(w.sync()...)
		w.await("", pgIDs, "bo")
		w.expect("d1 d2", pgIDs, "ana")

		// A new document must link to the release's set, and later changes must reach that set.
		w.change("document:d3#tenant@tenant:acme", "document:d3#viewer@group:staff#member")
		w.expect("", pgWait, w.change("tenant:acme#member@user:eve", "-group:staff#member@user:ana"))
		w.expect("d1 d2 d3", pgIDs, "eve")
		w.expect("", pgIDs, "ana")
		w.expect("1", derived)
		if strings.Contains(sync.stderr.String(), "loaded") {
			w.Errorf("the upgrade loaded all rows:\n%s", &sync.stderr)
		}
	})
}

// TestReleasedContextTimes migrates a view so that a checked rule depends on the time zone. That
// must make its rows bad. If setup's record of the check were lost, it would cause only a warning.
func TestReleasedContextTimes(t *testing.T) {
	eachRelease(t, "source-times.zip", func(w released) {
		w.url = startPostgres(w)
		w.session().exec(w.read(filepath.Join(w.fixtures, "source-times.sql")))
		w.connect()
		w.serve("--data-dir", "data", "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.dial()
		w.run(w.command("follow", "app", "--once", "--replace")...) // a dump is another database
		w.hasAllRelationships()
		w.exec("CREATE OR REPLACE VIEW deadline AS SELECT plain::timestamptz AS zoned FROM contract")
		w.omitsAll()
		w.gives("", "DELETE FROM viewers")
	})
}

// TestReleasedBadRows continues a source with a bad row. 0.11.0 kept its relationship, which the first round deletes.
func TestReleasedBadRows(t *testing.T) {
	eachRelease(t, "bad-rows.zip", func(w released) {
		w.url = startPostgres(w)
		w.session().exec(w.read(filepath.Join(w.fixtures, "bad-rows.sql")))
		w.connect()
		w.serve("--data-dir", "data", "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.dial()
		if before(w.version, "0.12.0") {
			w.exits(3, []string{"source", "status"}, "whose rows are bad")
		}
		// No connector has run yet, so only setup's record knows the column's type.
		w.resumed("can change its contexts", "ALTER TABLE viewers ALTER ends TYPE timestamp")

		w.hasAllRelationships()
		w.omitsAll("--replace") // a dump is another database
		w.expect("omitted", "SELECT decision FROM pemba_app.bad_rows")
		w.gives("", "DELETE FROM viewers")
		w.prints("current", "source", "status")
	})
}

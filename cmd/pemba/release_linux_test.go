package main

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// century keeps the history of a fixture, however old it is.
const century = "876000h"

// released is a test in a copy of the files that testdata/releases/write.sh recorded.
type released struct {
	*appWorld
	fixtures string
}

func eachRelease(t *testing.T, archive string, run func(released)) {
	root, err := filepath.Abs("../../testdata/releases")
	entries, readErr := os.ReadDir(root)
	if err = errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		t.Run(e.Name(), func(t *testing.T) {
			w := released{&appWorld{pgWorld: &pgWorld{synced: newSynced(t, "")}}, filepath.Join(root, e.Name())}
			files, err := zip.OpenReader(filepath.Join(w.fixtures, archive))
			w.ok(err)
			t.Chdir(t.TempDir())
			t.Setenv("XDG_CONFIG_HOME", t.TempDir())
			w.ok(errors.Join(os.CopyFS(".", files), files.Close()))
			run(w)
		})
	}
}

func (w released) read(file string) string {
	text, err := os.ReadFile(file)
	w.ok(err)
	return string(text)
}

// resume serves a directory, checks each kind of data in it, and revokes Ana's access.
func (w released) resume(dir string, flags ...string) *background {
	const key = "secret-key-of-operator"
	server := w.serve(append(flags, "--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century,
		"--portal", "--dns-server", "127.0.0.1:9", "--grpc-preshared-key", key)...)
	endpoint := w.endpoint
	w.endpoint = "" // use the context of the login
	login := w.pemba("login", endpoint, "--insecure", "--email", "ada@acme.example", "--password-stdin")
	login.Stdin = strings.NewReader("korrekt Pferd 77 Klammer")
	if out, err := login.CombinedOutput(); err != nil {
		w.Fatalf("login: %v\n%s", err, out)
	}
	w.run("audit", "verify")
	if users := w.prints("ada@acme.example", "user", "list"); strings.Contains(users, "zelda") {
		w.Errorf("the erased user is back:\n%s", users)
	}

	w.endpoint = endpoint
	w.Setenv("PEMBA_TOKEN", key)
	got, err := w.pemba("relationship", "export").Output()
	if want := w.read("relationships.txt"); err != nil || string(got) != want {
		w.Errorf("exported (%v):\n%s\nwant:\n%s", err, got, want)
	}
	w.prints("allow", "check", "page:plan", "view", "person:ana")
	w.prints("conditional", "check", "page:plan", "view", "person:cy")
	w.prints("deny", "check", "page:news", "view", "person:eve")
	w.prints("allow", "openfga", "explain", "user:ana", "viewer", "document:plan")
	w.run("relationship", "delete", "team:staff", "member", "person:ana")
	w.prints("deny", "check", "page:plan", "view", "person:ana")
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
		w.prints("deny", "check", "page:plan", "view", "person:ana", "--data-dir", "latest")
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

		sync := w.start(w.sync()...)
		w.await("d1", pgIDs, "bo")
		w.ok(w.once())
		w.await("", pgIDs, "bo")
		w.expect("d1 d2 d3", w.read("query.sql"), "ana")

		// The first round compared everything, as after any restore. This one needs the triggers.
		token := w.commit("UPDATE users SET active = false WHERE login = 'ana'")
		w.ok(w.once())
		if allowed, err := w.viewAt("d2", "ana", token); allowed || err != nil {
			w.Errorf("after the revocation: %t, %v", allowed, err)
		}
		w.await("d1 d3", pgIDs, "ana")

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

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const exampleSourceRules = "../../examples/documents/source.yaml"

// TestSourceApplication uses a source as an application does.
func TestSourceApplication(t *testing.T) {
	pgCases(t, map[string]func(*pgWorld){
		"tokens": (*pgWorld).tokensOnOtherMembers, "example": (*pgWorld).sharingExample, "restores": (*pgWorld).restoresWithSource,
	})
}

func (w *pgWorld) tokensOnOtherMembers() {
	addresses := testenv.FreeAddresses(w, 3)
	var members []*cli.Client
	for _, address := range addresses {
		w.serve("--data-dir", w.TempDir(), "--raft-addr", address, "--bootstrap-expect", "3", "--join", strings.Join(addresses, ","), "--max-token-wait", "25s")
		w.dial()
		members = append(members, w.cl)
	}
	for _, m := range members {
		testenv.Eventually(w, "the member has a leader", func() bool {
			_, err := m.Sets.ReadFollowed(w.Context(), &pembav1.ReadFollowedRequest{Consistency: cli.ConsistencyAt("")})
			return err == nil
		})
	}
	w.define()
	w.exec("CREATE TABLE shares (document text, login text, PRIMARY KEY (document, login))")
	w.run("source", "setup", exampleSourceRules, "--url", w.url)
	w.run("source", "follow", "app", "--url", w.url, "--once")
	w.start("source", "follow", "app", "--url", w.url) // on the last member
	const sessions = 20
	commits := 400
	if os.Getenv("PEMBA_SOAK") != "" {
		commits = 10_000
	}
	var all sync.WaitGroup
	for i := range sessions {
		s := w.session()
		all.Go(func() {
			for n := range commits / sessions {
				if err := s.shareAndCheck(members[(i+n/2)%2], fmt.Sprint("u", i), n%2 == 0); err != nil {
					w.Errorf("session %d, commit %d: %v", i, n, err)
					return
				}
			}
		})
	}
	all.Wait()
}

func (w *pgWorld) shareAndCheck(member *cli.Client, user string, grant bool) error {
	statement, token := "DELETE FROM shares WHERE login = $1", ""
	if grant {
		statement = "INSERT INTO shares VALUES ('d1', $1)"
	}
	if err := w.db.QueryRow(w.Context(), statement+" RETURNING pemba_app.token()", user).Scan(&token); err != nil {
		return err
	}
	r := pgUpdate("document:d1#viewer@user:" + user).Relationship
	got, err := member.Permissions.CheckPermission(w.Context(), &v1.CheckPermissionRequest{
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: &v1.ZedToken{Token: token}}},
		Resource:    r.Resource, Permission: "view", Subject: r.Subject,
	})
	if err == nil && grant != (got.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION) {
		return fmt.Errorf("stale answer %v with %s", got.Permissionship, token)
	}
	return err
}

func (w *pgWorld) sharingExample() {
	w.define()
	w.run(w.sync("--once")...)
	setup, err := os.ReadFile("../../examples/documents/setup.sql")
	w.ok(err)
	w.exec("DROP TABLE IF EXISTS documents;" + string(setup))
	w.exec("INSERT INTO documents VALUES ('plan', 'The plan'); INSERT INTO shares VALUES ('plan', 'ana')")
	w.run("source", "setup", exampleSourceRules, "--url", w.url)
	w.run("source", "follow", "app", "--url", w.url, "--once")
	w.start("source", "follow", "app", "--url", w.url)
	w.start(w.sync()...)
	address := w.startExample()
	share := func(from, to, want string) {
		w.Helper()
		resp, err := http.PostForm(address+"/share", url.Values{"document": {"plan"}, "user": {from}, "with": {to}})
		w.ok(err)
		page, err := io.ReadAll(resp.Body)
		w.ok(err)
		w.ok(resp.Body.Close())
		if !strings.Contains(string(page), want) {
			w.Errorf("%s shares with %s: want %q in\n%s", from, to, want, page)
		}
	}
	share("bo", "cy", "only documents that you can view")
	share("ana", "bo", "The plan")
	share("bo", "cy", "The plan")
	w.exec("DELETE FROM shares WHERE login = 'bo'")
	share("bo", "di", "only documents that you can view")
	w.await("", pgIDs, "bo")
}

// Every kind of restore preserves the ownership, and the follower repeats what the backup lacks.
func (w *pgWorld) restoresWithSource() {
	file, location := filepath.Join(w.TempDir(), "backup"), w.TempDir()
	first := w.serve("--data-dir", w.TempDir(), "--raft-addr", "127.0.0.1:0", "--backup-to", location, "--backup-interval", "100ms")
	w.dial()
	w.define()
	w.exec("CREATE TABLE shares (document text, login text, PRIMARY KEY (document, login)); INSERT INTO shares VALUES ('plan', 'ana')")
	w.run("source", "setup", exampleSourceRules, "--url", w.url)
	follow := []string{"source", "follow", "app", "--url", w.url, "--once"}
	testenv.Eventually(w, "the full backup exists", func() bool {
		out, _ := w.pemba("backup", "list", location).Output()
		return strings.Contains(string(out), "revisions")
	})
	w.run(follow...)
	point := w.cl.Number(w.Context(), w.change("group:g#member@user:cy"))
	w.run("backup", "create", file)
	w.exec("UPDATE shares SET login = 'bo'")
	w.run(follow...)
	w.run(follow...) // clears the marks

	online, offline, earlier := w.TempDir(), w.TempDir(), w.TempDir()
	w.run("backup", "restore", file, "--data-dir", offline, "--new-cluster")
	testenv.Eventually(w, "the revision is shipped", func() bool {
		return w.pemba("backup", "restore", location, "--at", point, "--data-dir", earlier, "--new-cluster").Run() == nil
	})
	first.kill()
	viewer := func(want string) {
		w.Helper()
		out, err := w.pemba("relationship", "read", "document").Output()
		if err != nil || strings.Count(string(out), "user:") != 1 || !strings.Contains(string(out), want) {
			w.Errorf("%v, want only %s:\n%s", err, want, out)
		}
	}
	for _, dir := range []string{online, offline, earlier} {
		restored := w.serve("--data-dir", dir, "--raft-addr", "127.0.0.1:0")
		if dir == online {
			w.run("backup", "restore", file)
		}
		viewer("user:ana")
		w.refused(`owned by source "app"`, "relationship", "import", w.file("document:plan#viewer@user:di\n"))
		w.refused("--take-over", follow...)
		w.run(append(follow, "--take-over")...)
		w.run(follow...)
		viewer("user:bo")
		restored.kill()
	}
}

package main

import (
	"encoding/json"
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	"github.com/pemba-authz/pemba/server/portal"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// undoCommand finds the revisions in the command that undoes a large change.
var undoCommand = regexp.MustCompile(`pemba relationship undo ([-\d., ]*\d)`)

// finishCascade serves a directory, and repeats the interrupted cascade. The links to the tenant
// are gone, so only the journal leads to the remaining bans. It returns what the command prints.
func (w released) finishCascade(dir string) string {
	w.serve("--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century)
	w.hasAllRelationships()
	printed := w.prints("continues an interrupted cascade", "relationship", "delete-object", "tenant:initech", "--cascade", "doc#tenant", "--yes")
	if left := w.prints("tenant:acme#admin@user:dee", "relationship", "export"); strings.Contains(left, "doc:") {
		w.Errorf("the cascade leaves:\n%s", left)
	}
	return printed
}

// TestReleasedCascades finishes an interrupted cascade, and then undoes it, an earlier cascade and
// a replacement.
func TestReleasedCascades(t *testing.T) {
	t.Run("data", func(t *testing.T) {
		eachRelease(t, "cascades.zip", func(w released) {
			w.run("debug", "verify", "--data-dir", "data")
			printed := w.finishCascade("data")
			found := undoCommand.FindStringSubmatch(printed)
			if found == nil {
				w.Fatalf("the cascade names no undo:\n%s", printed)
			}
			w.run(append([]string{"relationship", "undo", "--yes"}, strings.Fields(found[1])...)...)
			for _, file := range []string{"cascaded.json", "replaced.json"} {
				var change struct{ Revision string }
				w.ok(json.Unmarshal([]byte(w.read(file)), &change))
				w.run("relationship", "undo", change.Revision, "--yes")
			}
			w.exports("original.txt")
			w.prints("allow", "check", "doc:g1", "view", "user:bo")
			w.prints("deny", "check", "doc:i1", "view", "user:eve")
		})
	})
	for _, backup := range []string{"single.backup", "continuous"} {
		t.Run(backup, func(t *testing.T) {
			eachRelease(t, "cascades.zip", func(w released) {
				w.run("backup", "verify", backup)
				w.run("backup", "restore", backup, "--data-dir", "restored")
				w.finishCascade("restored")
			})
		})
	}
}

// serveAfter serves the directory data in this process, with a clock that starts some time after
// the fixture was recorded. That is for data that expires whatever the retention.
func (w released) serveAfter(age time.Duration, withPortal bool) {
	recorded, err := time.Parse(time.RFC3339, strings.TrimSpace(w.read("time.txt")))
	w.ok(err)
	offset := time.Until(recorded.Add(age))
	now := func() time.Time { return time.Now().Add(offset) }
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(w.Context(), replica.Config{
		Dir: "data", Store: store.Config{MinFree: 1, CacheBytes: 16 << 20}, BuiltinSchema: portal.Schema, Logger: log,
		Now: now, MaxClockSkew: -1, // otherwise it distrusts the jump for a while
	})
	w.ok(err)
	w.Cleanup(func() { w.ok(r.Close()) })
	config := server.Config{Replica: r, Logger: log, Now: now}
	if withPortal {
		key, err := server.PlainKey("secret-key-of-operator")
		w.ok(err)
		config.Auth, err = server.NewAuth(server.AuthConfig{Keys: []server.Key{key}, Logger: log, Now: now})
		w.ok(err)
		config.Portal, err = portal.Open(portal.Config{Replica: r, Logger: log, Now: now, AwaitServer: true})
		w.ok(err)
		w.Cleanup(config.Portal.Close)
		config.Reserved = &server.Reserved{Schema: portal.Schema, Documents: []string{portal.DocumentPrefix}}
	}
	api, err := server.New(config)
	w.ok(err)
	w.Cleanup(api.Close)
	g := grpc.NewServer(api.Options()...)
	api.Register(g)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	w.ok(err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(listener) }) // the calls fail if it does
	w.Cleanup(serving.Wait)
	w.Cleanup(g.Stop)
	w.endpoint = listener.Addr().String()
	testenv.Eventually(w, "the server is ready", func() bool { return api.Ready() == nil })
}

// TestReleasedIdempotencyKey retries a grant that was revoked after its first attempt.
func TestReleasedIdempotencyKey(t *testing.T) {
	eachRelease(t, "cascades.zip", func(w released) {
		var first struct{ WrittenAt struct{ Token string } }
		w.ok(json.Unmarshal([]byte(w.read("keyed.json")), &first))
		w.serveAfter(24*time.Hour, false)
		w.dial()
		ctx := metadata.AppendToOutgoingContext(w.Context(), "idempotency-key", "share-plan")
		retry, err := w.cl.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{pgUpdate("doc:plan#viewer@user:cy")}})
		w.ok(err)
		if got := retry.GetWrittenAt().GetToken(); got != first.WrittenAt.Token {
			w.Errorf("the retry returns %s, want %s", got, first.WrittenAt.Token)
		}
		w.prints("deny", "check", "doc:plan", "view", "user:cy")
	})
}

// TestReleasedRetainedRoles has a user return to a subscription before her role expires, and after.
func TestReleasedRetainedRoles(t *testing.T) {
	const day = 24 * time.Hour
	for name, age := range map[string]time.Duration{"in time": 6 * day, "too late": 8 * day} {
		t.Run(name, func(t *testing.T) {
			eachRelease(t, "retained.zip", func(w released) {
				w.serveAfter(age, true)
				w.login()
				w.run("user", "import", "analyst.csv", "--update")
				access := w.prints("ada@acme.example", "workspace", "access", "Claims")
				if restored := strings.Contains(access, "ivy@acme.example"); restored != (age < 7*day) {
					w.Errorf("after %v, the access is:\n%s", age, access)
				}
				w.run("audit", "verify")
			})
		})
	}
}

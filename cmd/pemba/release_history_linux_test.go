package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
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
			w.prints("deny", "check", "doc:i1", "view", "user:eve", "--exit-status=false")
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

// TestReleasedOwnedObjects finishes an interrupted cascade, of which only the journal leads to two
// role bindings. It marks them as owned, so the one that another tenant has since adopted is kept.
func TestReleasedOwnedObjects(t *testing.T) {
	eachCopy(t, "owned.zip", func(w released, dir string) {
		w.serve("--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.hasAllRelationships()
		w.run("relationship", "touch", "project:news#tenant@tenant:acme", "project:news#binding@binding:b2")
		w.prints("continues an interrupted cascade",
			"relationship", "delete-object", "tenant:initech", "--cascade", "project#tenant", "--owns", "project#binding", "--yes")
		left := w.prints("binding:b2#banned@user:eve", "relationship", "export")
		if strings.Contains(left, "binding:b1") {
			w.Errorf("the cascade leaves:\n%s", left)
		}
	})
}

// revisionIn returns the revision of a result that the release has printed as JSON.
func (w released) revisionIn(file string) string {
	var result struct{ Revision string }
	w.ok(json.Unmarshal([]byte(w.read(file)), &result))
	return result.Revision
}

// TestReleasedRemoval lists a member's removal from a tenant, and undoes all its transactions.
func TestReleasedRemoval(t *testing.T) {
	eachCopy(t, "removal.zip", func(w released, dir string) {
		w.serve("--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.hasAllRelationships()
		if dir != "data" { // a restore has no history to undo
			return
		}

		// Later releases may print further fields.
		var got, want []struct {
			Revision, Deleted int
			Metadata          map[string]string
			Examples          []struct {
				Operation    string
				Relationship struct{ Resource, Relation, Subject string }
			}
		}
		listed := w.exits(0, []string{"relationship", "changes", "--kind", "deleted", "-o", "json"})
		w.ok(json.Unmarshal([]byte(listed), &got))
		w.ok(json.Unmarshal([]byte(w.read("changes.json")), &want))
		if len(want) < 3 {
			w.Fatalf("the fixture has %d revisions, want the mistake and several of the removal", len(want))
		}
		if !reflect.DeepEqual(got, want) {
			w.Errorf("the changes are %+v, want %+v", got, want)
		}

		w.run("relationship", "undo", w.revisionIn("removed.json"), "--whole", "--yes")
		w.exports("before-removal.txt")
		w.prints("allow", "check", "doc:a1", "view", "user:cy")
		w.prints("deny", "check", "doc:a3", "view", "user:cy", "--exit-status=false")
	})
}

// TestReleasedRemovalOutlastsUndo undoes a mistake that preceded a member's removal. Cy's grant in
// that tenant was already missing, so only the removal's recorded filters keep it from returning.
func TestReleasedRemovalOutlastsUndo(t *testing.T) {
	eachRelease(t, "removal.zip", func(w released) {
		w.serve("--data-dir", "data", "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.exits(6, []string{"relationship", "undo", w.revisionIn("mistake.json"), "--yes"},
			"doc:a2#viewer@user:cy", "deleted the relationships of user:cy")
		w.prints("deny", "check", "doc:a2", "view", "user:cy", "--exit-status=false")
		w.prints("allow", "check", "doc:a2", "view", "user:ana")
		inOtherTenant := "deny" // the filters cover the cascade's types
		if before(w.version, "0.11.0") {
			inOtherTenant = "allow" // they name each of the tenant's objects
		}
		w.prints(inOtherTenant, "check", "doc:g1", "view", "user:cy", "--exit-status=false")
	})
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
		w.prints("deny", "check", "doc:plan", "view", "user:cy", "--exit-status=false")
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

// TestReleasedSessions signs out of a browser's newest session. That must also end the session
// which it replaced, but not that of another browser.
func TestReleasedSessions(t *testing.T) {
	eachRelease(t, "sessions.zip", func(w released) {
		w.serveAfter(time.Minute, true)
		conn, err := grpc.NewClient(w.endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
		w.ok(err)
		w.Cleanup(func() { w.ok(conn.Close()) })
		sessions := portalv1.NewSessionServiceClient(conn)
		as := func(file string) context.Context {
			return metadata.AppendToOutgoingContext(w.Context(), "authorization", "Bearer "+strings.TrimSpace(w.read(file)))
		}
		answers := func(want codes.Code, files ...string) {
			for _, file := range files {
				if _, err := sessions.GetMe(as(file), &portalv1.GetMeRequest{}); status.Code(err) != want {
					w.Errorf("the session in %s: %v, want %v", file, err, want)
				}
			}
		}
		answers(codes.OK, "replaced.txt", "newest.txt", "other.txt")
		_, err = sessions.SignOut(as("newest.txt"), &portalv1.SignOutRequest{})
		w.ok(err)
		answers(codes.Unauthenticated, "replaced.txt", "newest.txt")
		answers(codes.OK, "other.txt")
	})
}

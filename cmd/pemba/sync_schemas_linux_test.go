package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// changingSchema has a line or phrase for each of schemaChanges to replace.
const changingSchema = `definition user {}
definition robot {}
definition group { relation member: user | group#member }
definition report { relation reader: user }
definition folder {
	relation parent: folder
	relation member: user | group#member
	relation banned: user
}
definition document {
	relation folder: folder
	relation viewer: user | user:* | group#member
	relation banned: user
	relation scanner: robot
	permission view = viewer - banned
	permission export = folder->member
}`

// schemaChanges are replacements in changingSchema, in pairs.
var schemaChanges = [][]string{
	{"export = folder->member", "export = nil"},
	{"export = folder->member", "export = viewer & scanner"},
	{"export = folder->member", "export = viewer & folder->member"},
	{"permission export = folder->member", "relation export: robot"},
	{"permission export = folder->member", "relation export: user"},
	{"permission export =", "permission download ="},
	{"scanner: robot", "scanner: user"},
	{"definition robot {}", "", "relation scanner: robot", ""},
	{"definition report { relation reader: user }", ""},
	{"definition robot {}", "definition robot {}\ncaveat open(now bool) { now }", "reader: user", "reader: user:* | user with open"},
	{"viewer - banned", "nil", "folder->member", "nil", "scanner: robot", "scanner: user", "reader: user", "reader: robot"},
	{"permission view", "permission see", "permission export", "permission download", "relation scanner", "relation printer", "relation reader", "relation writer"},
}

var changingPermissions = []string{"document#view@user", "document#export@user", "document#scanner@robot", "report#reader@user"}

func TestSyncPostgresAcrossSchemaChanges(t *testing.T) {
	pgCases(t, map[string]func(*pgWorld){"random": (*pgWorld).randomSchemas, "selection": (*pgWorld).selection})
}

func (w *pgWorld) redefine(pairs ...string) {
	w.Helper()
	_, err := w.cl.Schemas.WriteSchema(w.Context(), &v1.WriteSchemaRequest{Schema: strings.NewReplacer(pairs...).Replace(changingSchema)})
	w.ok(err)
}

func (w *pgWorld) syncChanging(flags ...string) []string {
	for _, p := range changingPermissions[1:] {
		flags = append(flags, "--follow", p)
	}
	return w.sync(flags...)
}

// randomSchemas makes and reverses each schema change, while the process runs and while it is
// down. After each, a later write arrives, and SQL equals lookups.
func (w *pgWorld) randomSchemas() {
	f := &pgFaults{pgWorld: w, acknowledged: map[uint64]time.Time{}}
	w.rand = rand.New(rand.NewPCG(testenv.Seed(w), 3))
	w.redefine()
	w.change("document:d7#folder@folder:kept", "folder:kept#member@user:u0", "document:d7#viewer@user:u1")
	b := w.start(w.syncChanging()...)
	w.await("d7", pgIDs, "u1")
	for _, i := range w.rand.Perm(2 * len(schemaChanges)) {
		down := i%2 == 1
		for _, pairs := range [][]string{schemaChanges[i/2], nil} {
			if down {
				b.kill()
			}
			w.redefine(pairs...)
			f.mutate()
			if down {
				w.run(w.syncChanging("--verify")...)
				b = w.start(w.syncChanging(fmt.Sprint("--rebuild=", w.rand.IntN(4) == 0))...)
			}
			w.equalsLookups(w.change("group:g0#member@user:kept"))
			if w.Failed() {
				w.Fatalf("after %q, down: %t\n%s", pairs, down, &b.stderr)
			}
		}
	}
}

// equalsLookups waits for a token, and compares all changingPermissions at it.
func (w *pgWorld) equalsLookups(token string) {
	w.expect("", "SELECT pemba.wait_for($1, '30 seconds')", token)
	for _, p := range changingPermissions {
		names := strings.FieldsFunc(p, func(r rune) bool { return r == '#' || r == '@' })
		for _, id := range []string{"u0", "u1", "u2"} {
			w.expect(w.lookedUp(token, names, id), "SELECT pemba."+names[0]+"_"+names[1]+"_ids($1, $2)", names[2], id)
		}
	}
}

// lookedUp returns what SQL must answer for a resource type, a permission and a subject type.
func (w *pgWorld) lookedUp(token string, names []string, id string) string {
	stream, err := w.cl.Permissions.LookupResources(w.Context(), &v1.LookupResourcesRequest{
		Consistency: cli.ConsistencyAt(token), ResourceObjectType: names[0], Permission: names[1],
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: names[2], ObjectId: id}},
	})
	w.ok(err)
	var ids []string
	for r, err := stream.Recv(); !errors.Is(err, io.EOF); r, err = stream.Recv() {
		if cli.IsCode(err, codes.FailedPrecondition) {
			return "PM002"
		}
		w.ok(err)
		ids = append(ids, r.GetResourceObjectId())
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

// selection refuses a permission that nobody can have only where it was not selected before.
func (w *pgWorld) selection() {
	const exports = "SELECT pemba.document_export_ids('user', 'ana')"
	w.redefine()
	w.change("document:d1#folder@folder:f", "folder:f#member@user:ana", "document:d1#viewer@user:ana")
	w.run("sets", "follow", "--wildcards", "document#view@user", "document#export@user", "report#reader@user")
	first := w.start(w.syncChanging()...)
	w.await("d1", exports)
	second := w.start(w.syncChanging("--follow", "group#member@user")...)
	w.logs(second, "waiting to take over")
	w.redefine("export = folder->member", "export = nil", "relation reader", "relation writer")
	first.kill()
	w.await("", "SELECT pemba.group_member_ids('user', 'ana')")
	w.expect("", exports)
	w.follows()
	second.kill()

	w.run("sync", "postgres", "--url", w.url, "--follow", "group#member@user", "--follow", "document#view@user",
		"--follow", "document#export@user", "--follow", "folder#member@user", "--rebuild", "--once")
	w.refused("can never contain a robot", w.sync("--follow", "document#view@robot", "--rebuild", "--once")...)
	w.refused("can never contain a user", w.sync("--follow", "document#export@user", "--schema", "fresh", "--once")...)
	w.expect("d1", pgIDs, "ana")

	w.start("sync", "postgres", "--url", w.url, "--schema", "listed")
	w.await("d1", "SELECT listed.document_view_ids('user', 'ana')")
	w.expect("", "SELECT listed.document_export_ids('user', 'ana')")
}

// TestOpenSearchAcrossSchemaChanges gives the only permission to nobody and back, and verifies
// indexes that were written under an earlier schema.
func TestOpenSearchAcrossSchemaChanges(t *testing.T) {
	w := newSearchWorld(t, startSearchStandIn(t))
	define := func(text string) {
		if _, err := w.pemba.Client().WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: text}); err != nil {
			t.Fatal(err)
		}
	}
	w.write("document:a#folder@folder:f", "folder:f#viewer@user:ana", "document:a#viewer@group:g#member", "group:g#member@user:ana")
	w.contains(w.sync(4, "--once", "--follow", "document#view@group"), "can never contain a group")
	w.sync(0, "--once")
	w.contains(w.sync(4, "--once", "--follow", "document#view@group"), "can never contain a group")
	log, stop := w.start()
	w.logs(log, "loaded")
	w.soonFinds("ana", "a")
	define(searchSchema("nil"))
	w.soonFinds("ana")
	w.write("document:b#banned@user:ana")
	define(searchSchema("banned")) // as nil, it links to no set
	w.soonFinds("ana", "b")
	define(searchSchema("folder->view"))
	w.soonFinds("ana", "a")
	stop()
	w.sync(0, "--once")
	for _, view := range []string{"nil", "viewer", "viewer & folder->view", "folder->view"} {
		define(searchSchema(view))
		w.contains(w.sync(0, "--verify"), "the cluster is at revision")
		w.sync(0, "--once")
		if view == "nil" {
			w.finds("ana")
		} else {
			w.finds("ana", "a")
		}
	}
}

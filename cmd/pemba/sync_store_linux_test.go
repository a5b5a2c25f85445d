package main

import (
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestSyncPostgresStore(t *testing.T) {
	pgCases(t, map[string]func(*pgWorld){"store": (*pgWorld).ofStore})
}

func (w *pgWorld) ofStore() {
	const id, ana = "01ARZ3NDEKTSV4RRFFQ69G5FAV", `o'a\na@x.org`
	define := func(view string) {
		m := transformer.MustTransformDSLToProto("model\n  schema 1.1\ntype user\ntype group\n relations\n  define member: [user]\ntype document\n relations\n  define view: " + view)
		_, err := w.cl.OpenFGA.WriteAuthorizationModel(w.Context(), &fga.WriteAuthorizationModelRequest{StoreId: id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions})
		w.ok(err)
	}
	create := func() {
		_, err := w.cl.Stores.ImportStore(w.Context(), &pembav1.ImportStoreRequest{StoreId: id, Name: "acme"})
		w.ok(err)
		define("[user, group#member]")
	}
	change := func(object, relation, user string, remove bool) {
		_, err := w.cl.Stores.ImportChanges(w.Context(), &pembav1.ImportChangesRequest{StoreId: id, Changes: []*pembav1.TupleChange{
			{Tuple: &pembav1.Tuple{Object: object, Relation: relation, User: user}, Delete: remove},
		}})
		w.ok(err)
	}
	create()
	change("document:d1", "view", "group:eng#member", false)
	change("group:eng", "member", "user:"+ana, false)
	w.run("sets", "follow", "--store", "acme", "document#view@user")
	if out, err := w.pemba("sets", "status", "--store", id).CombinedOutput(); err != nil || !strings.Contains(string(out), "group#member") {
		w.Errorf("status: %v\n%s", err, out)
	}
	w.refused("--store is empty", "sets", "list", "--store=")
	w.refused("cannot be synchronized", w.sync("--store", id, "--follow", "document#a'b@user")...)

	search := []string{"sync", "opensearch", "--url", startSearchStandIn(w.TB.(*testing.T)), "--follow", "document#view@user"}
	w.run(append(search, "--store", id, "--once")...)
	w.run(append(search, "--store", id, "--verify")...)
	w.refused("permissions of store "+id, append(search, "--once")...)

	sync := []string{"sync", "postgres", "--url", w.url, "--store", "acme"}
	w.run(w.sync("--once")...)
	w.refused("permissions of the main schema", append(sync, "--once")...)
	w.run(append(sync, "--once", "--rebuild")...)
	w.run(append(sync, "--verify")...)
	w.refused("permissions of store "+id, w.sync("--once")...)
	w.expect("d1", pgIDs, ana)
	w.expect("=_=2a a.b", "VALUES (pemba.decode_id('=_=2a')), (pemba.encode_id('a.b'))")

	running := w.start(sync...)
	change("document:d2", "view", "user:"+ana, false)
	w.await("d1 d2", pgIDs, ana)
	define("[user]")
	w.await("d2", pgIDs, ana)
	_, err := w.cl.OpenFGA.DeleteStore(w.Context(), &fga.DeleteStoreRequest{StoreId: id})
	w.ok(err)
	w.await("PM002", pgIDs, ana)
	w.expect("0", "SELECT count(*) FROM pemba.document_view")
	create()
	change("document:d3", "view", "user:"+ana, false)
	w.await("d3", pgIDs, ana)
	change("document:d3", "view", "user:"+ana, true)
	w.await("", pgIDs, ana)

	// The store is deleted while sync is down.
	change("document:d4", "view", "user:"+ana, false)
	w.await("d4", pgIDs, ana)
	running.kill()
	_, err = w.cl.OpenFGA.DeleteStore(w.Context(), &fga.DeleteStoreRequest{StoreId: id})
	w.ok(err)
	w.refused("still grant access", sync...)
	w.refused("not found", append(sync, "--once", "--store", id[:25]+"W")...)
	w.expect("d4", pgIDs, ana)
	w.refused("not found", append(sync, "--once", "--store", id)...)
	w.expect("PM002", pgIDs, ana)
}

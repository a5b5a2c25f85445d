package main

import (
	"context"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// exportsStore compares an export of the store with a file.
func (w released) exportsStore(file string) {
	w.Helper()
	exported := filepath.Join(w.TempDir(), "docs.fga.yaml")
	w.run("export", "openfga", exported, "--store", "docs")
	if got, want := w.read(exported), w.read(file); got != want {
		w.Errorf("exported:\n%s\nwant:\n%s", got, want)
	}
}

// storeAnswers requires a check of the store to have an answer.
func (w released) storeAnswers(want, user, object string, flags ...string) {
	w.Helper()
	printed := w.prints("", append([]string{"openfga", "explain", user, "view", object}, flags...)...)
	if !strings.HasPrefix(printed, want) {
		w.Errorf("%s on %s: want %s:\n%s", user, object, want, printed)
	}
}

// TestReleasedStoreCascades finishes a store's interrupted cascade, of which only the journal leads
// to the remaining bans. In the data directory, it then undoes that cascade and an earlier one.
func TestReleasedStoreCascades(t *testing.T) {
	eachCopy(t, "store.zip", func(w released, dir string) {
		w.serve("--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.exportsStore("interrupted.fga.yaml")
		printed := w.prints("continues an interrupted cascade",
			"relationship", "delete-object", "tenant:initech", "--store", "docs", "--cascade", "doc#tenant", "--yes")
		w.dial()
		left, err := w.cl.OpenFGA.Read(w.Context(), &fga.ReadRequest{StoreId: w.read("store.txt")})
		w.ok(err)
		if len(left.Tuples) > 0 {
			w.Errorf("the cascade leaves %v", left.Tuples)
		}
		if dir != "data" { // a restore has no history to undo
			return
		}

		found := undoCommand.FindStringSubmatch(printed)
		if found == nil {
			w.Fatalf("the cascade names no undo:\n%s", printed)
		}
		undo := []string{"relationship", "undo", "--store", "docs", "--whole", "--yes"}
		w.run(append(undo, strings.Fields(found[1])...)...)
		var earlier struct{ Revision string }
		w.ok(json.Unmarshal([]byte(w.read("cascaded.json")), &earlier))
		w.run(append(undo, earlier.Revision)...)
		w.exportsStore("original.fga.yaml")
		w.storeAnswers("allow", "user:bo", "doc:g1")
		w.storeAnswers("deny", "user:eve", "doc:i1")
	})
}

// TestReleasedStoreIdempotencyKeys retries a grant and its refused duplicate after a revocation.
// Either would succeed as a new write.
func TestReleasedStoreIdempotencyKeys(t *testing.T) {
	eachRelease(t, "store.zip", func(w released) {
		w.serveAfter(24*time.Hour, false)
		w.dial()
		grant := func(key string) error {
			ctx := metadata.AppendToOutgoingContext(w.Context(), "idempotency-key", key)
			_, err := w.cl.OpenFGA.Write(ctx, &fga.WriteRequest{
				StoreId: w.read("store.txt"),
				Writes:  &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{Object: "doc:plan", Relation: "viewer", User: "user:cy"}}},
			})
			return err
		}
		w.ok(grant("share-plan"))
		if err := grant("share-plan-again"); err == nil || !strings.Contains(err.Error(), "already exists") {
			w.Errorf("the retry of the duplicate returns %v, want its refusal", err)
		}
		w.storeAnswers("deny", "user:cy", "doc:plan")

		w.ok(grant("unused"))
		w.storeAnswers("allow", "user:cy", "doc:plan")
	})
}

// TestReleasedPinnedKeys retries requests whose keys 0.9.0 has stored together with their model.
func TestReleasedPinnedKeys(t *testing.T) {
	eachRelease(t, "pinned-keys.zip", func(w released) {
		w.serveAfter(24*time.Hour, false)
		w.dial()
		keyed := func(key string) context.Context {
			return metadata.AppendToOutgoingContext(w.Context(), "idempotency-key", key)
		}
		_, err := w.cl.OpenFGA.Write(keyed("share-plan"), &fga.WriteRequest{
			StoreId: w.read("store.txt"), AuthorizationModelId: w.read("model.txt"),
			Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{Object: "doc:plan", Relation: "viewer", User: "user:cy"}}},
		})
		w.ok(err)
		_, err = w.cl.Stores.ReplaceTuples(keyed("share-news"), &pembav1.ReplaceTuplesRequest{
			StoreId: w.read("store.txt"), ModelId: w.read("model.txt"),
			Filters: []*pembav1.TupleFilter{{Object: new("doc:news")}},
			Tuples:  []*pembav1.DesiredTuple{{Object: "doc:news", Relation: "viewer", User: "user:cy"}},
		})
		w.ok(err)
		w.storeAnswers("deny", "user:cy", "doc:plan")
		w.storeAnswers("deny", "user:cy", "doc:news")
	})
}

// TestReleasedStoreSource continues a store's source without a new setup. It has yet to apply
// Bo's revocation.
func TestReleasedStoreSource(t *testing.T) {
	const ana = "user:auth0|ana@acme.example"
	eachCopy(t, "store-source.zip", func(w released, dir string) {
		w.url = startPostgres(w)
		w.session().exec(w.read(filepath.Join(w.fixtures, "store-source.sql")))
		w.connect()
		w.serve("--data-dir", dir, "--raft-addr", "127.0.0.1:0", "--retention", century)
		w.dial()
		w.storeAnswers("allow", "user:bo", "doc:plan")
		w.storeAnswers("deny", "user:eve", "doc:plan")
		deleteEve := []string{"relationship", "delete-object", "user:eve", "--store", "docs", "--yes"}
		w.refused("source", deleteEve...)

		w.run(w.command("follow", "app", "--once", "--replace")...) // a dump is another database
		w.storeAnswers("deny", "user:bo", "doc:plan")
		w.storeAnswers("allow", ana, "doc:plan")

		// The first round compared everything, as after any restore. This one needs the triggers.
		w.exec("UPDATE bans SET level = 1; DELETE FROM viewers WHERE login LIKE 'auth0%'")
		w.ok(w.once())
		w.storeAnswers("allow", "user:eve", "doc:plan")
		w.storeAnswers("deny", ana, "doc:plan")

		w.run(w.command("verify", "app")...)
		w.run(w.command("remove", "app")...)
		w.run(deleteEve...)
	})
}

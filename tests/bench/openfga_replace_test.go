package bench_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const viewersPerDocument = 20

// viewerStore is a node with one store of documents.
type viewerStore struct {
	b         *testing.B
	client    fga.OpenFGAServiceClient
	stores    pembav1.StoreServiceClient
	id        string
	documents int
}

func newViewerStore(b *testing.B, documents int) viewerStore {
	conn := startCaching(b, companies).Conn
	s := viewerStore{b: b, client: fga.NewOpenFGAServiceClient(conn), stores: pembav1.NewStoreServiceClient(conn), documents: documents}
	s.id = newBenchStore(b, s.client, modelOf(b, "definition user {} definition doc { relation viewer: user }", ""))
	var changes []*pembav1.TupleChange
	for i := range documents * viewersPerDocument {
		t := &pembav1.Tuple{Object: fmt.Sprint("doc:", i/viewersPerDocument), Relation: "viewer", User: fmt.Sprint("user:", i%viewersPerDocument)}
		changes = append(changes, &pembav1.TupleChange{Tuple: t})
	}
	for part := range slices.Chunk(changes, 5000) {
		if _, err := s.stores.ImportChanges(b.Context(), &pembav1.ImportChangesRequest{StoreId: s.id, Changes: part}); err != nil {
			b.Fatal(err)
		}
	}
	return s
}

// draw returns a document and its next viewers, half of whom are new.
func (s viewerStore) draw(random *rand.Rand) (object string, users []string) {
	for i := range viewersPerDocument / 2 {
		users = append(users, fmt.Sprint("user:", i), fmt.Sprint("user:", rand.Uint64()))
	}
	return fmt.Sprint("doc:", random.IntN(s.documents)), users
}

func (s viewerStore) replace(random *rand.Rand) (int, error) {
	object, users := s.draw(random)
	r := &pembav1.ReplaceTuplesRequest{StoreId: s.id, Filters: []*pembav1.TupleFilter{{Object: &object}}}
	for _, user := range users {
		r.Tuples = append(r.Tuples, &pembav1.DesiredTuple{Object: object, Relation: "viewer", User: user})
	}
	_, err := s.stores.ReplaceTuples(s.b.Context(), r)
	return 1, err
}

func (s viewerStore) readAndWrite(random *rand.Rand) (int, error) {
	object, users := s.draw(random)
	stored, err := s.client.Read(s.b.Context(), &fga.ReadRequest{StoreId: s.id, TupleKey: &fga.ReadRequestTupleKey{Object: object}})
	if err != nil {
		return 0, err
	}
	r := &fga.WriteRequest{StoreId: s.id, Writes: &fga.WriteRequestWrites{}, Deletes: &fga.WriteRequestDeletes{}}
	for _, t := range stored.Tuples {
		if i := slices.Index(users, t.Key.User); i >= 0 {
			users = slices.Delete(users, i, i+1)
		} else {
			r.Deletes.TupleKeys = append(r.Deletes.TupleKeys, &fga.TupleKeyWithoutCondition{Object: object, Relation: "viewer", User: t.Key.User})
		}
	}
	for _, user := range users {
		r.Writes.TupleKeys = append(r.Writes.TupleKeys, &fga.TupleKey{Object: object, Relation: "viewer", User: user})
	}
	_, err = s.client.Write(s.b.Context(), r)
	return 1, err
}

// writeOthers writes 100 tuples a second to other objects, until the benchmark ends.
func (s viewerStore) writeOthers(b *testing.B) {
	for now := range time.Tick(10 * time.Millisecond) {
		key := &fga.TupleKey{Object: fmt.Sprint("doc:other", now.UnixNano()), Relation: "viewer", User: "user:0"}
		_, err := s.client.Write(b.Context(), &fga.WriteRequest{StoreId: s.id, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{key}}})
		if b.Context().Err() != nil {
			return
		}
		if err != nil {
			b.Error(err)
		}
	}
}

func BenchmarkReplaceTuples(b *testing.B) {
	small := newViewerStore(b, 2500**scale)
	large := newViewerStore(b, 10*small.documents)
	b.Run("alone", func(b *testing.B) {
		contest(b, 1, contender{"replace", small.replace}, contender{"tenfold", large.replace}, contender{"read+write", small.readAndWrite})
	})
	b.Run("beside writes", func(b *testing.B) {
		var writing sync.WaitGroup
		b.Cleanup(writing.Wait)
		writing.Go(func() { large.writeOthers(b) })
		contest(b, 1, contender{"replace", large.replace}, contender{"read+write", large.readAndWrite})
	})
}

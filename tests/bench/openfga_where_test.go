package bench_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	documentsPerFolder = 10

	folderModel = `model
  schema 1.1
type user
type folder
  relations
    define parent: [folder]
    define viewer: [user] or viewer from parent
type doc
  relations
    define parent: [folder]
    define viewer: [user] or viewer from parent`
)

// folderStore is a node with one store, all of whose documents user:direct and user:heir can view.
type folderStore struct {
	b       *testing.B
	client  fga.OpenFGAServiceClient
	id      string
	folders int
	asked   int
}

func newFolderStore(b *testing.B, documents int) *folderStore {
	n := servertest.StartNodeWith(b, replica.Config{})
	s := &folderStore{b: b, client: fga.NewOpenFGAServiceClient(n.Conn), folders: documents / documentsPerFolder}
	s.id = newBenchStore(b, s.client, transformer.MustTransformDSLToProto(folderModel))
	var changes []*pembav1.TupleChange
	add := func(object, relation, user string) {
		changes = append(changes, &pembav1.TupleChange{Tuple: &pembav1.Tuple{Object: object, Relation: relation, User: user}})
	}
	add("folder:root", "viewer", "user:heir")
	for i := range s.folders {
		add(fmt.Sprint("folder:", i), "parent", "folder:root")
	}
	for i := range documents {
		add(fmt.Sprint("doc:", i), "parent", fmt.Sprint("folder:", i%s.folders))
		add(fmt.Sprint("doc:", i), "viewer", "user:direct")
	}
	for part := range slices.Chunk(changes, 5000) {
		if _, err := pembav1.NewStoreServiceClient(n.Conn).ImportChanges(b.Context(), &pembav1.ImportChangesRequest{StoreId: s.id, Changes: part}); err != nil {
			b.Fatal(err)
		}
	}
	testenv.Eventually(b, "the graph is ready", func() bool { return n.Replica.Status().Store.Graph.Ready })
	return s
}

// list lists the next folder. limit is the value of Pemba-Limit.
func (s *folderStore) list(user, limit string) func(*rand.Rand) (int, error) {
	return func(*rand.Rand) (int, error) {
		s.asked++
		where := fmt.Sprint("parent@folder:", s.asked%s.folders)
		ctx := metadata.AppendToOutgoingContext(s.b.Context(), "pemba-where", where, "pemba-limit", limit)
		r, err := s.client.ListObjects(ctx, &fga.ListObjectsRequest{StoreId: s.id, Type: "doc", Relation: "viewer", User: user})
		return exactly(documentsPerFolder, len(r.GetObjects()), err)
	}
}

// BenchmarkFilteredListObjects lists the ten documents of a folder, among 20,000 and 200,000 visible ones.
func BenchmarkFilteredListObjects(b *testing.B) {
	small := newFolderStore(b, 20_000**scale)
	large := newFolderStore(b, 200_000**scale)
	for _, c := range []struct{ name, user, limit string }{
		{"direct", "user:direct", ""},
		{"inherited", "user:heir", ""},
		{"page", "user:heir", "10"},
	} {
		b.Run(c.name, func(b *testing.B) {
			contest(b, 1, contender{"small", small.list(c.user, c.limit)}, contender{"tenfold", large.list(c.user, c.limit)})
		})
	}
}

package bench_test

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// BenchmarkTenantKeys repeats the cheapest check, where a scope's share of the cost is largest.
func BenchmarkTenantKeys(b *testing.B) {
	n := servertest.StartNode(b)
	n.WriteSchema(b, benchSchema(b))
	n.Load(b, []engine.Relationship{servertest.Viewer("plan", "ana")})
	request := &v1.CheckPermissionRequest{Resource: servertest.Object(b, "document:plan"), Permission: "view", Subject: servertest.Subject(b, "user:ana")}
	with := func(name, words string, count int) contender {
		keys, auth := servertest.TeamKeys(b, slices.Repeat([]string{words}, count)...)
		client := v1.NewPermissionsServiceClient(servertest.SecondServer(b, n.Replica, auth))
		return contender{name, func(random *rand.Rand) (int, error) {
			_, err := client.CheckPermission(keys[random.IntN(10)*count/10], request) // ten callers in each case
			return 1, err
		}}
	}
	const words = "types=billing/*,document,user writes=billing/*"
	contest(b, 32, with("unscoped", "", 10), with("scoped10", words, 10), with("scoped10000", words, 10_000))
}

// BenchmarkTenantStores checks among ten stores and among 1,000, each with its own key. All have the
// same model, of which 1,000 compiled copies would not fit the cache. It also reports the heap that a
// store keeps after use.
func BenchmarkTenantStores(b *testing.B) {
	const (
		stores = 1000
		few    = 10
	)
	size := workspaceSize{folders: 6, teams: 4, users: 4}
	n := servertest.StartNode(b)
	admin := fga.NewOpenFGAServiceClient(n.Conn)
	model := workspaceModel(6)
	tuples := size.tuples()
	var ids, scopes []string
	for range stores {
		id := newBenchStore(b, admin, model)
		writeTuples(b, admin, id, tuples)
		ids = append(ids, id)
		scopes = append(scopes, "stores="+id)
	}
	keys, auth := servertest.TeamKeys(b, scopes...)
	before := liveHeap()
	client := fga.NewOpenFGAServiceClient(servertest.SecondServer(b, n.Replica, auth))
	check := func(store int, random *rand.Rand) (int, error) {
		question := mayRead(anyOf(random, "folder", size.folders), anyOf(random, "user", size.users))
		_, err := client.Check(keys[store], &fga.CheckRequest{StoreId: ids[store], TupleKey: question})
		return 1, err
	}
	random := rand.New(rand.NewPCG(1, 2))
	for store := range stores {
		if _, err := check(store, random); err != nil {
			b.Fatal(err)
		}
	}
	used := liveHeap()
	contest(b, 32,
		contender{"ten", func(random *rand.Rand) (int, error) { return check(random.IntN(few), random) }},
		contender{"thousand", func(random *rand.Rand) (int, error) { return check(random.IntN(stores), random) }})
	b.ReportMetric(float64(proto.Size(model)), "B/model")
	b.ReportMetric((used-before)/stores, "B/idle-store")
}

// liveHeap returns the bytes that survive a collection.
func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

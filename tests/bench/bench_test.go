package bench_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/authzed/authzed-go/pkg/responsemeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"go.etcd.io/bbolt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// The benchmarks in this file use real connections and all interceptors. They also
// measure handlers that do nothing, which shows the cost of gRPC itself on the
// machine at that moment. In each iteration, every contender has its turn; the
// results are medians over all iterations.

const (
	companies   = 3               // of the portal's world
	wide        = 100_000         // direct relationships of one relation
	turn        = time.Second / 4 // of one contender in one round
	variety     = 4096            // different requests
	bulkItems   = 100
	warmChecks  = 50_000 // in each company, before new checks are measured
	warmLookups = 50

	companyCache = 64 << 20 / companies // bytes of cache for each company
)

var scale = flag.Int("scale", 1, "multiplies the data of the benchmarks")

// benchSchema is the portal's, and a type with one relation.
func benchSchema(b *testing.B) string {
	return servertest.PortalFile(b, "schema.zed") + "\ndefinition document {\n\trelation viewer: user\n\tpermission view = viewer\n}\n"
}

// bench is a node with the data of the benchmarks, and a server with handlers that
// do nothing.
type bench struct {
	*servertest.Node
	empty    v1.PermissionsServiceClient
	trailers v1.PermissionsServiceClient // the same handlers, with the trailers of a real check
}

func startBench(b *testing.B) *bench { return startBenchOf(b, companies**scale) }

// startCaching starts an empty node with a cache for a number of companies.
func startCaching(b *testing.B, companies int) *servertest.Node {
	b.Helper()
	return servertest.StartNodeWith(b, replica.Config{Store: store.Config{CacheBytes: int64(companies) * companyCache}})
}

func startBenchOf(b *testing.B, companies int) *bench {
	b.Helper()
	s := &bench{Node: startCaching(b, companies)}
	s.WriteSchema(b, benchSchema(b))
	var rels []engine.Relationship
	rels = slices.AppendSeq(rels, enginetest.Companies(companies))
	s.Load(b, rels)
	rels = rels[:0]
	for i := range wide * *scale {
		rels = append(rels, servertest.Viewer("wide", fmt.Sprintf("user_%06d", i)), servertest.Viewer(fmt.Sprintf("document_%06d", i), "everywhere"))
	}
	s.Load(b, rels)
	handlers := &emptyHandlers{logs: openLogs(b), token: s.Replica.Token(s.Replica.Head())}
	g := grpc.NewServer()
	v1.RegisterPermissionsServiceServer(g, handlers)
	s.empty = v1.NewPermissionsServiceClient(servertest.Dial(b, servertest.ListenAndServe(b, g)))
	g = grpc.NewServer(grpc.UnaryInterceptor(withTrailers))
	v1.RegisterPermissionsServiceServer(g, handlers)
	s.trailers = v1.NewPermissionsServiceClient(servertest.Dial(b, servertest.ListenAndServe(b, g)))
	return s
}

func withTrailers(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	id, count := []string{strings.Repeat(strconv.FormatUint(rand.Uint64(), 32), 2)}, []string{"1"}
	err := grpc.SetTrailer(ctx, metadata.MD{
		string(responsemeta.RequestID): id, string(responsemeta.RequestIDLegacy): id, "pemba-staleness-ms": count,
		string(responsemeta.DispatchedOperationsCount): count, string(responsemeta.CachedOperationsCount): count,
	})
	if err != nil {
		return nil, err
	}
	return next(ctx, req)
}

func openLogs(b *testing.B) *bbolt.DB {
	b.Helper()
	logs, err := bbolt.Open(filepath.Join(b.TempDir(), "log"), 0o600, &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := logs.Close(); err != nil {
			b.Error(err)
		}
	})
	return logs
}

// emptyHandlers answer at once, with messages of the same size as the real ones.
type emptyHandlers struct {
	v1.UnimplementedPermissionsServiceServer
	token string

	mu   sync.Mutex
	logs *bbolt.DB
	next uint64
}

func (e *emptyHandlers) CheckPermission(context.Context, *v1.CheckPermissionRequest) (*v1.CheckPermissionResponse, error) {
	return &v1.CheckPermissionResponse{
		CheckedAt: &v1.ZedToken{Token: e.token}, Permissionship: v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION,
	}, nil
}

func (e *emptyHandlers) CheckBulkPermissions(_ context.Context, r *v1.CheckBulkPermissionsRequest) (*v1.CheckBulkPermissionsResponse, error) {
	resp := &v1.CheckBulkPermissionsResponse{CheckedAt: &v1.ZedToken{Token: e.token}}
	for _, item := range r.Items {
		resp.Pairs = append(resp.Pairs, &v1.CheckBulkPermissionsPair{
			Request: item, Response: &v1.CheckBulkPermissionsPair_Item{Item: &v1.CheckBulkPermissionsResponseItem{
				Permissionship: v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION,
			}},
		})
	}
	return resp, nil
}

// contender repeats one operation, and returns how many it has done. Each caller
// has its own random.
type contender struct {
	name string
	do   func(random *rand.Rand) (int, error)
}

// contest lets the contenders take turns, each with a number of callers. It reports
// their operations per second, and the ratio to the first one, which is the lower
// bound. It also reports the CPU time of each operation for client and server
// together, which is valid even if other processes use the machine.
func contest(b *testing.B, callers int, contenders ...contender) {
	servertest.AllowSpare(b)
	rates, costs := make([][]float64, len(contenders)), make([][]float64, len(contenders))
	latencies := make([][]time.Duration, len(contenders))
	for b.Loop() {
		for i, c := range contenders {
			rate, cost, calls := takeTurn(b, turn, callers, c)
			rates[i], costs[i], latencies[i] = append(rates[i], rate), append(costs[i], cost), append(latencies[i], calls...)
		}
	}
	for i, c := range contenders {
		b.ReportMetric(median(rates[i]), c.name+"/s")
		b.ReportMetric(median(costs[i]), c.name+"-cpu-µs")
		if calls := latencies[i]; len(calls) > 0 {
			slices.Sort(calls)
			b.ReportMetric(calls[len(calls)/2].Seconds()*1000, c.name+"-p50-ms")
			b.ReportMetric(calls[len(calls)*99/100].Seconds()*1000, c.name+"-p99-ms")
		}
		if i > 0 {
			ratios := make([]float64, len(rates[i]))
			for round, rate := range rates[i] {
				ratios[round] = rate / rates[0][round]
			}
			b.ReportMetric(median(ratios), c.name+"-ratio")
		}
	}
	b.ReportMetric(0, "ns/op")
}

// takeTurn returns the operations per second of a contender, the CPU time of
// each in microseconds, and the latency of every call.
func takeTurn(b *testing.B, length time.Duration, callers int, c contender) (rate, cost float64, latencies []time.Duration) {
	calls := make([][]time.Duration, callers)
	var count atomic.Int64
	var wg sync.WaitGroup
	began, cpu := time.Now(), cpuTime()
	for i := range callers {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(uint64(i), 1))
			for start := time.Since(began); start < length; {
				n, err := c.do(random)
				if err != nil {
					b.Errorf("%s: %v", c.name, err)
					return
				}
				count.Add(int64(n))
				end := time.Since(began)
				calls[i], start = append(calls[i], end-start), end
			}
		})
	}
	wg.Wait()
	took, done := time.Since(began), float64(max(count.Load(), 1))
	return done / took.Seconds(), float64((cpuTime() - cpu).Microseconds()) / done, slices.Concat(calls...)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[len(sorted)/2]
}

// portalQuestion returns a check on a diagram for a user of the same company, the
// most common kind.
func portalQuestion(random *rand.Rand, user int) (*v1.ObjectReference, string, *v1.SubjectReference) {
	company := random.IntN(companies * *scale)
	diagram := &v1.ObjectReference{ObjectType: "diagram", ObjectId: fmt.Sprintf("c%d_diagram_%d", company, random.IntN(1200))}
	permission := [...]string{"view", "view", "comment", "save"}[random.IntN(4)]
	who := &v1.ObjectReference{ObjectType: "user", ObjectId: fmt.Sprintf("c%d_user_%d", company, user)}
	return diagram, permission, &v1.SubjectReference{Object: who}
}

func wideQuestion(random *rand.Rand) (*v1.ObjectReference, string, *v1.SubjectReference) {
	who := &v1.ObjectReference{ObjectType: "user", ObjectId: fmt.Sprintf("user_%06d", random.IntN(2*wide**scale))}
	return &v1.ObjectReference{ObjectType: "document", ObjectId: "wide"}, "view", &v1.SubjectReference{Object: who}
}

// BenchmarkCheck measures checks in the portal with full consistency and with
// minimize_latency, and checks of 100,000 direct relationships. They are repeated.
// "first" measures checks in the portal that
// are made for the first time, and "trailers" the most that a server can reach which
// sends request IDs and costs with its answers.
func BenchmarkCheck(b *testing.B) {
	s := startBench(b)
	s.warm(b)
	random := rand.New(rand.NewPCG(1, 2))
	make := func(mode string, ask func() (*v1.ObjectReference, string, *v1.SubjectReference)) []*v1.CheckPermissionRequest {
		var all []*v1.CheckPermissionRequest
		for range variety {
			r := &v1.CheckPermissionRequest{Consistency: servertest.ConsistencyModes[mode]}
			r.Resource, r.Permission, r.Subject = ask()
			all = append(all, r)
		}
		return all
	}
	portal := func() (*v1.ObjectReference, string, *v1.SubjectReference) {
		return portalQuestion(random, random.IntN(1000))
	}
	check := func(name string, client v1.PermissionsServiceClient, requests []*v1.CheckPermissionRequest) contender {
		return contender{name, func(random *rand.Rand) (int, error) {
			_, err := client.CheckPermission(context.Background(), requests[random.IntN(len(requests))])
			return 1, err
		}}
	}
	full := make("fully_consistent", portal)
	minimal := make("minimize_latency", portal)
	direct := make("fully_consistent", func() (*v1.ObjectReference, string, *v1.SubjectReference) { return wideQuestion(random) })
	var asked atomic.Uint64
	first := contender{"first", func(*rand.Rand) (int, error) {
		random := rand.New(rand.NewPCG(asked.Add(1), 3)) // one of ten million, so there are hardly any repetitions
		r := &v1.CheckPermissionRequest{Consistency: servertest.ConsistencyModes["fully_consistent"]}
		r.Resource, r.Permission, r.Subject = portalQuestion(random, random.IntN(1000))
		_, err := s.Permissions.CheckPermission(context.Background(), r)
		return 1, err
	}}
	contenders := []contender{
		check("empty", s.empty, full), check("full", s.Permissions, full), check("minimal", s.Permissions, minimal),
		check("direct", s.Permissions, direct), first, check("trailers", s.trailers, full),
	}
	for _, r := range slices.Concat(full, minimal, direct) { // warm up
		if _, err := s.Permissions.CheckPermission(b.Context(), r); err != nil {
			b.Fatal(err)
		}
	}
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) { contest(b, callers, contenders...) })
	}
}

// firstBulk returns a request with checks that hardly any other seed has.
func firstBulk(seed uint64) *v1.CheckBulkPermissionsRequest {
	random := rand.New(rand.NewPCG(seed, 4))
	r := &v1.CheckBulkPermissionsRequest{Consistency: servertest.ConsistencyModes["fully_consistent"]}
	for range bulkItems {
		item := &v1.CheckBulkPermissionsRequestItem{}
		item.Resource, item.Permission, item.Subject = portalQuestion(random, random.IntN(1000))
		r.Items = append(r.Items, item)
	}
	return r
}

// warm asks checks in each company, other ones than the benchmarks ask. Otherwise a
// larger world would seem slower only because the node has read less of it.
func (s *bench) warm(b *testing.B) {
	for i := range uint64(companies * *scale * warmChecks / bulkItems) {
		if _, err := s.Permissions.CheckBulkPermissions(b.Context(), firstBulk(^i)); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkBulkCheck measures requests about a single user, requests about random
// users, and requests about random users that are made for the first time.
func BenchmarkBulkCheck(b *testing.B) {
	s := startBench(b)
	s.warm(b)
	random := rand.New(rand.NewPCG(1, 2))
	make := func(user func() int) []*v1.CheckBulkPermissionsRequest {
		var all []*v1.CheckBulkPermissionsRequest
		for range variety / bulkItems {
			r := &v1.CheckBulkPermissionsRequest{Consistency: servertest.ConsistencyModes["fully_consistent"]}
			one := user()
			for range bulkItems {
				item := &v1.CheckBulkPermissionsRequestItem{}
				if one < 0 {
					item.Resource, item.Permission, item.Subject = portalQuestion(random, random.IntN(1000))
				} else {
					item.Resource, item.Permission, item.Subject = portalQuestion(random, one)
					item.Subject.Object.ObjectId = fmt.Sprintf("c0_user_%d", one)
				}
				r.Items = append(r.Items, item)
			}
			all = append(all, r)
		}
		return all
	}
	check := func(name string, client v1.PermissionsServiceClient, requests []*v1.CheckBulkPermissionsRequest) contender {
		return contender{name, func(random *rand.Rand) (int, error) {
			_, err := client.CheckBulkPermissions(context.Background(), requests[random.IntN(len(requests))])
			return bulkItems, err
		}}
	}
	same, mixed := make(func() int { return random.IntN(1000) }), make(func() int { return -1 })
	var asked atomic.Uint64
	first := contender{"first", func(*rand.Rand) (int, error) {
		_, err := s.Permissions.CheckBulkPermissions(context.Background(), firstBulk(asked.Add(1)))
		return bulkItems, err
	}}
	contenders := []contender{
		check("empty", s.empty, mixed), check("same", s.Permissions, same), check("mixed", s.Permissions, mixed), first,
	}
	for _, r := range slices.Concat(same, mixed) { // warm up
		if _, err := s.Permissions.CheckBulkPermissions(b.Context(), r); err != nil {
			b.Fatal(err)
		}
	}
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) { contest(b, callers, contenders...) })
	}
}

// BenchmarkWatch measures the time until a watch has a write, from its start and
// from its acknowledgement.
func BenchmarkWatch(b *testing.B) {
	s := startBench(b)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	watch, err := s.Watch.Watch(ctx, &v1.WatchRequest{
		OptionalObjectTypes: []string{"document"}, OptionalStartCursor: &v1.ZedToken{Token: s.Replica.Token(s.Replica.Head())},
	})
	if err != nil {
		b.Fatal(err)
	}
	var whole, after []float64
	for round := 0; b.Loop(); round++ {
		for i := range 100 {
			name := fmt.Sprintf("watched_%d_%d", round, i)
			arrived := make(chan time.Time, 1)
			go func() {
				if m, err := watch.Recv(); err == nil && strings.HasSuffix(m.Updates[0].Relationship.Resource.ObjectId, name) {
					arrived <- time.Now()
				}
				close(arrived)
			}()
			began := time.Now()
			_, err := s.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
				Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.FromRelationship(b, servertest.Viewer(name, "anne")),
			}}})
			if err != nil {
				b.Fatal(err)
			}
			acknowledged := time.Now()
			at, ok := <-arrived
			if !ok {
				b.Fatalf("the watch has not told of %s", name)
			}
			whole = append(whole, float64(at.Sub(began).Microseconds()))
			after = append(after, float64(at.Sub(acknowledged).Microseconds()))
		}
	}
	b.ReportMetric(median(whole), "µs/write-to-watch")
	b.ReportMetric(median(after), "µs/answer-to-watch")
	b.ReportMetric(0, "ns/op")
}

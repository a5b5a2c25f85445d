package bench_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
)

const (
	peerSchema   = flatSchema + shapes.Schema
	peerTurn     = time.Second / 2
	hotQuestions = 100 // so few that a cache holds them all

	// More callers would only queue, and an overloaded server may not recover before its next turn.
	overloadLatency = 200 * time.Millisecond
)

var peerCallers = []int{1, 4, 16, 64, 256}

// peerQuery returns the number of allowed resources.
type peerQuery func(resource engine.Object, subject engine.Subject, cached bool) (int, error)

// peerServer is one API of one server.
type peerServer struct {
	name    string
	write   func(some []engine.Relationship, remove bool) error
	queries map[string]peerQuery

	store, model string // ids, in OpenFGA's API only
}

// BenchmarkPeers compares running servers, each at its best concurrency. The variables
// PEMBA_BENCH_PEMBA, PEMBA_BENCH_SPICEDB and PEMBA_BENCH_OPENFGA have the form "ADDRESS KEY URL",
// with the address for gRPC and the URL for HTTP. SpiceDB needs no URL.
func BenchmarkPeers(b *testing.B) {
	flat, deep := shapes.New("flat", 3000**scale), shapes.New("drive", 300**scale)
	for i := range flat.Relationships { // a permission that is one relation
		flat.Relationships[i].Resource.Type, flat.Relationships[i].Subject.Type = "document", "user"
	}
	question := func(data string, seed uint64) (engine.Object, engine.Subject) {
		random := rand.New(rand.NewPCG(seed, 7))
		if data == "deep" {
			return deep.Question(random)
		}
		resource, subject := flat.Question(random)
		resource.Type, subject.Type = "document", "user"
		return resource, subject
	}
	for _, name := range []string{"SpiceDB", "OpenFGA"} {
		b.Run(name, func(b *testing.B) {
			connect := map[string]func(*testing.B, string, *grpc.ClientConn) peerServer{"SpiceDB": spiceDBServer, "OpenFGA": openFGAServer}[name]
			own := peerEndpointFromEnv(b, "PEMBA")
			other := peerEndpointFromEnv(b, strings.ToUpper(name))
			servers := [2]peerServer{
				connect(b, "pemba", servertest.DialAs(b, own.address, own.key)),
				connect(b, "peer", servertest.DialAs(b, other.address, other.key)),
			}
			workloads := [][2]string{{"check", "flat"}, {"check", "deep"}, {"lookup", "flat"}}
			if name == "OpenFGA" { // its SDKs use HTTP
				servers[0].queries["HTTP check"] = openFGACheckOverHTTP(b, servers[0], own)
				servers[1].queries["HTTP check"] = openFGACheckOverHTTP(b, servers[1], other)
				workloads = append(workloads, [2]string{"HTTP check", "flat"})
			}
			for _, s := range servers {
				if err := s.write(slices.Concat(flat.Relationships, deep.Relationships), false); err != nil {
					b.Fatal(err)
				}
			}
			for _, c := range workloads {
				ask := func(s peerServer, seed uint64, cached bool) (int, error) {
					resource, subject := question(c[1], seed)
					return s.queries[c[0]](resource, subject, cached)
				}
				b.Run(c[0]+"/"+c[1], func(b *testing.B) { compareQueries(b, servers, ask) })
			}
			for _, size := range []int{1, 100} {
				b.Run(fmt.Sprint("write/size=", size), func(b *testing.B) {
					compareAtBest(b, servers, func(s peerServer, callers int) float64 {
						return peerRate(b, callers, func() error { return s.write(newViewers(size), false) })
					})
				})
			}
		})
	}
}

func compareQueries(b *testing.B, servers [2]peerServer, ask func(s peerServer, seed uint64, cached bool) (int, error)) {
	for seed := range uint64(hotQuestions) {
		own, ownErr := ask(servers[0], seed, false)
		other, err := ask(servers[1], seed, false)
		if err = errors.Join(ownErr, err); err != nil || own != other {
			b.Fatalf("question %d: Pemba allows %d, and the peer %d; error: %v", seed, own, other, err)
		}
	}
	var asked atomic.Uint64
	b.Run("consistent", func(b *testing.B) {
		compareAtBest(b, servers, func(s peerServer, callers int) float64 {
			defer s.keepWriting(b)() // without writes, a cache would serve consistent reads too
			return peerRate(b, callers, func() error { _, err := ask(s, asked.Add(1), false); return err })
		})
	})
	b.Run("cached", func(b *testing.B) {
		compareAtBest(b, servers, func(s peerServer, callers int) float64 {
			hot := func() error { _, err := ask(s, asked.Add(1)%hotQuestions, true); return err }
			for range hotQuestions { // entries have expired since the last turn
				if err := hot(); err != nil {
					b.Fatal(err)
				}
			}
			return peerRate(b, callers, hot)
		})
	})
}

// compareAtBest reports for each server the highest of the median rates at each concurrency.
func compareAtBest(b *testing.B, servers [2]peerServer, measure func(s peerServer, callers int) float64) {
	rates := [2]map[int][]float64{{}, {}}
	for b.Loop() {
		for i, s := range servers {
			for _, callers := range peerCallers {
				rate := measure(s, callers)
				if rates[i][callers] = append(rates[i][callers], rate); float64(callers)/rate > overloadLatency.Seconds() {
					break
				}
			}
		}
	}
	for i, s := range servers {
		best := slices.MaxFunc(slices.Sorted(maps.Keys(rates[i])), func(x, y int) int { return cmp.Compare(median(rates[i][x]), median(rates[i][y])) })
		b.ReportMetric(median(rates[i][best]), s.name+"/s")
		b.ReportMetric(float64(best), s.name+"-callers")
	}
	b.ReportMetric(0, "ns/op")
}

// peerRate does not count the calls that an overloaded server refuses.
func peerRate(b *testing.B, callers int, call func() error) float64 {
	rate, _, _ := takeTurn(b, peerTurn, callers, contender{do: func(*rand.Rand) (int, error) {
		err := call()
		if err != nil && callers > 1 {
			return 0, nil
		}
		return 1, err
	}})
	return rate
}

// keepWriting makes 20 writes a second that change no answer.
func (s peerServer) keepWriting(b *testing.B) (stop func()) {
	var writing sync.WaitGroup
	var stopped atomic.Bool
	writing.Go(func() {
		for tick := time.Tick(time.Second / 20); !stopped.Load(); <-tick {
			if err := s.write(newViewers(1), false); err != nil {
				b.Logf("%s refused a concurrent write: %v", s.name, err)
			}
		}
	})
	return func() { stopped.Store(true); writing.Wait() }
}

func newViewers(n int) (all []engine.Relationship) {
	id := func() string { return fmt.Sprintf("%018x%018x", rand.Uint64(), rand.Uint64()) } // like a UUID in length and entropy
	for range n {
		all = append(all, servertest.Viewer(id(), id()))
	}
	return all
}

// peerEndpoint says how to reach a running server.
type peerEndpoint struct {
	address, key, url string
}

func peerEndpointFromEnv(b *testing.B, name string) peerEndpoint {
	address, rest, _ := strings.Cut(os.Getenv("PEMBA_BENCH_"+name), " ")
	if address == "" {
		b.Skipf(`set PEMBA_BENCH_%s to the "ADDRESS KEY URL" of a disposable server`, name)
	}
	key, url, _ := strings.Cut(rest, " ")
	if url == "" && name != "SPICEDB" {
		b.Fatalf(`PEMBA_BENCH_%s has no URL for HTTP: expected "ADDRESS KEY URL"`, name)
	}
	return peerEndpoint{address, key, url}
}

func spiceDBServer(b *testing.B, name string, conn *grpc.ClientConn) peerServer {
	ctx, c := b.Context(), v1.NewPermissionsServiceClient(conn)
	if _, err := v1.NewSchemaServiceClient(conn).WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: peerSchema}); err != nil {
		b.Fatal(err)
	}
	mode := map[bool]*v1.Consistency{false: servertest.ConsistencyModes["fully_consistent"], true: servertest.ConsistencyModes["minimize_latency"]}
	ref := func(o engine.Object) *v1.ObjectReference {
		return &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}
	}
	return peerServer{name: name, write: servertest.SpiceDBTarget(b, name, c).Write, queries: map[string]peerQuery{
		"check": func(resource engine.Object, subject engine.Subject, cached bool) (int, error) {
			r, err := c.CheckPermission(ctx, &v1.CheckPermissionRequest{
				Consistency: mode[cached], Resource: ref(resource), Permission: "view", Subject: &v1.SubjectReference{Object: ref(subject.Object)},
			})
			if r.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
				return 1, nil
			}
			return 0, err
		},
		"lookup": func(resource engine.Object, subject engine.Subject, cached bool) (int, error) {
			return servertest.CountResults(c.LookupResources(ctx, &v1.LookupResourcesRequest{
				Consistency: mode[cached], ResourceObjectType: resource.Type, Permission: "view", Subject: &v1.SubjectReference{Object: ref(subject.Object)},
			}))
		},
	}}
}

func openFGAServer(b *testing.B, name string, conn *grpc.ClientConn) peerServer {
	ctx, c := b.Context(), fga.NewOpenFGAServiceClient(conn)
	store := newBenchStore(b, c, modelOf(b, peerSchema, servertest.ShapeConditions))
	models, err := c.ReadAuthorizationModels(ctx, &fga.ReadAuthorizationModelsRequest{StoreId: store})
	if err != nil {
		b.Fatal(err)
	}
	model := models.AuthorizationModels[0].Id // without it, OpenFGA reads the latest model for each request
	mode := map[bool]fga.ConsistencyPreference{false: fga.ConsistencyPreference_HIGHER_CONSISTENCY, true: fga.ConsistencyPreference_MINIMIZE_LATENCY}
	write := openFGATarget(name, c, store, model).Write
	return peerServer{name: name, store: store, model: model, write: write, queries: map[string]peerQuery{
		"check": func(resource engine.Object, subject engine.Subject, cached bool) (int, error) {
			r, err := c.Check(ctx, &fga.CheckRequest{
				StoreId: store, AuthorizationModelId: model, Consistency: mode[cached],
				TupleKey: &fga.CheckRequestTupleKey{Object: resource.String(), Relation: "view", User: subject.String()},
			})
			if r.GetAllowed() {
				return 1, nil
			}
			return 0, err
		},
		"lookup": func(resource engine.Object, subject engine.Subject, cached bool) (int, error) {
			r, err := c.ListObjects(ctx, &fga.ListObjectsRequest{
				StoreId: store, AuthorizationModelId: model, Consistency: mode[cached], Type: resource.Type, Relation: "view", User: subject.String(),
			})
			return len(r.GetObjects()), err
		},
	}}
}

// openFGACheckOverHTTP keeps a connection open for each caller.
func openFGACheckOverHTTP(b *testing.B, s peerServer, endpoint peerEndpoint) peerQuery {
	const format = `{"authorization_model_id":%q,"consistency":%q,"tuple_key":{"object":%q,"relation":"view","user":%q}}`
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: slices.Max(peerCallers)}}
	b.Cleanup(client.CloseIdleConnections)
	url := endpoint.url + "/stores/" + s.store + "/check"
	mode := map[bool]string{false: "HIGHER_CONSISTENCY", true: "MINIMIZE_LATENCY"}
	return func(resource engine.Object, subject engine.Subject, cached bool) (int, error) {
		body := fmt.Sprintf(format, s.model, mode[cached], resource.String(), subject.String())
		r, err := http.NewRequestWithContext(b.Context(), http.MethodPost, url, strings.NewReader(body))
		if err != nil {
			return 0, err
		}
		r.Header = http.Header{"Authorization": {"Bearer " + endpoint.key}, "Content-Type": {"application/json"}}
		resp, err := client.Do(r)
		if err != nil {
			return 0, err
		}
		text, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close() // it has been read
		if err != nil {
			return 0, err
		}
		if resp.StatusCode != http.StatusOK {
			return 0, fmt.Errorf("%s: %s: %.500s", url, resp.Status, text)
		}
		var decision struct{ Allowed bool }
		if err := json.Unmarshal(text, &decision); err != nil || !decision.Allowed {
			return 0, err
		}
		return 1, nil
	}
}

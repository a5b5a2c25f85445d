package bench_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
)

const (
	routeCallers = 16
	routeBatch   = 50
	routeKey     = "key-of-the-benchmark"

	// emptyVariable has the addresses at which a copy of this program serves empty handlers.
	emptyVariable = "PEMBA_BENCH_EMPTY"
)

// httpRoutes have formats for a body, and for each of its questions. The arguments of a question
// are the resource's type and id, the subject's type and id, and its position.
var httpRoutes = []struct {
	name, path, body, question string
	questions                  int
}{
	{"spicedb/http", "/v1/permissions/check", `{"consistency":{"fullyConsistent":true},%s}`, spiceDBQuestion, 1},
	{"openfga/http", "/stores/STORE/check", `{%s}`, openFGAQuestion, 1},
	{"authzen/http", "/access/v1/evaluation", `{%s}`, authZENQuestion, 1},
	{"spicedb/batch", "/v1/permissions/checkbulk", `{"consistency":{"fullyConsistent":true},"items":[{%s}]}`, spiceDBQuestion, routeBatch},
	{"openfga/batch", "/stores/STORE/batch-check", `{"checks":[{%s}]}`, openFGAQuestion + `,"correlation_id":"%[5]d"`, routeBatch},
	{"authzen/batch", "/access/v1/evaluations", `{"evaluations":[{%s}]}`, authZENQuestion, routeBatch},
}

const (
	spiceDBQuestion = `"resource":{"objectType":%[1]q,"objectId":%[2]q},"permission":"view",` +
		`"subject":{"object":{"objectType":%[3]q,"objectId":%[4]q}},"context":{"hour":9}`
	openFGAQuestion = `"tuple_key":{"object":"%[1]s:%[2]s","relation":"view","user":"%[3]s:%[4]s"},` +
		`"contextual_tuples":{"tuple_keys":[]},"context":{"hour":9}`
	authZENQuestion = `"resource":{"type":%[1]q,"id":%[2]q},"action":{"name":"view"},"subject":{"type":%[3]q,"id":%[4]q},"context":{"hour":9}`
)

// routeServer is a process whose CPU time is measured.
type routeServer struct {
	name   string
	pid    int
	url    string
	token  string
	conn   *grpc.ClientConn
	client *http.Client
	store  string
	checks map[string]peerQuery // over gRPC, by API
}

// BenchmarkRoutes reports a server's own CPU time for a request with random, fully consistent
// checks. It alternates between the binaries in PEMBA_BENCH_OLD and PEMBA_BENCH_NEW.
func BenchmarkRoutes(b *testing.B) {
	if addresses := strings.Fields(os.Getenv(emptyVariable)); len(addresses) > 0 {
		b.Fatal(serveEmpty(addresses[0], addresses[1]))
	}
	shape := shapes.New("drive", 3000**scale)
	servers := []*routeServer{startRelease(b, "old", shape), startRelease(b, "new", shape)}
	for _, api := range []string{"spicedb", "openfga"} {
		compareCPU(b, api+"/grpc", servers, func(s *routeServer, random *rand.Rand) error {
			resource, subject := shape.Question(random)
			_, err := s.checks[api](resource, subject, false)
			return err
		})
	}
	for _, route := range httpRoutes {
		compareCPU(b, route.name, servers, func(s *routeServer, random *rand.Rand) error {
			questions := make([]string, route.questions)
			for i := range questions {
				resource, subject := shape.Question(random)
				questions[i] = fmt.Sprintf(route.question, resource.Type, resource.ID, subject.Type, subject.ID, i)
			}
			return s.post(strings.Replace(route.path, "STORE", s.store, 1), fmt.Sprintf(route.body, strings.Join(questions, "},{")))
		})
	}

	addresses := testenv.FreeAddresses(b, 2)
	self := exec.Command(os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkRoutes$")
	self.Env = append(os.Environ(), emptyVariable+"="+strings.Join(addresses, " "))
	empty := []*routeServer{startRouteServer(b, "empty", self, addresses)}
	compareCPU(b, "empty/grpc", empty, func(s *routeServer, _ *rand.Rand) error {
		_, err := v1.NewPermissionsServiceClient(s.conn).CheckPermission(b.Context(), &v1.CheckPermissionRequest{Permission: "view"})
		return err
	})
	compareCPU(b, "empty/http", empty, func(s *routeServer, _ *rand.Rand) error { return s.post("/", spiceDBQuestion) })
}

func compareCPU(b *testing.B, name string, servers []*routeServer, ask func(*routeServer, *rand.Rand) error) {
	b.Run(name, func(b *testing.B) {
		costs := make([][]float64, len(servers))
		var asked atomic.Uint64
		for b.Loop() {
			for i, s := range servers {
				before := cpuTimeOf(b, s.pid)
				_, _, calls := takeTurn(b, peerTurn, routeCallers, contender{s.name, func(*rand.Rand) (int, error) {
					return 1, ask(s, rand.New(rand.NewPCG(asked.Add(1), 1)))
				}})
				costs[i] = append(costs[i], float64((cpuTimeOf(b, s.pid)-before).Microseconds())/float64(len(calls)))
			}
		}
		for i, s := range servers {
			b.ReportMetric(median(costs[i]), s.name+"-cpu-µs")
		}
		if len(servers) == 2 {
			var ratios []float64
			for round, old := range costs[0] {
				ratios = append(ratios, costs[1][round]/old)
			}
			b.ReportMetric(median(ratios), "ratio")
		}
		b.ReportMetric(0, "ns/op")
	})
}

func startRelease(b *testing.B, name string, shape *shapes.Shape) *routeServer {
	binary := os.Getenv("PEMBA_BENCH_" + strings.ToUpper(name))
	if binary == "" {
		b.Skip("set PEMBA_BENCH_OLD and PEMBA_BENCH_NEW to the absolute paths of two pemba binaries")
	}
	addresses := testenv.FreeAddresses(b, 4)
	s := startRouteServer(b, name, exec.Command(binary, "serve", "--data-dir", b.TempDir(), "--grpc-preshared-key", routeKey,
		"--grpc-addr", addresses[0], "--http-addr", addresses[1], "--metrics-addr", addresses[2], "--raft-addr", addresses[3]), addresses)
	for _, api := range []peerServer{spiceDBServer(b, "spicedb", s.conn), openFGAServer(b, "openfga", s.conn)} {
		if err := api.write(shape.Relationships, false); err != nil {
			b.Fatal(err)
		}
		s.checks[api.name] = api.queries["check"]
	}
	stores, err := fga.NewOpenFGAServiceClient(s.conn).ListStores(b.Context(), &fga.ListStoresRequest{})
	if err != nil {
		b.Fatal(err)
	}
	s.store = stores.Stores[0].Id
	return s
}

// startProcess returns the id of a process that runs until the benchmark ends.
func startProcess(b *testing.B, cmd *exec.Cmd) int {
	testenv.Bind(cmd)
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()         // reports the signal
	})
	return cmd.Process.Pid
}

// startRouteServer starts a command that serves gRPC at the first address, and HTTP at the second.
func startRouteServer(b *testing.B, name string, cmd *exec.Cmd, addresses []string) *routeServer {
	s := &routeServer{
		name: name, pid: startProcess(b, cmd), url: "http://" + addresses[1], token: routeKey, checks: map[string]peerQuery{},
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: routeCallers}},
	}
	testenv.Eventually(b, name+" is ready", func() bool { return s.post("/v1/permissions/checkbulk", "{}") == nil })
	s.conn = servertest.DialAs(b, addresses[0], routeKey)
	return s
}

func (s *routeServer) post(path, body string) error {
	r, err := http.NewRequest(http.MethodPost, s.url+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header = http.Header{"Authorization": {"Bearer " + s.token}, "Content-Type": {"application/json"}}
	resp, err := s.client.Do(r)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it has been read
	if resp.StatusCode != http.StatusOK || strings.Contains(string(text), `"error"`) {
		return fmt.Errorf("%s: %.500s", resp.Status, text)
	}
	return err
}

func cpuTimeOf(b *testing.B, pid int) time.Duration {
	clock := int32(^pid<<3 | 2) // what clock_getcpuclockid(3) returns
	var spent unix.Timespec
	if err := unix.ClockGettime(clock, &spent); err != nil {
		b.Fatal(err)
	}
	return time.Duration(spent.Nano())
}

func serveEmpty(grpcAddress, httpAddress string) error {
	listener, err := net.Listen("tcp", grpcAddress)
	if err != nil {
		return err
	}
	g := grpc.NewServer(grpc.StaticStreamWindowSize(1<<20), grpc.StaticConnWindowSize(16<<20), grpc.NumStreamWorkers(2*routeCallers))
	v1.RegisterPermissionsServiceServer(g, &emptyHandlers{})
	failed := make(chan error, 2)
	go func() { failed <- g.Serve(listener) }()
	go func() {
		failed <- http.ListenAndServe(httpAddress, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // an error means that the client is gone
			apiconv.WriteText(w, http.StatusOK, []byte("{}"))
		}))
	}()
	return <-failed
}

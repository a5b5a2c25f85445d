package bench_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// loadVariable makes the test binary run the callers of BenchmarkBeside, so that
// they have their own processes. Its value is "ADDRESS KIND CALLERS" or "ADDRESS
// probe CALLS".
const loadVariable = "PEMBA_BENCH_LOAD"

func TestMain(m *testing.M) {
	if text := os.Getenv(loadVariable); text != "" {
		flag.Parse()
		if err := makeLoad(text); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// heavy are the kinds of load. Each returns the call that one caller repeats.
var heavy = map[string]func(conn *grpc.ClientConn, random *rand.Rand) (func(context.Context) error, error){
	"bulk": heavyBulk,
	// Each caller asks once a second, so that a faster server does not get more work.
	"steady": func(conn *grpc.ClientConn, random *rand.Rand) (func(context.Context) error, error) {
		call, err := heavyBulk(conn, random)
		next := time.Now().Add(time.Duration(random.Int64N(int64(time.Second))))
		return func(ctx context.Context) error {
			next = next.Add(time.Second)
			<-time.After(time.Until(next))
			return call(ctx)
		}, err
	},
	"check": func(conn *grpc.ClientConn, random *rand.Rand) (func(context.Context) error, error) {
		return func(ctx context.Context) error {
			r := &v1.CheckPermissionRequest{}
			r.Resource, r.Permission, r.Subject = portalQuestion(random, random.IntN(1000))
			_, err := v1.NewPermissionsServiceClient(conn).CheckPermission(ctx, r)
			return err
		}, nil
	},
	"lookup": func(conn *grpc.ClientConn, _ *rand.Rand) (func(context.Context) error, error) {
		return func(ctx context.Context) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			stream, err := v1.NewPermissionsServiceClient(conn).LookupResources(ctx, &v1.LookupResourcesRequest{
				ResourceObjectType: "document", Permission: "view", Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "everywhere"}},
			})
			for n := 0; err == nil && n < 10_000; n++ { // as many at each scale
				_, err = stream.Recv()
			}
			return err
		}, nil
	},
}

// heavyBulk returns a bulk check of 500. The request is encoded once, and the answer is not
// decoded. Otherwise the callers would take as much of the processors as the server.
func heavyBulk(conn *grpc.ClientConn, random *rand.Rand) (func(context.Context) error, error) {
	r := &v1.CheckBulkPermissionsRequest{}
	for range 500 {
		item := &v1.CheckBulkPermissionsRequestItem{}
		item.Resource, item.Permission, item.Subject = portalQuestion(random, random.IntN(1000))
		r.Items = append(r.Items, item)
	}
	wire, err := r.MarshalVT()
	encoded := &emptypb.Empty{}
	encoded.ProtoReflect().SetUnknown(wire)
	return func(ctx context.Context) error {
		return conn.Invoke(ctx, v1.PermissionsService_CheckBulkPermissions_FullMethodName, encoded, &emptypb.Empty{})
	}, err
}

// makeLoad makes calls until standard input ends. Each hundred callers share a
// connection. It prints a line when all of them have had their first answer, and at the end
// how many calls a second have succeeded since.
func makeLoad(text string) error {
	var address, kind string
	var callers int
	if _, err := fmt.Sscan(text, &address, &kind, &callers); err != nil {
		return err
	}
	if kind == "probe" {
		return probe(address, callers)
	}
	var answered sync.WaitGroup
	var succeeded atomic.Int64
	for first := 0; first < callers; first += 100 {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		for i := first; i < min(first+100, callers); i++ {
			call, err := heavy[kind](conn, rand.New(rand.NewPCG(uint64(i), 5)))
			if err != nil {
				return err
			}
			answered.Add(1)
			go func() {
				for first := true; ; first = false {
					err := call(servertest.As(context.Background(), servertest.LoadKey))
					if first {
						answered.Done()
					}
					if err != nil {
						time.Sleep(max(servertest.RetryDelay(err), 10*time.Millisecond)) // wait as the server asks
					} else {
						succeeded.Add(1)
					}
				}
			}()
		}
	}
	answered.Wait()
	fmt.Println("ready")
	began, before := time.Now(), succeeded.Load()
	_, err := io.Copy(io.Discard, os.Stdin)
	fmt.Println(float64(succeeded.Load()-before) / time.Since(began).Seconds())
	return err
}

// probe makes a small check every few milliseconds, and prints the duration of each
// in milliseconds.
func probe(address string, calls int) error {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	// Connecting is not measured. It is one call in a hundred, so it would be the p99.
	if _, err := healthpb.NewHealthClient(conn).Check(context.Background(), &healthpb.HealthCheckRequest{}); err != nil {
		return err
	}
	client, random := v1.NewPermissionsServiceClient(conn), rand.New(rand.NewPCG(1, 2))
	for range calls {
		r := &v1.CheckPermissionRequest{}
		r.Resource, r.Permission, r.Subject = portalQuestion(random, random.IntN(1000))
		began := time.Now()
		if _, err := client.CheckPermission(servertest.As(context.Background(), servertest.NodeKey), r); err != nil {
			return err
		}
		fmt.Println(float64(time.Since(began).Microseconds()) / 1000)
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}

// BenchmarkBeside measures small checks of one caller, a hundred in each iteration,
// both on an idle server and while another caller has thousands of heavy calls in
// progress.
func BenchmarkBeside(b *testing.B) {
	s := startBench(b)
	callers := func(b *testing.B, what string) *exec.Cmd {
		c := exec.CommandContext(b.Context(), os.Args[0], "-scale", strconv.Itoa(*scale))
		c.Env = append(os.Environ(), loadVariable+"="+s.Address+" "+what)
		c.Stderr = os.Stderr
		testenv.Bind(c)
		return c
	}
	for _, load := range []string{"nothing 0", "steady 150", "bulk 2000", "check 2000", "lookup 200"} {
		b.Run(strings.ReplaceAll(load, " ", "="), func(b *testing.B) {
			servertest.AllowSpare(b)
			if load != "nothing 0" {
				c := callers(b, load)
				input, err := c.StdinPipe()
				output, err2 := c.StdoutPipe()
				if err := errors.Join(err, err2, c.Start()); err != nil {
					b.Fatal(err)
				}
				defer func() {
					closed := input.Close()
					var rate float64
					_, err := fmt.Fscan(output, &rate)
					if err := errors.Join(closed, err, c.Wait()); err != nil {
						b.Error(err)
					}
					b.ReportMetric(rate, "heavy-calls/s")
				}()
				if _, err := fmt.Fscanln(output, new(string)); err != nil {
					b.Fatal(err)
				}
			}
			health := watchHealth(b, s.Conn)
			var took []float64
			for b.Loop() {
				printed, err := callers(b, "probe 100").Output()
				if err != nil {
					b.Fatal(err)
				}
				for _, line := range strings.Fields(string(printed)) {
					ms, err := strconv.ParseFloat(line, 64)
					if err != nil {
						b.Fatal(err)
					}
					took = append(took, ms)
				}
			}
			slices.Sort(took)
			b.ReportMetric(took[len(took)/2], "p50-ms")
			b.ReportMetric(took[len(took)*99/100], "p99-ms")
			b.ReportMetric(took[len(took)-1], "max-ms")
			slowest, memory := health()
			b.ReportMetric(float64(slowest.Microseconds())/1000, "health-max-ms")
			b.ReportMetric(float64(memory>>20), "MiB")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// watchHealth asks the server every 50 ms whether it serves, which it must always do.
// The function that it returns ends that, and returns the slowest answer and the most
// memory that the process had.
func watchHealth(b *testing.B, conn *grpc.ClientConn) func() (time.Duration, uint64) {
	b.Helper()
	var slowest time.Duration
	var most uint64
	ctx, cancel := context.WithCancel(b.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		client, tick := healthpb.NewHealthClient(conn), time.NewTicker(50*time.Millisecond)
		defer tick.Stop()
		for ctx.Err() == nil {
			began := time.Now()
			answer, err := client.Check(b.Context(), &healthpb.HealthCheckRequest{})
			if err != nil || answer.GetStatus() != healthpb.HealthCheckResponse_SERVING {
				b.Errorf("health: %v, %v", answer, err)
			}
			slowest, most = max(slowest, time.Since(began)), max(most, resident())
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
		}
	})
	return func() (time.Duration, uint64) {
		cancel()
		watching.Wait()
		return slowest, most
	}
}

// resident returns the memory that the Go runtime has taken from the system.
func resident() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}

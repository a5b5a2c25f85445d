//go:build linux

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// contender is a cluster that BenchmarkEtcd measures. Keys are random.
type contender struct {
	write, read func(ctx context.Context, node int) error
	pids        map[int]int // by node
}

// BenchmarkEtcd reports the throughput and the idle CPU time of Pemba, relative to the etcd that
// PEMBA_BENCH_ETCD names. Each request goes to a random member.
func BenchmarkEtcd(b *testing.B) {
	binary := os.Getenv("PEMBA_BENCH_ETCD")
	if binary == "" {
		b.Skip("set PEMBA_BENCH_ETCD to the path of etcd")
	}
	for _, nodes := range []int{3, 1} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			for b.Loop() {
				compareWithEtcd(b, nodes, [2]contender{pembaContender(b, nodes), etcdContender(b, binary, nodes)})
			}
		})
	}
}

func compareWithEtcd(b *testing.B, nodes int, sides [2]contender) {
	compare := func(name string, callers int, do func(ctx context.Context, c contender, node int) error) {
		const rounds = 5
		count := 300 + 150*min(callers, 32)
		var ratios []float64
		for range rounds {
			var took [2]time.Duration
			for i, c := range sides {
				took[i] = share(b, callers, count, func(ctx context.Context, _, _ int) error { return do(ctx, c, rand.IntN(nodes)) })
			}
			ratios = append(ratios, took[1].Seconds()/took[0].Seconds())
		}
		slices.Sort(ratios)
		b.ReportMetric(ratios[rounds/2], fmt.Sprintf("%s-%d", name, callers))
	}
	for _, callers := range []int{1, 32, 256} {
		compare("write", callers, func(ctx context.Context, c contender, node int) error { return c.write(ctx, node) })
		compare("read", callers, func(ctx context.Context, c contender, node int) error { return c.read(ctx, node) })
	}
	compare("write+read", 1, func(ctx context.Context, c contender, node int) error {
		if err := c.write(ctx, node); err != nil {
			return err
		}
		return c.read(ctx, (node+1)%nodes)
	})

	must(b, wait(b.Context(), 20*time.Second)) // for the background work that the writes have caused
	pembaBefore := processorTimeOf(b, sides[0].pids)
	etcdBefore := processorTimeOf(b, sides[1].pids)
	must(b, wait(b.Context(), 30*time.Second))
	pembaIdle := processorTimeOf(b, sides[0].pids) - pembaBefore
	etcdIdle := processorTimeOf(b, sides[1].pids) - etcdBefore
	b.ReportMetric(pembaIdle.Seconds()/etcdIdle.Seconds(), "idle-cpu")
}

func pembaContender(b *testing.B, nodes int) contender {
	c := benchCluster(b, setting{nodes: nodes, plain: true, direct: true})
	return contender{
		write: func(ctx context.Context, node int) error { return c.touch(ctx, node, rand.Int()) },
		read: func(ctx context.Context, node int) error {
			return c.clients[node].check(ctx, &operation{Act: actCheck, Key: fmt.Sprint("flag:", rand.Int()), New: "p", Mode: modeFull})
		},
		pids: c.pids(),
	}
}

func etcdContender(b *testing.B, binary string, nodes int) contender {
	c := contender{pids: map[int]int{}}
	addresses := testenv.FreeAddresses(b, 2*nodes)
	var members []string
	for i := range nodes {
		members = append(members, fmt.Sprintf("n%d=http://%s", i, addresses[nodes+i]))
	}
	var conns []*grpc.ClientConn
	for i := range nodes {
		api := "http://" + addresses[i]
		peer := "http://" + addresses[nodes+i]
		cmd := exec.Command(binary, "--name", fmt.Sprint("n", i), "--data-dir", b.TempDir(), "--log-level", "error",
			"--listen-client-urls", api, "--advertise-client-urls", api, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(members, ","))
		testenv.Bind(cmd)
		must(b, cmd.Start())
		b.Cleanup(func() {
			_ = cmd.Process.Kill() // it may have ended
			_ = cmd.Wait()         // it reports the kill
		})
		conn, err := grpc.NewClient(addresses[i], grpc.WithTransportCredentials(insecure.NewCredentials()))
		must(b, err)
		b.Cleanup(func() { _ = conn.Close() })
		conns = append(conns, conn)
		c.pids[i] = cmd.Process.Pid
	}
	// The key is field 1 of both requests, so the benchmark needs none of etcd's types.
	call := func(method string) func(context.Context, int) error {
		return func(ctx context.Context, node int) error {
			ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
			defer cancel()
			key := wrapperspb.Bytes(fmt.Appendf(nil, "flag:%d#lamp@person:p", rand.Int()))
			return conns[node].Invoke(ctx, "/etcdserverpb.KV/"+method, key, &emptypb.Empty{}, grpc.WaitForReady(true))
		}
	}
	c.write = call("Put")
	c.read = call("Range")
	for node := range nodes {
		must(b, c.write(b.Context(), node))
	}
	return c
}

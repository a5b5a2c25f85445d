//go:build linux

package chaos

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/pemba-authz/pemba/internal/testenv/faulty"
)

var faultTime = flag.Duration("fault-time", 25*time.Second, "for which BenchmarkFaults observes each fault")

const (
	maxRecovery      = 15 * time.Second
	defaultStaleness = 10 * time.Second
	callDeadline     = time.Second
	callInterval     = 200 * time.Millisecond
	largeWrite       = 100 // updates, about 5 kB
)

// nodeFault is a fault of one node that is never repaired.
type nodeFault struct {
	name      string
	peers     linkFault
	api       faulty.Rules // for clients and readiness probes
	inject    func(*testing.B, *node) error
	keepalive bool // the node cannot tell its clients
}

var nodeFaults = []nodeFault{
	{name: "inbound-peers", peers: inboundBlocked},
	{name: "inbound-all", peers: inboundBlocked, api: hole, keepalive: true},
	{name: "outbound", peers: outboundBlocked},
	{name: "hang-peers", peers: linkFault{hole, hole}},
	{name: "hang-all", peers: linkFault{hole, hole}, api: hole, keepalive: true},
	{name: "large-packets", peers: largePacketsLost, api: smallMTU},
	{name: "disk", inject: func(b *testing.B, n *node) error {
		lock, err := n.stallDisk()
		b.Cleanup(func() { _ = lock.Close() })
		return err
	}},
	{name: "clock", inject: func(_ *testing.B, n *node) error { return n.setClock(time.Hour) }},
	{name: "pause", inject: func(_ *testing.B, n *node) error { return n.signal(syscall.SIGSTOP) }, keepalive: true},
}

// BenchmarkFaults measures the seconds from a fault of one of three nodes until calls no longer
// fail, for a client of that node and a client of a healthy follower. docs/internals/faults.md describes
// the method.
func BenchmarkFaults(b *testing.B) {
	for _, f := range nodeFaults {
		for offset, role := range []string{"leader", "follower"} {
			b.Run(f.name+"/"+role, func(b *testing.B) {
				for b.Loop() {
					f.measure(b, offset)
				}
			})
		}
	}
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (f nodeFault) measure(b *testing.B, offset int) {
	c := benchCluster(b, setting{nodes: 3})
	must(b, c.versionedWithin(b.Context(), lastRelease.version, lastRelease.version+1))
	leader, err := c.leader(b.Context())
	must(b, err)
	victim := (leader + offset) % 3
	healthy := (leader + 2) % 3
	b.Cleanup(c.recordMetrics(b))

	lb := newBalancer(b, c)
	acked := &ledger{b: b}
	for _, client := range c.clients { // a node that acknowledges a write has the schema
		must(b, acked.write(b.Context(), client, 1))
	}
	ctx, stop := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var callers []*caller
	for side, node := range map[string]int{"faulty": victim, "healthy": healthy} {
		client := lb.connect(b, node, f.keepalive)
		for kind, call := range map[string]func(context.Context) error{
			"check":      func(ctx context.Context) error { return acked.check(ctx, client, modeLatency, defaultStaleness) },
			"consistent": func(ctx context.Context) error { return acked.check(ctx, client, modeFull, 0) },
			"write":      func(ctx context.Context) error { return acked.write(ctx, client, 1) },
			"large":      func(ctx context.Context) error { return acked.write(ctx, client, largeWrite) },
		} {
			must(b, call(ctx))
			k := &caller{name: side + "-" + kind}
			callers = append(callers, k)
			running.Go(func() { k.repeat(ctx, call) })
		}
	}
	for i := range c.nodes {
		running.Go(func() { lb.probe(ctx, i) })
	}
	must(b, wait(ctx, 2*time.Second))
	if now, err := c.leader(ctx); err != nil || now != leader {
		b.Fatalf("the leader changed before the fault: %v", err)
	}

	began := time.Now()
	elections := c.gauges.elections()
	for _, other := range []int{(victim + 1) % 3, (victim + 2) % 3} {
		must(b, errors.Join(c.links.set(other, victim, f.peers.in), c.links.set(victim, other, f.peers.out)))
	}
	lb.backends[victim].grpc.Set(f.api)
	lb.backends[victim].http.Set(f.api)
	if f.inject != nil {
		must(b, f.inject(b, c.nodes[victim]))
	}
	must(b, wait(ctx, *faultTime))
	stop()
	running.Wait()

	for _, k := range callers {
		took := max(k.recovered.Sub(began), 0)
		b.ReportMetric(took.Seconds(), "s/"+k.name)
		if took > maxRecovery || k.failing {
			b.Errorf("%s failed until %.1f s after the fault of node %d at %s: %v", k.name, took.Seconds(), victim+1, began.Format(time.StampMilli), k.err)
		}
	}
	b.ReportMetric(float64(c.gauges.elections()-elections), "elections")
	for _, w := range acked.writes {
		must(b, acked.expect(b.Context(), c.clients[healthy], modeFull, w))
	}
}

// caller repeats one kind of call.
type caller struct {
	name      string
	err       error // of the last call that failed
	failing   bool
	recovered time.Time // when the call after that one ended
}

func (k *caller) repeat(ctx context.Context, call func(context.Context) error) {
	for wait(ctx, callInterval) == nil {
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), callDeadline)
		err := call(bounded)
		if cancel(); err != nil || k.failing {
			k.recovered = time.Now()
		}
		if k.failing = err != nil; k.failing {
			k.err = err
		}
	}
}

// ledger has the writes that were acknowledged to any client, oldest first.
type ledger struct {
	b    *testing.B
	keys atomic.Int64

	mu     sync.Mutex
	writes []ledgerEntry
}

type ledgerEntry struct {
	key string
	at  time.Time
}

func (l *ledger) write(ctx context.Context, c *client, updates int) error {
	key := l.newKey()
	r := &v1.WriteRelationshipsRequest{}
	for i := range updates {
		r.Updates = append(r.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(key, strconv.Itoa(i))})
	}
	if _, err := c.WriteRelationships(ctx, r); err != nil {
		return err
	}
	l.add(key)
	return nil
}

func (l *ledger) newKey() string { return fmt.Sprint("flag:", l.keys.Add(1)) }

// add records that a write of the subject "0" to key was acknowledged.
func (l *ledger) add(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, ledgerEntry{key, time.Now()})
}

// check expects the newest write that is older than age, or else the first, which all nodes have.
func (l *ledger) check(ctx context.Context, c *client, m mode, age time.Duration) error {
	l.mu.Lock()
	older := sort.Search(len(l.writes), func(i int) bool { return time.Since(l.writes[i].at) < age })
	w := l.writes[max(older-1, 0)]
	l.mu.Unlock()
	return l.expect(ctx, c, m, w)
}

func (l *ledger) expect(ctx context.Context, c *client, m mode, w ledgerEntry) error {
	o := &operation{Act: actCheck, Key: w.key, New: "0", Mode: m}
	err := c.check(ctx, o)
	if err == nil && o.Answer != "true" {
		l.b.Errorf("a %s check misses %s, which was acknowledged %v ago", m, w.key, time.Since(w.at))
	}
	return err
}

// balancer sends new connections to ready nodes and leaves open ones alone, like a Kubernetes
// Service. It returns a client to its first node while that counts as ready, which is the worst case.
type balancer struct {
	mu       sync.Mutex
	backends []backend
	fronts   map[int]*faulty.Proxy // by first node
}

type backend struct {
	grpc, http *faulty.Proxy
	failures   int
}

// The readiness probe of the chart.
const (
	probePeriod    = time.Second
	probeTimeout   = 2 * time.Second
	probeThreshold = 2
)

func proxyTo(b *testing.B, target string) *faulty.Proxy {
	p, err := faulty.Listen(target)
	must(b, err)
	b.Cleanup(func() { _ = p.Close() })
	return p
}

func newBalancer(b *testing.B, c *cluster) *balancer {
	lb := &balancer{fronts: map[int]*faulty.Proxy{}}
	for _, n := range c.nodes {
		lb.backends = append(lb.backends, backend{grpc: proxyTo(b, n.grpc()), http: proxyTo(b, n.http())})
	}
	return lb
}

func (lb *balancer) connect(b *testing.B, node int, pings bool) *client {
	lb.fronts[node] = proxyTo(b, lb.backends[node].grpc.Addr())
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
	if pings {
		options = append(options, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 2 * time.Second, PermitWithoutStream: true}))
	}
	conn, err := grpc.NewClient(lb.fronts[node].Addr(), options...)
	must(b, err)
	b.Cleanup(func() { _ = conn.Close() })
	return newClient(conn)
}

func (lb *balancer) probe(ctx context.Context, node int) {
	client := &http.Client{Timeout: probeTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	for tick := time.Tick(probePeriod); ctx.Err() == nil; <-tick {
		resp, err := client.Get("http://" + lb.backends[node].http.Addr() + "/readyz")
		lb.record(node, err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK)
	}
}

func (lb *balancer) record(node int, ready bool) {
	lb.mu.Lock()
	defer lb.mu.Unlock()
	if lb.backends[node].failures++; ready {
		lb.backends[node].failures = 0
	}
	for first, front := range lb.fronts {
		target := "" // resets new connections
		for i := 0; i < len(lb.backends) && target == ""; i++ {
			if to := lb.backends[(first+i)%len(lb.backends)]; to.failures < probeThreshold {
				target = to.grpc.Addr()
			}
		}
		front.SetTarget(target)
	}
}

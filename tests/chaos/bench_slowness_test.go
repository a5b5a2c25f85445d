//go:build linux

package chaos

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	parallelImports = 8
	guardBacklog    = 10 * time.Second
	missedBytes     = 50_000_000
	replicaRate     = 4_000_000 / 8 // bytes per second
	diskPause       = 40 * time.Second
)

// BenchmarkSlowness fails if slow disks, slow links or heavy writes cause an outage. It runs the
// unpatched program with default timers. docs/internals/faults.md describes the method.
func BenchmarkSlowness(b *testing.B) {
	for _, row := range []struct {
		name    string
		measure func(*testing.B)
	}{
		{"fsync-200ms-all", slowFailover{latency: 200 * time.Millisecond, all: true, limit: 10 * time.Second}.measure},
		{"fsync-200ms-follower", slowFailover{latency: 200 * time.Millisecond, limit: 10 * time.Second}.measure},
		{"fsync-1s-all", slowFailover{latency: time.Second, all: true, limit: 20 * time.Second}.measure},
		{"fsync-1s-follower", slowFailover{latency: time.Second, limit: 20 * time.Second}.measure},
		{"imports", parallelImport{size: 125_000, run: (*cluster).importWithCommand}.measure},
		{"import-streams", parallelImport{size: 250_000, run: (*cluster).importAtomically}.measure},
		{"guards", measureGuards},
		{"revocations", measureRevocations},
		{"slow-replica", measureSlowReplica},
		{"paused-disks", measurePausedDisks},
	} {
		b.Run(row.name, func(b *testing.B) {
			for b.Loop() {
				row.measure(b)
			}
		})
	}
}

// slownessCluster starts the founders, with a schema whose caveats make writes large or costly.
func slownessCluster(b *testing.B, s setting) *cluster {
	s.plain = true
	c := newCluster(b, s)
	schema := strings.Replace(schemaOf("first", 0), "lamp: person", "lamp: person | person with note | person with costly", 1) + `
caveat note(text string) { text != "" }
caveat costly(xs list<int>) { xs.all(a, xs.all(b, a + b >= 0)) }`
	_, err := c.clients[0].WriteSchema(b.Context(), &v1.WriteSchemaRequest{Schema: schema})
	must(b, err)
	return c
}

// touchWithCaveat returns an update that stores a caveat with one parameter.
func touchWithCaveat(key, subject, caveat, parameter string, value *structpb.Value) *v1.RelationshipUpdate {
	r := relationship(key, subject)
	r.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: caveat, Context: &structpb.Struct{Fields: map[string]*structpb.Value{parameter: value}}}
	return &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: r}
}

// slowFailover kills the leader while syncs are slow.
type slowFailover struct {
	latency time.Duration // of each sync
	all     bool          // on all nodes; otherwise on one follower
	limit   time.Duration // until writes must resume
}

func (f slowFailover) measure(b *testing.B) {
	c := slownessCluster(b, setting{nodes: 3, slowDisks: true})
	must(b, c.versionedWithin(b.Context(), lastRelease.version, lastRelease.version+1))
	t := startTraffic(b, c)
	leader, err := c.leader(b.Context())
	must(b, err)
	follower := (leader + 1) % 3
	for i, n := range c.nodes {
		if f.all || i == follower {
			n.disk.latency.Store(int64(f.latency))
		}
	}
	must(b, wait(b.Context(), 5*time.Second))
	if c.nodes[follower].disk.delayed.Load() == 0 {
		b.Fatal("no sync was delayed")
	}
	if now, err := c.leader(b.Context()); err != nil || now != leader {
		b.Fatalf("the leader changed before it was killed: %v", err)
	}

	term := c.term(b)
	began := time.Now()
	must(b, c.nodes[leader].kill())
	took := t.firstWrite(3 * f.limit).Sub(began)
	t.report(took.Seconds(), "s/failover")
	if took > f.limit {
		b.Errorf("no write succeeded for %.1f s after node %d was killed at %s; the limit is %v", took.Seconds(), leader+1, began.Format(time.StampMilli), f.limit)
	}
	must(b, wait(b.Context(), 3*time.Second)) // for checks under the new leader
	t.finish()
	t.report(c.gauges.scrape(b.Context(), c.nodes[follower])["pemba_raft_term"]-term, "terms")
}

// firstWrite returns when any running node acknowledged a new write, or when the limit passed.
func (t *traffic) firstWrite(limit time.Duration) time.Time {
	ctx, cancel := context.WithTimeout(t.b.Context(), limit)
	defer cancel()
	for node := range t.c.pids() {
		t.running.Go(func() {
			defer cancel()
			for ctx.Err() == nil && t.acked.write(ctx, t.c.clients[node], 1) != nil {
				_ = wait(ctx, callInterval)
			}
		})
	}
	<-ctx.Done()
	return time.Now()
}

// finishHeavyWrites requires that heavy writes have only delayed other calls.
func (t *traffic) finishHeavyWrites(name string, heavy *calls) {
	t.finish()
	t.requireSuccess(name+"s", heavy)
	t.requireSuccess("probes", &t.probes)
	t.requireSuccess("checks", &t.checks)
	t.requireSuccess("writes", &t.writes)
	t.report(float64(len(t.consistent.failures)), "failed-consistent")
	if len(t.consistent.failures) > 0 {
		t.b.Logf("a fully consistent check failed %v", t.consistent.failures[0])
	}
	t.reportLatency(name, heavy)
	t.reportLatency("check", &t.checks)
	t.reportLatency("consistent", &t.consistent)
	t.reportLatency("write", &t.writes)
}

// forgetLatencies discards the latencies from before the load.
func (t *traffic) forgetLatencies() {
	for _, k := range []*calls{&t.checks, &t.consistent, &t.writes} {
		k.mu.Lock()
		k.latencies = nil
		k.mu.Unlock()
	}
}

// parallelImport runs imports on all nodes at once.
type parallelImport struct {
	size int // relationships of each
	run  func(c *cluster, ctx context.Context, id, size int) error
}

func (p parallelImport) measure(b *testing.B) {
	c := slownessCluster(b, setting{nodes: 3})
	must(b, c.versionedWithin(b.Context(), lastRelease.version, lastRelease.version+1))
	t := startTraffic(b, c)
	t.forgetLatencies()
	var imports calls
	var importing sync.WaitGroup
	for id := range parallelImports {
		importing.Go(func() {
			err := imports.do(b.Context(), 10*time.Minute, func(ctx context.Context) error { return p.run(c, ctx, id, p.size) })
			if err == nil {
				t.acked.add(fmt.Sprintf("flag:%d-0", id))
				t.acked.add(fmt.Sprintf("flag:%d-%d", id, p.size/100-1))
			}
		})
	}
	importing.Wait()
	t.finishHeavyWrites("import", &imports)
}

// importWithCommand runs `pemba relationship import` against one of the nodes.
func (c *cluster) importWithCommand(ctx context.Context, id, size int) error {
	n := c.nodes[id%3]
	var input bytes.Buffer
	for k := range size {
		fmt.Fprintf(&input, "flag:%d-%d#lamp@person:%d\n", id, k/100, k%100)
	}
	cmd := exec.CommandContext(ctx, n.program, "relationship", "import", "-", "--endpoint", n.grpc(), "--insecure")
	cmd.Stdin = &input
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("import %d: %w: %s", id, err, out)
	}
	return nil
}

// importAtomically sends one ImportBulkRelationships stream. It retries while the other
// imports have staged the maximum, as that error advises.
func (c *cluster) importAtomically(ctx context.Context, id, size int) error {
	for {
		err := c.streamImport(ctx, id, size)
		if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "imports in progress have staged") {
			return err
		}
		if err := wait(ctx, time.Duration(1+id)*time.Second); err != nil {
			return err
		}
	}
}

func (c *cluster) streamImport(ctx context.Context, id, size int) error {
	const batch = 1000
	stream, err := c.clients[id%3].ImportBulkRelationships(ctx)
	if err != nil {
		return err
	}
	for first := 0; first < size; first += batch {
		request := &v1.ImportBulkRelationshipsRequest{}
		for k := first; k < first+batch; k++ {
			request.Relationships = append(request.Relationships, relationship(fmt.Sprintf("flag:%d-%d", id, k/100), strconv.Itoa(k%100)))
		}
		if stream.Send(request) != nil {
			break // CloseAndRecv returns the cause
		}
	}
	_, err = stream.CloseAndRecv()
	return err
}

func measureGuards(b *testing.B) {
	c := slownessCluster(b, setting{nodes: 3})
	must(b, c.versionedWithin(b.Context(), lastRelease.version, lastRelease.version+1))
	t := startTraffic(b, c)
	writers := int(guardBacklog/t.calibrateGuard()) + 1
	t.report(float64(writers), "writers")
	t.forgetLatencies()
	var guards calls
	var writing sync.WaitGroup
	end := time.Now().Add(*faultTime)
	for i := range writers {
		writing.Go(func() {
			for time.Now().Before(end) {
				if guards.do(b.Context(), patientDeadline, func(ctx context.Context) error { return t.guardedWrite(ctx, i%3) }) != nil {
					return
				}
			}
		})
	}
	writing.Wait()
	t.finishHeavyWrites("guard", &guards)
}

const guardedKey = "flag:gate"

// calibrateGuard makes the guard costly at any speed of the machine, and returns how long a guarded
// write takes to apply.
func (t *traffic) calibrateGuard() time.Duration {
	const samples = 5
	ctx := t.b.Context()
	applying := func() float64 {
		seconds, ok := t.c.gauges.scrape(ctx, t.c.nodes[0])["pemba_apply_seconds_sum"]
		if !ok {
			t.b.Fatal("node 1 does not report pemba_apply_seconds_sum")
		}
		return seconds
	}
	var cost time.Duration
	for size := 60; cost < 50*time.Millisecond; size += size / 2 {
		list := &structpb.ListValue{}
		for i := range size {
			list.Values = append(list.Values, structpb.NewNumberValue(float64(i)))
		}
		update := touchWithCaveat(guardedKey, "0", "costly", "xs", structpb.NewListValue(list))
		_, err := t.c.clients[0].WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{update}})
		must(t.b, err)
		before := applying()
		for range samples {
			must(t.b, t.guardedWrite(ctx, 0))
		}
		cost = time.Duration((applying() - before) / samples * float64(time.Second))
	}
	return cost
}

func (t *traffic) guardedWrite(ctx context.Context, node int) error {
	gate := relationship(guardedKey, "0")
	key := t.acked.newKey()
	_, err := pembav1.NewTransactionServiceClient(t.c.clients[node].conn).WriteTransaction(ctx, &pembav1.WriteTransactionRequest{
		Guards:  []*pembav1.PermissionGuard{{Requirement: pembav1.PermissionGuard_REQUIREMENT_MUST_HOLD, Resource: gate.Resource, Permission: "lit", Subject: gate.Subject}},
		Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(key, "0")}},
	})
	if err == nil {
		t.acked.add(key)
	}
	return err
}

func measureSlowReplica(b *testing.B) {
	const transferTime = missedBytes / replicaRate * time.Second
	c := slownessCluster(b, setting{nodes: 2, founded: 1})
	replica := c.nodes[1]
	replica.args = append(replica.args, "--non-voter")
	must(b, replica.start())
	ctx, cancel := context.WithTimeout(b.Context(), readyTimeout)
	defer cancel()
	must(b, replica.ready(ctx))
	t := startTraffic(b, c)
	must(b, replica.stop(ctx))
	var last string
	for range missedBytes / 1_000_000 {
		last = t.writeMegabyte()
	}

	down := c.links.limit(0, 1, replicaRate)
	up := c.links.limit(1, 0, replicaRate)
	transferred := func() float64 { return float64(down.carried.Load()+up.carried.Load()) / missedBytes }
	began := time.Now()
	must(b, replica.start())
	caughtUp := func() bool {
		ctx, cancel := context.WithTimeout(b.Context(), readTimeout)
		defer cancel()
		return replica.serves(ctx) && t.acked.expect(ctx, c.clients[1], modeFull, ledgerEntry{key: last, at: began}) == nil
	}
	for !caughtUp() {
		if transferred() >= 2 || time.Since(began) > 4*transferTime {
			b.Fatalf("the replica has not caught up after %.0f s and %.2f times the bytes that it missed", time.Since(began).Seconds(), transferred())
		}
		must(b, wait(b.Context(), callInterval))
	}
	t.report(time.Since(began).Seconds(), "s/catch-up")
	t.report(transferred(), "transferred/missed")
	if transferred() >= 2 {
		b.Errorf("%.2f times the missed bytes were transferred; the limit is 2", transferred())
	}
	t.finish()
}

// writeMegabyte writes random text, which costs little CPU time, and returns its key.
func (t *traffic) writeMegabyte() string {
	key := t.acked.newKey()
	request := &v1.WriteRelationshipsRequest{}
	random := make([]byte, 37_500) // 50 kB in base64
	for i := range 20 {
		_, _ = rand.Read(random) // it never fails
		text := structpb.NewStringValue(base64.StdEncoding.EncodeToString(random))
		request.Updates = append(request.Updates, touchWithCaveat(key, strconv.Itoa(i), "note", "text", text))
	}
	_, err := t.c.clients[0].WriteRelationships(t.b.Context(), request)
	must(t.b, err)
	t.acked.add(key)
	return key
}

func measurePausedDisks(b *testing.B) {
	c := slownessCluster(b, setting{nodes: 3, slowDisks: true})
	must(b, c.versionedWithin(b.Context(), lastRelease.version, lastRelease.version+1))
	t := startTraffic(b, c)
	end := time.Now().Add(diskPause)
	for _, n := range c.nodes {
		n.disk.pausedUntil.Store(end.UnixNano())
	}
	must(b, wait(b.Context(), time.Until(end)))
	t.report(t.firstWrite(patientDeadline).Sub(end).Seconds(), "s/resume")
	must(b, wait(b.Context(), 5*time.Second)) // the end of the pause must not cause an outage either
	t.stop()
	t.requireSuccess("checks", &t.checks)
	t.report(float64(len(t.probes.failures)), "failed-probes")
	t.report(float64(len(t.consistent.failures)), "failed-consistent")
	t.finish()
	for _, n := range c.nodes {
		if n.disk.delayed.Load() == 0 {
			b.Errorf("no sync of node %d was paused", n.number)
		}
	}
}

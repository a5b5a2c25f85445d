//go:build linux

package chaos

import (
	"context"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"golang.org/x/sync/errgroup"
)

const (
	backlogEntries = 30_000
	backlogWriters = 200
	backlogSync    = 2 * time.Second // a complete pause would end the pipeline on a slow machine
	maxBacklogTime = 1.5             // relative to backlogCommit
	backlogCommit  = "2cbf1009"      // 0.4.0
)

// BenchmarkBacklog measures catching up 30,000 entries from an idle leader, alternating between this
// tree and backlogCommit, whose short commit timer drained a backlog quickly. It compares the medians.
func BenchmarkBacklog(b *testing.B) {
	reference, err := buildCommit(backlogCommit)
	must(b, err)
	var tree, release []float64
	for b.Loop() {
		release = append(release, measureBacklog(b, setting{program: reference}).Seconds())
		tree = append(tree, measureBacklog(b, setting{plain: true}).Seconds())
		b.Logf("seconds: %.2f; %s: %.2f", tree, backlogCommit, release)
	}
	slices.Sort(tree)
	slices.Sort(release)
	middle := len(tree) / 2
	ratio := tree[middle] / release[middle]
	b.ReportMetric(tree[middle], "s/catch-up")
	b.ReportMetric(ratio, "tree/release")
	if ratio > maxBacklogTime {
		b.Errorf("catching up took %.2f times as long as with %s; the limit is %v", ratio, backlogCommit, maxBacklogTime)
	}
}

// measureBacklog slows the disk of a read replica until it is far enough behind, and returns how
// long it then needs to serve the last write.
func measureBacklog(b *testing.B, s setting) time.Duration {
	s.slowDisks = true
	s.nodes = 2
	s.founded = 1
	c := newCluster(b, s)
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	_, err := c.clients[0].WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: schemaOf("first", 0)})
	must(b, err)
	replica := c.nodes[1]
	replica.args = append(replica.args, "--non-voter")
	must(b, replica.start())
	must(b, replica.ready(ctx))
	acked := &ledger{b: b}
	must(b, acked.write(ctx, c.clients[1], 1))

	lastIndex := func(n *node) (index int) {
		must(b, until(ctx, readyTimeout, func() bool {
			index = int(c.gauges.scrape(ctx, n)["pemba_raft_last_index"])
			return index > 0
		}))
		return index
	}
	replica.disk.latency.Store(int64(backlogSync))
	for lag := 0; lag < backlogEntries; lag = lastIndex(c.nodes[0]) - lastIndex(replica) {
		must(b, inParallel(backlogEntries-lag, func(int) error { return acked.write(ctx, c.clients[0], 1) }))
	}
	began := time.Now().Add(backlogSync) // when the pending sync has ended
	replica.disk.pausedUntil.Store(began.UnixNano())
	replica.disk.latency.Store(0)
	must(b, wait(ctx, time.Until(began)))
	for acked.check(ctx, c.clients[1], modeFull, 0) != nil {
		must(b, wait(ctx, 10*time.Millisecond))
	}
	took := time.Since(began)

	const stride = 50 // several writes of each raft request
	must(b, inParallel(len(acked.writes)/stride, func(i int) error { return acked.expect(ctx, c.clients[1], modeFull, acked.writes[i*stride]) }))
	must(b, c.crashed())
	for _, n := range c.nodes {
		must(b, n.kill()) // so that it does not slow the next round
	}
	return took
}

// inParallel makes n calls, and returns the first error.
func inParallel(n int, call func(i int) error) error {
	var calls errgroup.Group
	calls.SetLimit(backlogWriters)
	for i := range n {
		calls.Go(func() error { return call(i) })
	}
	return calls.Wait()
}

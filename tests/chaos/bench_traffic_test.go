//go:build linux

package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// patientDeadline is for calls that a fault may delay, but must not fail.
const patientDeadline = 2 * time.Minute

// traffic is the ordinary work of every node during BenchmarkSlowness. Its ledger fails the
// benchmark if a check is staler than its consistency allows.
type traffic struct {
	b     *testing.B
	c     *cluster
	acked *ledger

	probes, checks, consistent, writes calls

	elections int // before the traffic began
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

// calls has the outcomes of one kind of call.
type calls struct {
	mu        sync.Mutex
	latencies []time.Duration // of those that succeeded
	failures  []error
}

// startTraffic first writes enough entries that nodes no longer treat the cluster as new.
func startTraffic(b *testing.B, c *cluster) *traffic {
	t := &traffic{b: b, c: c, acked: &ledger{b: b}}
	for i := range 48 {
		must(b, t.acked.write(b.Context(), c.clients[i%len(c.clients)], 1))
	}
	t.elections = c.gauges.elections()
	ctx, cancel := context.WithCancel(b.Context())
	t.cancel = cancel
	b.Cleanup(t.stop)
	b.Cleanup(c.recordMetrics(b))
	repeat := func(k *calls, interval, deadline time.Duration, call func(context.Context) error) {
		t.running.Go(func() {
			for wait(ctx, interval) == nil {
				_ = k.do(b.Context(), deadline, call)
			}
		})
	}
	for i, client := range c.clients {
		repeat(&t.probes, probePeriod, probeTimeout, func(ctx context.Context) error {
			_, err := get(ctx, "http://"+c.nodes[i].http()+"/readyz", probeTimeout)
			return err
		})
		repeat(&t.checks, callInterval, readTimeout, func(ctx context.Context) error {
			return t.acked.check(ctx, client, modeLatency, defaultStaleness)
		})
		repeat(&t.consistent, callInterval, patientDeadline, func(ctx context.Context) error {
			return t.acked.check(ctx, client, modeFull, 0)
		})
		repeat(&t.writes, callInterval, patientDeadline, func(ctx context.Context) error {
			return t.acked.write(ctx, client, 1)
		})
	}
	must(b, wait(ctx, 2*time.Second))
	return t
}

// stop waits for the calls in progress.
func (t *traffic) stop() {
	t.cancel()
	t.running.Wait()
}

// finish stops the traffic, and expects every acknowledged write on every node that was not killed.
func (t *traffic) finish() {
	t.stop()
	t.report(float64(t.c.gauges.elections()-t.elections), "elections")
	must(t.b, t.c.crashed())
	ctx, cancel := context.WithTimeout(t.b.Context(), patientDeadline)
	defer cancel()
	must(t.b, t.c.ready(ctx))
	for node := range t.c.pids() {
		for _, w := range t.acked.writes {
			must(t.b, t.acked.expect(ctx, t.c.clients[node], modeFull, w))
		}
	}
}

// report also logs the figure if the benchmark fails, because its metrics are not printed then.
func (t *traffic) report(value float64, unit string) {
	t.b.ReportMetric(value, unit)
	t.b.Cleanup(func() {
		if t.b.Failed() {
			t.b.Logf("%.3g %s", value, unit)
		}
	})
}

// requireSuccess fails the benchmark if any of the calls failed. They must have ended.
func (t *traffic) requireSuccess(name string, k *calls) {
	t.report(float64(len(k.failures)), "failed-"+name)
	if n := len(k.failures); n > 0 {
		t.b.Errorf("%d of %d %s failed; first %v; last %v", n, n+len(k.latencies), name, k.failures[0], k.failures[n-1])
	}
}

// reportLatency reports the median and maximum of calls that have ended.
func (t *traffic) reportLatency(name string, k *calls) {
	if len(k.latencies) == 0 {
		t.b.Errorf("no %s succeeded", name)
		return
	}
	slices.Sort(k.latencies)
	t.report(k.latencies[len(k.latencies)/2].Seconds(), "s/"+name+"-p50")
	t.report(slices.Max(k.latencies).Seconds(), "s/"+name+"-max")
}

func (k *calls) do(ctx context.Context, deadline time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()
	began := time.Now()
	err := call(ctx)
	took := time.Since(began)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		k.failures = append(k.failures, fmt.Errorf("at %s, after %.1f s: %w", began.Format(time.StampMilli), took.Seconds(), err))
	} else {
		k.latencies = append(k.latencies, took)
	}
	return err
}

//go:build linux

package chaos

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
)

var loadTime = flag.Duration("load-time", time.Minute, "for which BenchmarkElections loads the cluster")

const largeImport = 250_000 // relationships in one stream

// BenchmarkElections fails if a healthy cluster holds an election while checks saturate the CPUs
// and large imports follow each other.
func BenchmarkElections(b *testing.B) {
	for b.Loop() {
		c := filledCluster(b, 3)
		term, cpu, began := c.term(b), c.processorTime(b), time.Now()
		ctx, stop := context.WithTimeout(b.Context(), *loadTime)
		var running sync.WaitGroup
		var checks, failed, unready atomic.Int64
		for i := range 16 * runtime.NumCPU() {
			running.Go(func() {
				for n := i; ctx.Err() == nil; n++ {
					o := &operation{Act: actCheck, Key: fmt.Sprint("flag:", n%1000), New: "0", Mode: []mode{modeLatency, modeFull}[i%2]}
					if checks.Add(1); c.clients[i%3].check(b.Context(), o) != nil {
						failed.Add(1)
					}
				}
			})
		}
		for _, n := range c.nodes {
			running.Go(func() {
				for wait(ctx, probePeriod) == nil {
					if !n.serves(b.Context()) {
						unready.Add(1)
					}
				}
			})
		}
		imports := 0
		for ; ctx.Err() == nil; imports++ {
			if err := c.clients[imports%3].importLarge(b.Context(), imports); err != nil {
				b.Errorf("import %d: %v", imports+1, err)
				break
			}
		}
		stop()
		running.Wait()
		elections, seconds := c.term(b)-term, time.Since(began).Seconds()
		if elections > 0 {
			b.Errorf("%v elections in %.0f s, with %d imports", elections, seconds, imports)
		}
		b.ReportMetric(elections, "elections")
		b.ReportMetric(float64(imports*largeImport), "imported")
		b.ReportMetric(float64(checks.Load())/seconds, "checks/s")
		b.ReportMetric(float64(failed.Load()), "failed-checks")
		b.ReportMetric(float64(unready.Load()), "failed-probes")
		b.ReportMetric((c.processorTime(b)-cpu).Seconds()/seconds, "node-cores")
		c.reportMemory(b)
	}
}

// term returns the highest raft term of any node.
func (c *cluster) term(b *testing.B) (highest float64) {
	for _, n := range c.nodes {
		must(b, until(b.Context(), readyTimeout, func() bool {
			term := c.gauges.scrape(b.Context(), n)["pemba_raft_term"]
			highest = max(highest, term)
			return term > 0
		}))
	}
	return highest
}

func (c *client) importLarge(ctx context.Context, id int) error {
	stream, err := c.ImportBulkRelationships(ctx)
	if err != nil {
		return err
	}
	const message = 1000
	for n := 0; n < largeImport && err == nil; n += message {
		r := &v1.ImportBulkRelationshipsRequest{}
		for k := n; k < n+message; k++ {
			r.Relationships = append(r.Relationships, relationship(fmt.Sprintf("flag:%d-%d", id, k/100), strconv.Itoa(k%100)))
		}
		err = stream.Send(r) // CloseAndRecv returns the cause
	}
	_, err = stream.CloseAndRecv()
	return err
}

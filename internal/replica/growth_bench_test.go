//go:build linux

package replica

import (
	"bytes"
	"flag"
	"fmt"
	"math/bits"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

var (
	growth     = flag.Int("grow", 1_000_000, "relationships that BenchmarkGrowth stores")
	growthPart = flag.Int("part", 10_000, "relationships in each of its imports")
)

// BenchmarkGrowth fills a store with many imports of relationships, with ids
// that are spread over the existing ones. At the same time, single relationships
// are written. It reports the speed of each tenth of the imports, the duration of
// single writes, and the state of the node after a restart.
func BenchmarkGrowth(b *testing.B) {
	size, all := *growthPart, *growth**scale
	for b.Loop() {
		config := Config{Dir: b.TempDir(), Store: store.Config{CacheBytes: 256 << 20}}
		r := open(b, config)
		propose(b, r, Proposal{Tx: schemaOf(testSchema)})
		writer := beginWriting(b, r)
		var rates []float64 // of each tenth
		for from := range 10 {
			began, worked, written := time.Now(), processorTime(b), 0
			for n := all * from / 10; written < all/10; written += size {
				i := r.Import()
				for at := range size {
					if err := i.Add(b.Context(), spread(n+written+at)); err != nil {
						b.Fatal(err)
					}
				}
				if _, err := i.Commit(b.Context(), Proposal{}); err != nil {
					b.Fatal(err)
				}
			}
			rates = append(rates, float64(written)/time.Since(began).Seconds())
			b.Logf("tenth %d: %.0f/s, %v of processor time each", from+1, rates[from], (processorTime(b)-worked)/time.Duration(written))
		}
		b.ReportMetric(rates[0], "first-tenth/s")
		b.ReportMetric(slices.Min(rates), "slowest-tenth/s")
		b.ReportMetric(rates[9], "last-tenth/s")
		took := writer()
		b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "write-p50-ms")
		b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "write-p99-ms")
		b.ReportMetric(float64(took[len(took)-1].Microseconds())/1000, "write-max-ms")
		if err := r.Close(); err != nil {
			b.Fatal(err)
		}
		began, worked := time.Now(), processorTime(b)
		r = open(b, config)
		sn, err := r.Snapshot(b.Context(), Consistency{Mode: FullyConsistent})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(began).Seconds(), "start-s")
		b.ReportMetric((processorTime(b) - worked).Seconds(), "start-cpu-s")
		sn.Close()
		reportProcess(b)
		if err := r.Close(); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(0, "ns/op")
}

func processorTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// spread returns the relationship with a number. There are ten for each document,
// and the ids have no order.
func spread(n int) engine.Relationship {
	return engine.Relationship{
		Resource: engine.Object{Type: "document", ID: fmt.Sprintf("%016x", bits.Reverse64(uint64(n/10)*0x9E3779B97F4A7C15))},
		Relation: "viewer",
		Subject:  engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprintf("user-%d", n*7919%1_000_003)}},
	}
}

// beginWriting starts a write of a single relationship every 10 ms, until end is called. end
// returns the sorted durations. No write waits for the one before: a caller who did would
// make many quick writes between two imports and one slow write during each, so that the
// median would say nothing about the wait.
func beginWriting(b *testing.B, r *Replica) (end func() []time.Duration) {
	var took []time.Duration
	var mu sync.Mutex
	write := func(n int) {
		began := time.Now()
		tx := store.Transaction{Updates: []store.Update{{Op: store.Touch, Relationship: relationship(b, fmt.Sprintf("document:single%d#viewer@user:anne", n))}}}
		if _, err := r.Propose(b.Context(), Proposal{Tx: tx}); err != nil {
			b.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		took = append(took, time.Since(began))
	}
	var wg sync.WaitGroup
	stop := make(chan struct{})
	wg.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for n := 0; ; n++ {
			wg.Go(func() { write(n) })
			select {
			case <-tick.C:
			case <-stop:
				return
			}
		}
	})
	return func() []time.Duration {
		close(stop)
		wg.Wait()
		slices.Sort(took)
		return took
	}
}

// reportProcess reports the resources that the process uses.
func reportProcess(b *testing.B) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		b.Fatal(err)
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		b.Fatal(err)
	}
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		b.Fatal(err)
	}
	for metric, field := range map[string]string{"resident-MB": "VmRSS:", "anonymous-MB": "RssAnon:"} {
		var kB float64
		_, rest, _ := bytes.Cut(status, []byte(field))
		if _, err := fmt.Sscan(string(rest[:min(len(rest), 20)]), &kB); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(kB/1024, metric)
	}
	b.ReportMetric(float64(bytes.Count(maps, []byte("\n"))), "maps")
	b.ReportMetric(float64(len(files)), "files")
}

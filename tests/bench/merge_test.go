package bench_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
)

// BenchmarkMerge compares the p99 of one caller's checks during merges of the graph index with
// that after them. No write runs in either period.
func BenchmarkMerge(b *testing.B) {
	n := startCaching(b, 4*companies**scale)
	n.WriteSchema(b, shapes.Schema)
	shape, random := shapes.New("drive", 10_000**scale), rand.New(rand.NewPCG(1, 0))
	target := servertest.SpiceDBTarget(b, "pemba", n.Permissions)
	if err := target.Write(shape.Relationships, false); err != nil {
		b.Fatal(err)
	}
	graph := func() store.GraphStats { return n.Replica.StoreStats().Graph }
	due := func(g store.GraphStats) bool { return g.DeltaBytes > g.BaseBytes/32 } // as in graphindex
	check := func() time.Duration {
		page, user := shape.Question(random)
		begun := time.Now()
		if err := target.Calls["check"](b.Context(), page, user); err != nil {
			b.Fatal(err)
		}
		return time.Since(begun)
	}
	var merging, idle []time.Duration
	for round := 0; len(merging) < 2000 && round < 50; round++ {
		var before store.GraphStats
		testenv.Eventually(b, "no merge is due", func() bool { before = graph(); return before.Ready && !due(before) })
		for g := before; !due(g) && g.Merges == before.Merges; g = graph() {
			var added []engine.Relationship
			for range 100 {
				r := shape.Churn(random)[0]
				r.Resource.ID = "unused" // so that checks cost the same in every round
				added = append(added, r)
			}
			if err := target.Write(added, false); err != nil {
				b.Fatal(err)
			}
		}
		for g := graph(); g.BaseBytes == before.BaseBytes; g = graph() {
			if took := check(); g.Problem != "" {
				b.Fatal(g.Problem)
			} else if g.Merges > before.Merges {
				merging = append(merging, took)
			}
		}
		for len(idle) < len(merging) && !due(graph()) {
			idle = append(idle, check())
		}
	}
	if len(idle) < 100 {
		b.Fatalf("only %d checks ran during merges; raise -scale", len(idle))
	}
	p99 := func(all []time.Duration) float64 {
		slices.Sort(all)
		return float64(all[len(all)*99/100].Microseconds())
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(p99(idle), "idle-p99-µs")
	b.ReportMetric(p99(merging), "merging-p99-µs")
	b.ReportMetric(p99(merging)/p99(idle), "merging/idle")
}

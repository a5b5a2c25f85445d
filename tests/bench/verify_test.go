package bench_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// BenchmarkCheckBesideVerify makes the same random checks on a node with 1,000,000
// relationships, alternately with and without a running verification. It reports
// the times of the checks and of the verifications.
func BenchmarkCheckBesideVerify(b *testing.B) {
	const each, window = 50, 5 * time.Second
	documents := 20_000 * *scale
	n := servertest.StartNode(b)
	n.WriteSchema(b, "definition user {}\ndefinition document {\n\trelation viewer: user\n\tpermission view = viewer\n}\n")
	var rels []engine.Relationship
	for i := range documents * each {
		rels = append(rels, servertest.Viewer(fmt.Sprintf("document_%06d", i/each), fmt.Sprintf("user_%06d", i)))
	}
	for batch := range slices.Chunk(rels, 200_000) {
		n.Load(b, batch)
	}
	random := rand.New(rand.NewPCG(1, 2))
	ask := func() (took []time.Duration) {
		for until := time.Now().Add(window); time.Now().Before(until); {
			r := rels[random.IntN(len(rels))]
			began := time.Now()
			_, err := n.Permissions.CheckPermission(b.Context(), &v1.CheckPermissionRequest{
				Resource: servertest.Object(b, r.Resource.String()), Permission: "view", Subject: servertest.Subject(b, r.Subject.String()),
			})
			if err != nil {
				b.Fatal(err)
			}
			took = append(took, time.Since(began))
		}
		return took
	}
	var quiet, beside []time.Duration
	var passes time.Duration
	for b.Loop() {
		quiet = append(quiet, ask()...)
		before := n.Replica.Verification().Passes
		if err := n.Replica.StartVerification(); err != nil {
			b.Fatal(err)
		}
		beside = append(beside, ask()...)
		for n.Replica.Verification().Passes == before {
			time.Sleep(10 * time.Millisecond)
		}
		passes += n.Replica.Verification().Took
	}
	for name, took := range map[string][]time.Duration{"quiet": quiet, "verifying": beside} {
		slices.Sort(took)
		b.ReportMetric(float64(took[len(took)/2].Microseconds()), name+"-p50-µs")
		b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), name+"-p99-µs")
	}
	b.ReportMetric(passes.Seconds()/float64(b.N), "s/pass")
}

package servertest

import (
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// withDrawnThresholds lets the small data of a short test reach the shortcuts for large data. The
// seed and the test's name decide the thresholds, so a failure can be repeated. Benchmarks and
// tests at full size keep those of production.
func withDrawnThresholds(t testing.TB, c store.Config) store.Config {
	t.Helper()
	if _, benchmark := t.(*testing.B); benchmark || !testing.Short() {
		return c
	}
	name := crc32.ChecksumIEEE([]byte(t.Name()))
	drawn := thresholds.Draw(rand.New(rand.NewPCG(testenv.Seed(t), uint64(name))))

	// These decide when background work runs and when requests yield, so their effect would
	// differ between runs. The system test draws them.
	defaults := thresholds.Default()
	drawn.MemTableBytes = defaults.MemTableBytes
	drawn.MergeBytes = defaults.MergeBytes
	drawn.TrailingEntries = defaults.TrailingEntries
	drawn.SnapshotInterval = defaults.SnapshotInterval
	drawn.Evaluator.PauseEvery = defaults.Evaluator.PauseEvery
	// An explanation shows which sets the walk visited.
	drawn.Evaluator.Walk = defaults.Evaluator.Walk

	c.Thresholds = drawn
	return c
}

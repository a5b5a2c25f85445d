package replica

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
)

// Distribution is a histogram.
type Distribution struct {
	Bounds []float64 // upper bounds of the buckets, inclusive
	Counts []uint64  // number of values up to each bound, as in Prometheus
	Count  uint64
	Sum    float64
}

// Measures are the measurements that a member makes of its writes.
type Measures struct {
	LogSeconds   Distribution // time to make entries durable in the log of this member
	LogEntries   Distribution // number of entries that were made durable at once
	ApplySeconds Distribution // time to apply a batch of entries
	ApplyEntries Distribution // number of entries in a batch
}

// meter collects values for a histogram. It is safe for concurrent use.
type meter struct {
	bounds []float64
	counts []atomic.Uint64 // of each bucket, and one for values above all bounds
	sum    atomic.Uint64   // the bits of a float64
}

// newMeter returns a meter whose bounds grow by a factor.
func newMeter(first, factor float64, bounds int) *meter {
	m := &meter{counts: make([]atomic.Uint64, bounds+1)}
	for at := first; len(m.bounds) < bounds; at *= factor {
		m.bounds = append(m.bounds, at)
	}
	return m
}

func (m *meter) note(value float64) {
	class := 0
	for class < len(m.bounds) && value > m.bounds[class] {
		class++
	}
	m.counts[class].Add(1)
	for {
		old := m.sum.Load()
		if m.sum.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+value)) {
			return
		}
	}
}

func (m *meter) distribution() Distribution {
	d := Distribution{Bounds: m.bounds, Counts: make([]uint64, len(m.bounds))}
	for class := range m.counts {
		d.Count += m.counts[class].Load()
		if class < len(d.Counts) {
			d.Counts[class] = d.Count
		}
	}
	d.Sum = math.Float64frombits(m.sum.Load())
	return d
}

// meters are the meters of a member.
type meters struct {
	logSeconds, logEntries, applySeconds, applyEntries *meter

	logRecent atomic.Int64         // average time in nanoseconds to make entries durable; recent ones count most
	applying  atomic.Int64         // when the machine started its current batch, by ran; 0 if it has none
	ran       func() time.Duration // how long the process has been running

	checkP50, checkP99 atomic.Int64 // in microseconds; see ReportChecks
}

func newMeters() *meters {
	const (
		shortest, longer, times = 50e-6, 2.5, 15 // seconds, to a minute
		more, sizes             = 2, 13          // entries, to 4,096
	)
	return &meters{
		logSeconds: newMeter(shortest, longer, times), logEntries: newMeter(1, more, sizes),
		applySeconds: newMeter(shortest, longer, times), applyEntries: newMeter(1, more, sizes),
	}
}

func (m *meters) measures() Measures {
	return Measures{
		LogSeconds: m.logSeconds.distribution(), LogEntries: m.logEntries.distribution(),
		ApplySeconds: m.applySeconds.distribution(), ApplyEntries: m.applyEntries.distribution(),
	}
}

// Applying returns how long the machine has been working on its current batch of
// entries, 0 if it has none. Pauses of the process do not count.
func (r *Replica) Applying() time.Duration {
	since := r.meters.applying.Load()
	if since == 0 {
		return 0
	}
	return r.meters.ran() - time.Duration(since)
}

// ReportChecks sets the response times of recent checks that this member tells the
// others; 0 means that there were none.
func (r *Replica) ReportChecks(p50, p99 time.Duration) {
	r.meters.checkP50.Store(p50.Microseconds())
	r.meters.checkP99.Store(p99.Microseconds())
}

// logTook records how long it took to make entries durable. Raft writes one batch
// at a time.
func (m *meters) logTook(d time.Duration) {
	m.logSeconds.note(d.Seconds())
	m.syncTook(d)
}

// syncTook records the latency of the disk: of an append, or of a vote, which is all that a member
// without a leader writes.
func (m *meters) syncTook(d time.Duration) {
	recent := m.logRecent.Load()
	if recent == 0 {
		recent = int64(d)
	}
	m.logRecent.Store(recent + (int64(d)-recent)/8)
}

// measuredLog measures the appends to the log.
type measuredLog struct {
	raft.LogStore
	meters *meters
}

// StoreLog implements raft.LogStore.
func (l *measuredLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *measuredLog) StoreLogs(entries []*raft.Log) error {
	start := time.Now()
	err := l.LogStore.StoreLogs(entries)
	l.meters.logTook(time.Since(start))
	l.meters.logEntries.note(float64(len(entries)))
	return err
}

// measuredMachine measures the batches of the machine, which does not use a clock
// itself.
type measuredMachine struct {
	*machine
	meters    *meters
	gate      *writegate.Gate
	committed func() // called before each batch
}

// publishEvery is how long a batch may keep its revisions from those who wait for them.
const publishEvery = 100 * time.Millisecond

// ApplyBatch implements raft.BatchingFSM. A batch can be minutes of work, so it is applied in pieces.
func (m *measuredMachine) ApplyBatch(logs []*raft.Log) []any {
	m.committed()
	if slices.ContainsFunc(logs, isLarge) {
		cpushare.KeepSpare()
	}
	m.gate.Applying(true)
	defer m.gate.Applying(false)
	start := time.Now()
	results := m.applyPiece(logs)
	for len(results) < len(logs) {
		results = append(results, m.applyPiece(logs[len(results):])...)
	}
	m.meters.applying.Store(0)
	m.meters.applySeconds.note(time.Since(start).Seconds())
	m.meters.applyEntries.note(float64(len(logs)))
	return results
}

func isLarge(l *raft.Log) bool { return len(l.Data) > maxSmallBytes }

// applyPiece also measures each entry. The time to write them all counts for the slowest, which has
// most likely caused it.
func (m *measuredMachine) applyPiece(logs []*raft.Log) []any {
	// A follower often learns of several commits at once. A small write must not wait for a later large one.
	if n := slices.IndexFunc(logs, isLarge); n > 0 {
		logs = logs[:n]
	}
	m.meters.applying.Store(int64(max(m.meters.ran(), 1)))
	start := time.Now()
	var before time.Duration
	var slowest *applied
	results := m.applyWhile(logs, func(result any) bool {
		elapsed := time.Since(start)
		if a, ok := result.(*applied); ok {
			a.took = elapsed - before
			if slowest == nil || a.took > slowest.took {
				slowest = a
			}
		}
		before = elapsed
		return elapsed < publishEvery
	})
	m.moved()
	if slowest != nil {
		slowest.took += time.Since(start) - before
	}
	return results
}

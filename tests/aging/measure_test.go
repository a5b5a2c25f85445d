package aging

import (
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pemba-authz/pemba/internal/replica"
)

// quantity is something that must stop growing.
type quantity string

const (
	heapBytes      quantity = "live heap in bytes"
	heapObjects    quantity = "live heap in objects" // shows small leaks that buffers would hide
	goroutines     quantity = "goroutines"
	snapshotBytes  quantity = "raft snapshot in bytes"
	largestTable   quantity = "largest table in bytes"
	compactedTable quantity = "largest table after a compaction, in bytes"
	diskBytes      quantity = "disk in bytes, without permanent logs"
	otherFiles     quantity = "files other than tables"
	liveKeys       quantity = "relationships, tuples and documents, without permanent logs"
	writeWork      quantity = "allocations of one write"
	restartWork    quantity = "allocations of a restart"
)

// tolerance is by how much a quantity may exceed its earlier value. One that is proportional to
// the age of the cluster rises by over 60% between the two halves of the samples.
type tolerance struct {
	quantity          quantity
	percent, absolute int64
}

func (l tolerance) above(value int64) int64 { return value + value*l.percent/100 + l.absolute }

// series has the samples of each quantity, oldest first.
type series map[quantity][]int64

func (s series) add(q quantity, value int64) { s[q] = append(s[q], value) }

// median ignores the samples that fall just before or after a periodic cleanup.
func median(values []int64) int64 { return slices.Sorted(slices.Values(values))[(len(values)-1)/2] }

func (s series) requireNoGrowth(t *testing.T) {
	for _, limit := range []tolerance{
		{quantity: heapBytes, absolute: 512 << 10},
		{quantity: heapObjects, absolute: 2000},
		{quantity: goroutines, absolute: 5},
		{quantity: snapshotBytes, absolute: 4 << 10}, // it may precede the expiry of a round's idempotency keys
		{quantity: largestTable, absolute: 2 << 20},  // Badger's own compactions write tables of that size
		{quantity: compactedTable, absolute: 512 << 10},
		{quantity: diskBytes, percent: 33, absolute: 1 << 20}, // less garbage is not worth a compaction
		{quantity: otherFiles, absolute: 2},
		{quantity: liveKeys},
		{quantity: writeWork, percent: 40},
		{quantity: restartWork, percent: 25, absolute: 12_000}, // raft's timers are random
	} {
		values := s[limit.quantity]
		t.Logf("%s: %d", limit.quantity, values)
		early := median(values[:len(values)/2])
		late := median(values[len(values)/2:])
		if limit.quantity == restartWork { // a single restart can cost twice as much by chance
			late = slices.Min(values[len(values)/2:])
		}
		if limit.quantity == heapBytes { // it rises and falls for months at a time, but a leak raises its minimum
			early = slices.Min(values[:len(values)/2])
			late = slices.Min(values[len(values)/2:])
		}
		if late > limit.above(early) {
			t.Errorf("%s: grew from %d to %d; at most %d are allowed", limit.quantity, early, late, limit.above(early))
		}
	}
}

func requireIndependentOfRetention(t *testing.T, short, long series) {
	for _, limit := range []tolerance{
		{quantity: heapBytes, absolute: 1 << 20},
		{quantity: largestTable, absolute: 3 << 20},
		{quantity: compactedTable, absolute: 512 << 10},
	} {
		reference := median(short[limit.quantity])
		got := median(long[limit.quantity])
		if got > limit.above(reference) {
			t.Errorf("%s: %d with the short retention, but %d with the long one; at most %d are allowed", limit.quantity, reference, got, limit.above(reference))
		}
	}
}

func memoryStats() (stats runtime.MemStats) {
	synctest.Wait()
	runtime.ReadMemStats(&stats)
	return stats
}

// allocations measures work independently of the machine's load. It includes the reads inside
// Badger, which allocates for each lookup, each iterator and each block of a table that it visits.
func allocations(work func()) int64 {
	before := memoryStats().Mallocs
	work()
	return int64(memoryStats().Mallocs - before)
}

func (c *cluster) measureRestart(s series, m *member) {
	c.crash(m)
	c.awaitMembers() // an election is not part of the restart
	s.add(restartWork, allocations(func() {
		c.start(m)
		c.awaitMembers()
	}))
}

// measureSizes measures the memory of all members, and the directory of the first.
func (c *cluster) measureSizes(s series) {
	synctest.Wait()
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its contents for one collection
	live := memoryStats()
	s.add(heapBytes, int64(live.HeapAlloc))
	s.add(heapObjects, int64(live.HeapObjects))
	s.add(goroutines, int64(runtime.NumGoroutine()))

	m := c.members[0]
	var disk, snapshot, others int64
	for path, size := range c.files(m.dir) {
		if filepath.Ext(path) != ".sst" {
			others++
		}
		if filepath.Ext(path) != ".vlog" { // sparse, and always empty
			disk += size
		}
		if filepath.Base(path) == "state.bin" {
			snapshot += size
		}
	}
	if snapshot == 0 {
		c.t.Fatalf("%s has no raft snapshot", m.dir)
	}
	keys, logBytes := c.countStored(m)
	s.add(snapshotBytes, snapshot)
	s.add(diskBytes, disk-logBytes)
	s.add(otherFiles, others)
	s.add(liveKeys, keys)
	s.add(largestTable, c.largestTable(m))
}

// measureCompacted measures a member whose data is all in tables, which are then as small as they can be.
func (c *clients) measureCompacted(s series, m *member) {
	c.compact(m)
	s.add(compactedTable, c.largestTable(m))
	conn := c.leader().pipe.Conn
	var work []int64
	for range 5 {
		work = append(work, allocations(func() { c.guardedWrite(conn) }))
	}
	s.add(writeWork, slices.Min(work)) // the others may include a background task
}

func (c *cluster) largestTable(m *member) (largest int64) {
	for path, size := range c.files(m.dir) {
		if filepath.Ext(path) == ".sst" {
			largest = max(largest, size)
		}
	}
	return largest
}

// permanentLog matches the documents that the retention does not apply to.
var permanentLog = regexp.MustCompile(`^portal/audit/|^fga/data/\w+/changes/`)

func (c *cluster) countStored(m *member) (keys, logBytes int64) {
	snap, err := m.replica.Snapshot(c.t.Context(), replica.Consistency{Mode: replica.FullyConsistent})
	c.check(err)
	defer snap.Close()
	for doc, err := range snap.Documents(c.t.Context(), "", "") {
		c.check(err)
		if permanentLog.MatchString(doc.Key) {
			logBytes += int64(len(doc.Key) + len(doc.Value))
		} else {
			keys++
		}
	}
	schemas, err := snap.SchemaRevisions()
	c.check(err)
	for _, revision := range schemas {
		text, _, err := snap.SchemaText(revision)
		c.check(err)
		logBytes += int64(len(text))
	}
	stats := m.replica.StoreStats()
	return keys + stats.Relationships + stats.Tuples, logBytes
}

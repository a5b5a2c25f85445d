package store

import (
	"cmp"
	"slices"
	"sort"
	"sync"
)

const maxWriteRuns = 1024 // of 16 bytes

// writeRuns remembers runs of consecutive revisions with RecordReader.OnlyWrites, such as imports.
// It learns them as they are applied or read. A forgotten run only costs reading it again.
type writeRuns struct {
	mu   sync.Mutex
	runs []writeRun // ascending and disjoint
}

// writeRun is the revisions in (after, last].
type writeRun struct{ after, last Revision }

// find returns the index of the first run that does not end before a revision.
func (w *writeRuns) find(rev Revision) int {
	return sort.Search(len(w.runs), func(i int) bool { return w.runs[i].last >= rev })
}

// add records a revision that has only writes.
func (w *writeRuns) add(previous, rev Revision) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := w.find(previous)
	if i < len(w.runs) && w.runs[i].after <= previous {
		w.runs[i].last = max(w.runs[i].last, rev)
	} else {
		w.runs = slices.Insert(w.runs, i, writeRun{previous, rev})
	}
	if i+1 < len(w.runs) && w.runs[i+1].after == w.runs[i].last {
		w.runs[i].last = w.runs[i+1].last
		w.runs = slices.Delete(w.runs, i+1, i+2)
	}
	if len(w.runs) > maxWriteRuns {
		w.keepLongest()
	}
}

func (w *writeRuns) keepLongest() {
	slices.SortFunc(w.runs, func(a, b writeRun) int { return cmp.Compare(b.last-b.after, a.last-a.after) })
	w.runs = w.runs[:maxWriteRuns/2]
	slices.SortFunc(w.runs, func(a, b writeRun) int { return cmp.Compare(a.last, b.last) })
}

// forget removes the runs that have left the retention.
func (w *writeRuns) forget(floor Revision) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs = w.runs[w.find(floor):]
}

func (w *writeRuns) until(after Revision) Revision {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := w.find(after); i < len(w.runs) && w.runs[i].after <= after {
		return w.runs[i].last
	}
	return after
}

// OnlyWritesUntil returns a revision last such that every revision in (after, last] has
// RecordReader.OnlyWrites. It reads no records, so it returns after if it knows of no such range.
func (sn *Snapshot) OnlyWritesUntil(after Revision) Revision {
	return max(after, min(sn.db.writeRuns.until(after), sn.rev))
}

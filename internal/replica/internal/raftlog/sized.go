package raftlog

import (
	"errors"
	"slices"
	"sort"
	"sync"

	"github.com/hashicorp/raft"
)

// entryOverhead is roughly what the log stores for an entry besides its data, in bytes.
const entryOverhead = 96

// The newest entries stay in memory, for members that follow closely.
const (
	cachedEntries = 512
	cachedBytes   = 8 << 20
)

// Sizes are the sizes of entries, in the order of their indexes. These have a gap where a
// snapshot was installed.
type Sizes []logSpan

// logSpan locates an entry in the bytes of all entries.
type logSpan struct {
	index    uint64
	from, to int64
}

func (s *Sizes) add(index uint64, size int) {
	var from int64
	if n := len(*s); n > 0 {
		from = (*s)[n-1].to
	}
	*s = append(*s, logSpan{index, from, from + int64(size)})
}

// upTo returns the number of entries up to and including an index.
func (s Sizes) upTo(index uint64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].index > index })
}

func (s Sizes) bytes() int64 {
	if len(s) == 0 {
		return 0
	}
	return s[len(s)-1].to - s[0].from
}

// excess returns how many of the oldest entries must go for the rest to fit into limit bytes.
func (s Sizes) excess(limit int64) int {
	return sort.Search(len(s), func(i int) bool { return s[i:].bytes() <= limit })
}

// Sized knows the sizes of its entries, and caches the newest. Raft's own cache has no bound
// in bytes.
type Sized struct {
	raft.LogStore
	Grown chan struct{} // signalled after each Step bytes
	Step  int64

	mu     sync.RWMutex
	sizes  Sizes
	cached []*raft.Log // the last entries of sizes
}

// NewSized wraps a log. known may lack its newest entries, which were in the journal.
func NewSized(log raft.LogStore, known Sizes, step int64) (*Sized, error) {
	next, err := log.FirstIndex()
	last, lastErr := log.LastIndex()
	if err := errors.Join(err, lastErr); err != nil {
		return nil, err
	}
	if len(known) > 0 {
		next = known[len(known)-1].index + 1
	}
	for ; next > 0 && next <= last; next++ {
		var e raft.Log
		if err := log.GetLog(next, &e); err != nil {
			return nil, err
		}
		known.add(next, len(e.Data)+entryOverhead)
	}
	return &Sized{LogStore: log, sizes: known, Step: max(step, 1), Grown: make(chan struct{}, 1)}, nil
}

// GetLog implements raft.LogStore.
func (l *Sized) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	at := sort.Search(len(l.cached), func(i int) bool { return l.cached[i].Index >= index })
	found := at < len(l.cached) && l.cached[at].Index == index
	if found {
		*entry = *l.cached[at]
	}
	l.mu.RUnlock()
	if found {
		return nil
	}
	return l.LogStore.GetLog(index, entry)
}

// StoreLog implements raft.LogStore.
func (l *Sized) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l *Sized) StoreLogs(entries []*raft.Log) error {
	if err := l.LogStore.StoreLogs(entries); err != nil || len(entries) == 0 {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropFrom(entries[0].Index)
	before := l.sizes.bytes()
	for _, e := range entries {
		l.sizes.add(e.Index, len(e.Data)+entryOverhead)
		// On the leader, e points into raft's future, and would keep the command's result alive.
		l.cached = append(l.cached, new(*e))
	}
	l.trimCache()
	if l.sizes.bytes()/l.Step > before/l.Step {
		select {
		case l.Grown <- struct{}{}:
		default:
		}
	}
	return nil
}

// DeleteRange implements raft.LogStore. The range is at the beginning or the end of the log.
func (l *Sized) DeleteRange(first, last uint64) error {
	err := l.LogStore.DeleteRange(first, last)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case err != nil:
		l.cached = nil // some may be gone
	case len(l.sizes) > 0 && first > l.sizes[0].index && l.sizes.upTo(last) == len(l.sizes):
		l.dropFrom(first)
	default:
		l.sizes = slices.Clone(l.sizes[l.sizes.upTo(last):])
		l.trimCache()
	}
	return err
}

// dropFrom forgets the entries from an index on. The caller holds mu.
func (l *Sized) dropFrom(index uint64) {
	if n := l.sizes.upTo(index - 1); n < len(l.sizes) {
		l.sizes = l.sizes[:n]
		l.cached = nil
	}
}

// trimCache enforces the bounds of the cache. The caller holds mu.
func (l *Sized) trimCache() {
	if n := len(l.cached) - min(cachedEntries, len(l.sizes)-l.sizes.excess(cachedBytes)); n > 0 {
		clear(l.cached[:n])
		l.cached = l.cached[n:]
	}
}

// Bytes returns the size of the entries in (after, to].
func (l *Sized) Bytes(after, to uint64) int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.sizes[l.sizes.upTo(after):l.sizes.upTo(max(after, to))].bytes()
}

// FirstWithin returns the index from which the entries fit into limit bytes. The last entry
// always does.
func (l *Sized) FirstWithin(limit int64) uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.sizes) == 0 {
		return 0
	}
	return l.sizes[min(l.sizes.excess(limit), len(l.sizes)-1)].index
}

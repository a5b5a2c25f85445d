package spool

import (
	"bytes"
	"container/heap"
	"sync"
)

// writeBuffer is the most that a Sorter buffers for its file once it has filled a batch.
const writeBuffer = 1 << 20

// Sorter is a stable external merge sort. It sorts batches of Config.Memory bytes, appends them
// as runs to one Spool, and merges these with a buffer of 32 KiB for each. The caller must set
// Key and call Close. It is not safe for concurrent use.
type Sorter struct {
	Config

	// Key returns the part of a record by which it is sorted, in byte order.
	Key func(record []byte) []byte

	// Background sorts and writes each batch in a goroutine while the next one is collected, which
	// takes twice the memory. That goroutine calls Key and CheckSpace, and a later call returns its error.
	Background bool

	collecting batch

	// The goroutine owns the fields below until writing.Wait returns.
	writing sync.WaitGroup
	spare   batch
	runs    Spool
	ends    []int64 // of the runs
}

// batch is a list of records in memory.
type batch struct {
	data []byte
	ends []int // of the records
}

func (b *batch) record(i int) []byte {
	start := 0
	if i > 0 {
		start = b.ends[i-1]
	}
	return b.data[start:b.ends[i]:b.ends[i]]
}

// Add adds a copy of a record.
func (s *Sorter) Add(record []byte) error {
	b := &s.collecting
	b.data = append(b.data, record...)
	b.ends = append(b.ends, len(b.data))
	if len(b.data)+len(b.ends) < s.memory() { // each record also has a length
		return nil
	}
	s.writing.Wait()
	s.runs.Config = s.Config
	s.runs.Memory = min(s.memory(), writeBuffer)
	if !s.Background || s.runs.err != nil {
		s.writeRun(&s.collecting)
		return s.runs.err
	}
	s.collecting, s.spare = s.spare, s.collecting
	s.writing.Go(func() { s.writeRun(&s.spare) })
	return nil
}

// writeRun sorts a batch into a new run, and empties it. A failure remains in s.runs.err.
func (s *Sorter) writeRun(b *batch) {
	keys := make([][]byte, len(b.ends))
	for i := range keys {
		keys[i] = s.Key(b.record(i))
	}
	for _, i := range Ascending(keys) {
		if s.runs.Add(b.record(i)) != nil {
			break
		}
	}
	s.ends = append(s.ends, s.runs.Size())
	b.data = b.data[:0]
	b.ends = b.ends[:0]
}

// finish turns the remaining records into a run, and releases the memory of the batches.
func (s *Sorter) finish() error {
	s.writing.Wait()
	if len(s.ends) == 0 {
		s.runs.Config = s.Config // so that less than one batch needs no file
	}
	if len(s.collecting.ends) > 0 {
		s.writeRun(&s.collecting)
	}
	s.collecting = batch{}
	s.spare = batch{}
	return s.runs.err
}

// Each is Spool.Each in the order of the keys. Records with equal keys keep the order of Add.
// It may be called more than once.
func (s *Sorter) Each(visit func(record []byte) error) error {
	if err := s.finish(); err != nil {
		return err
	}
	open, err := s.openRuns()
	if err != nil {
		return err
	}
	for len(open) > 0 {
		first := open[0]
		if err := visit(first.record); err != nil {
			return err
		}
		if !first.more() {
			heap.Pop(&open)
			continue
		}
		if err := s.advance(first); err != nil {
			return err
		}
		heap.Fix(&open, 0)
	}
	return nil
}

// openRuns reads the first record of each run. No run is empty.
func (s *Sorter) openRuns() (runHeap, error) {
	open := make(runHeap, len(s.ends))
	var start int64
	for i, end := range s.ends {
		open[i] = &run{reader: s.runs.section(start, end, readBuffer), number: i}
		if err := s.advance(open[i]); err != nil {
			return nil, err
		}
		start = end
	}
	heap.Init(&open)
	return open, nil
}

func (s *Sorter) advance(r *run) error {
	if err := r.next(); err != nil {
		return err
	}
	r.key = s.Key(r.record)
	return nil
}

// Close discards the records.
func (s *Sorter) Close() error {
	s.writing.Wait()
	s.collecting = batch{}
	s.spare = batch{}
	s.ends = nil
	return s.runs.Close()
}

// run is a run that is being merged.
type run struct {
	*reader
	key    []byte // of the current record
	number int    // earlier runs win ties, which makes the sort stable
}

// runHeap has the run with the smallest key first.
type runHeap []*run

func (h runHeap) Len() int      { return len(h) }
func (h runHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(r any)   { *h = append(*h, r.(*run)) }

func (h runHeap) Less(i, j int) bool {
	if c := bytes.Compare(h[i].key, h[j].key); c != 0 {
		return c < 0
	}
	return h[i].number < h[j].number
}

func (h *runHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

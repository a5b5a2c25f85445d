package store

import (
	"bufio"
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// sorter sorts more entries than fit into memory. It sorts runs of them, each while the next
// is collected, writes these to one file, and merges them at the end.
type sorter struct {
	dir      string
	runBytes int

	run     []byte // being collected: the lengths of key and value, and both, for each entry
	writing background

	// Changed by writing.
	file *os.File // nil until the first run
	ends []int64  // of the runs in the file
}

const (
	runBytes  = 8 << 20 // larger runs no longer fit the processor's cache, and sort slower
	runBuffer = 32 << 10
	runHeader = 2 + 2 // keys and values are shorter than 64 KiB
)

func newSorter(dir string) *sorter { return &sorter{dir: dir, runBytes: runBytes} }

// add adds an entry, which it copies.
func (s *sorter) add(key, value []byte) error {
	s.run = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(s.run, uint16(len(key))), uint16(len(value)))
	if s.run = append(append(s.run, key...), value...); len(s.run) < s.runBytes {
		return nil
	}
	return s.endRun()
}

// endRun starts to write the collected entries, once the run before them is written.
func (s *sorter) endRun() error {
	run := s.run
	s.run = make([]byte, 0, cap(run))
	return s.writing.start(func() error { return s.write(run) })
}

// sizes returns the lengths that the header of an entry has.
func sizes(header []byte) (key, value int) {
	return int(binary.BigEndian.Uint16(header)), int(binary.BigEndian.Uint16(header[2:]))
}

func (s *sorter) write(run []byte) (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp(s.dir, "sorted-*"); err != nil {
			return err
		}
		s.ends = []int64{0}
	}
	var keys [][]byte
	var starts []int
	for at := 0; at < len(run); {
		key, value := sizes(run[at:])
		keys, starts = append(keys, run[at+runHeader:][:key]), append(starts, at)
		at += runHeader + key + value
	}
	starts = append(starts, len(run))
	out := bufio.NewWriterSize(s.file, dumpBuffer)
	for _, i := range ascending(keys) {
		_, _ = out.Write(run[starts[i]:starts[i+1]]) // Flush returns the error again
	}
	s.ends = append(s.ends, s.ends[len(s.ends)-1]+int64(len(run)))
	return out.Flush()
}

// each visits all entries in the order of their keys. They are valid until visit returns.
func (s *sorter) each(visit func(entry) error) error {
	if err := cmp.Or(s.endRun(), s.writing.wait()); err != nil {
		return err
	}
	var open runs
	for i, end := range s.ends[1:] {
		r := &run{in: bufio.NewReaderSize(io.NewSectionReader(s.file, s.ends[i], end-s.ends[i]), runBuffer)}
		if more, err := r.next(); err != nil {
			return err
		} else if more {
			open = append(open, r)
		}
	}
	heap.Init(&open)
	for len(open) > 0 {
		if err := visit(open[0].entry); err != nil {
			return err
		}
		switch more, err := open[0].next(); {
		case err != nil:
			return err
		case more:
			heap.Fix(&open, 0)
		default:
			heap.Pop(&open)
		}
	}
	return nil
}

func (s *sorter) close() error {
	if _ = s.writing.wait(); s.file == nil { // add or each has returned that error
		return nil
	}
	file := s.file
	s.file = nil
	return errors.Join(file.Close(), os.Remove(file.Name()))
}

// run is a run that is being read, with its current entry.
type run struct {
	in  *bufio.Reader
	buf []byte
	entry
}

// next reads the next entry, and reports whether there is one.
func (r *run) next() (bool, error) {
	header, err := r.in.Peek(runHeader)
	if len(header) == 0 && errors.Is(err, io.EOF) {
		return false, nil
	}
	if err == nil {
		key, value := sizes(header)
		r.buf = slices.Grow(r.buf[:0], runHeader+key+value)[:runHeader+key+value]
		r.key, r.value = r.buf[runHeader:][:key], r.buf[runHeader+key:]
		_, err = io.ReadFull(r.in, r.buf)
	}
	if err != nil {
		return false, fmt.Errorf("reading sorted relationships: %w", err)
	}
	return true, nil
}

// runs is a heap, with the smallest key first.
type runs []*run

func (h runs) Len() int           { return len(h) }
func (h runs) Less(i, j int) bool { return bytes.Compare(h[i].key, h[j].key) < 0 }
func (h runs) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *runs) Push(r any)        { *h = append(*h, r.(*run)) }

func (h *runs) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

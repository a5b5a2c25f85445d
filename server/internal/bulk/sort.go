package bulk

import (
	"bytes"
	"cmp"
	"slices"
)

// sorter is a stable external merge sort.
type sorter struct {
	key     func(record) []byte
	runs    Spool
	starts  []int64
	lengths []int
	arena   []byte
	pending []keyed
}

type keyed struct {
	key    []byte
	record record
	order  int
}

func (a keyed) compare(b keyed) int { return cmp.Or(bytes.Compare(a.key, b.key), a.order-b.order) }

func (s *sorter) add(r record) error {
	s.arena = append(s.arena, r...)
	r = s.arena[len(s.arena)-len(r):]
	if s.pending = append(s.pending, keyed{s.key(r), r, len(s.pending)}); len(s.arena) < s.runs.memory() {
		return nil
	}
	return s.endRun()
}

func (s *sorter) endRun() error {
	slices.SortFunc(s.pending, keyed.compare)
	s.starts, s.lengths = append(s.starts, s.runs.Bytes()), append(s.lengths, len(s.pending))
	for _, k := range s.pending {
		if err := s.runs.add(k.record); err != nil {
			return err
		}
	}
	s.arena, s.pending = s.arena[:0], s.pending[:0]
	return nil
}

// each visits the records in order, and says which is the last of its key.
func (s *sorter) each(visit func(r record, last bool) error) error {
	err := s.endRun()
	s.arena, s.pending = nil, nil
	readers := make([]*reader, len(s.starts))
	var heads []keyed // the smallest is last
	advance := func(run int) {
		if r := readers[run]; r.remaining > 0 && err == nil {
			if err = r.next(); err == nil {
				head := keyed{s.key(r.record), r.record, run}
				at, _ := slices.BinarySearchFunc(heads, head, func(a, b keyed) int { return b.compare(a) })
				heads = slices.Insert(heads, at, head)
			}
		}
	}
	for run, start := range s.starts {
		readers[run] = s.runs.read(start, s.lengths[run])
		advance(run)
	}
	for current := record(nil); len(heads) > 0 && err == nil; {
		head := heads[len(heads)-1]
		current, heads = append(current[:0], head.record...), heads[:len(heads)-1]
		if advance(head.order); err == nil {
			err = visit(current, len(heads) == 0 || !bytes.Equal(heads[len(heads)-1].key, s.key(current)))
		}
	}
	return err
}

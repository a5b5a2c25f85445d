package bulk

import (
	"bytes"

	"github.com/pemba-authz/pemba/internal/lib/spool"
)

// sorter sorts records stably, and finds the groups with equal keys. The caller must call close.
type sorter struct{ records spool.Sorter }

func newSorter(scratch Scratch, key func(record) []byte) *sorter {
	return &sorter{spool.Sorter{Config: scratch, Key: func(r []byte) []byte { return key(r) }}}
}

func (s *sorter) add(r record) error { return s.records.Add(r) }

// each visits the records in order, and says which is the last of its key.
func (s *sorter) each(visit func(r record, last bool) error) error {
	var held record // until the next one shows whether it is the last
	err := s.records.Each(func(next []byte) error {
		if held != nil {
			if err := visit(held, !bytes.Equal(s.records.Key(held), s.records.Key(next))); err != nil {
				return err
			}
		}
		held = append(held[:0], next...)
		return nil
	})
	if err != nil || held == nil {
		return err
	}
	return visit(held, true)
}

func (s *sorter) close() {
	_ = s.records.Close() // its content is no longer needed
}

package store

import (
	"bytes"
	"slices"

	"github.com/pemba-authz/pemba/internal/graph"
)

// hints verifies what transactions remember in order to skip reads. A wrong hint makes a later
// transaction differ from that of other members, although nothing stored is wrong yet.
//
// Hints describe the newest state, so each is copied together with a snapshot of its own.
func (v *verifier) hints() error {
	s := v.sn.db.store
	s.mu.Lock()
	err := s.finishWriting()
	var sn *Snapshot
	if err == nil {
		sn, err = s.Snapshot(0)
	}
	progress := slices.Clone(s.deleteCursors)
	filter := s.db().filter.clone()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	defer sn.Close()
	if len(progress) == 0 && filter == nil {
		return nil
	}
	verified := v.sn
	v.sn = sn
	defer func() { v.sn = verified }()
	var place []byte
	return v.each([]byte{tableForward}, func(key, value []byte, _ *scan) bool {
		r, err := splitForward(key)
		if err != nil {
			return true // forward has reported it
		}
		if filter.lacks(key) {
			v.fault("%s is stored, but the filter of stored keys lacks it", r)
		}
		if expires, _ := graph.Trait(traitOf(value)).Split(); !expires.IsZero() {
			return true // a delete may have skipped it
		}
		for _, w := range progress {
			if !w.filter.Matches(&r) {
				continue
			}
			place = w.plan.key(place[:0], &r)
			if bytes.Compare(place, w.next) < 0 {
				v.fault("%s is stored, but a paginated delete would continue after it", r)
			}
		}
		return true
	})
}

func (f *keyFilter) clone() *keyFilter {
	if f == nil {
		return nil
	}
	c := *f
	c.layers = nil
	for _, layer := range f.layers {
		c.layers = append(c.layers, slices.Clone(layer))
	}
	return &c
}

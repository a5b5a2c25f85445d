package store

import (
	"bytes"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

var _ engine.Enumerator = (*Snapshot)(nil)

// IDs implements engine.Enumerator. It includes the objects of removed relationships, because
// skipping these would take unbounded time.
func (sn *Snapshot) IDs(objectType string, asSubject bool, after string, limit int) ([]string, error) {
	if err := sn.usable(); err != nil {
		return nil, err
	}
	table := tableForward
	if asSubject {
		table = tableReverse
	}
	prefix := slices.Clip(appendParts([]byte{table}, objectType))
	s, err := sn.view.scanVersions(prefix)
	if err != nil {
		return nil, err
	}
	defer s.close()
	ids := make([]string, 0, limit)
	repeated := 0
	for s.seek(sectionEnd(appendParts(prefix, after))); s.valid() && len(ids) < limit; {
		id, _, ok := bytes.Cut(s.key()[len(prefix):], []byte{separator})
		if !ok {
			return nil, errKey
		}
		repeated++
		if string(id) != after {
			after = string(id)
			repeated = 0
			ids = append(ids, after)
		}
		if repeated < keysBeforeSeek {
			s.next()
		} else {
			s.seek(sectionEnd(appendParts(prefix, after)))
		}
	}
	return ids, sn.view.fault()
}

package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

// salvage is one run of Salvage.
type salvage struct {
	Salvaged
	ctx      context.Context
	recorded Hash // the state hash of Revision
	index    int  // the one that is written

	found   [len(indexes)]Hash // the state hash by each index
	recent  map[Revision]Hash  // of the newest records
	durable Revision           // by the checkpoint
	limit   Revision           // later versions are ignored

	// versions has both indexes by their forward keys, the documents and the schemas. The value
	// of each record follows its index, whether it is present, its mark and its revision.
	versions           *spool.Sorter
	key, value, record []byte // buffers
}

const (
	salvagedHeader    = 3 + 8
	maxSalvagedFaults = 20
)

func (s *salvage) fault(text string) {
	switch {
	case len(s.Faults) < maxSalvagedFaults:
		s.Faults = append(s.Faults, text)
	case len(s.Faults) == maxSalvagedFaults:
		s.Faults = append(s.Faults, "further faults are not listed")
	}
}

func (s *salvage) malformed(key []byte) { s.fault(fmt.Sprintf("the key %.200q is malformed", key)) }

// readFiles collects the versions, and finds the newest record.
func (s *salvage) readFiles(path string) error {
	d, err := s.findDatabase(path)
	if err != nil {
		return err
	}
	files := badgerguard.Salvage{Visit: s.add, Fault: s.fault}
	if err := files.Read(d.database(d.identity), filepath.Join(path, asideDir)); err != nil {
		return err
	}
	durable, err := d.durable()
	if err != nil {
		s.fault(checkpointFile + " cannot be read")
	}
	s.durable = durable
	if s.Revision < durable {
		s.fault(fmt.Sprintf("revision %d was written, but the newest found is %d", durable, s.Revision))
	}
	return nil
}

// findDatabase takes the database with the highest number if CURRENT names none.
func (s *salvage) findDatabase(path string) (*directory, error) {
	d := &directory{path: path}
	names, err := d.databases()
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, &FormatError{Dir: path, Msg: "holds no database; specify the --data-dir of the node"}
	}
	format, _ := os.ReadFile(filepath.Join(path, formatFile)) // a failure is reported below
	var number int
	if _, err := fmt.Sscanf(string(format), formatPrefix+"%d\n", &number); err != nil || number > formatOverflow {
		s.fault(fmt.Sprintf("%s says %.80q: it is damaged, or from a newer version of pemba", formatFile, format))
	}
	d.identity, err = readCurrent(path)
	if err != nil || !slices.Contains(names, d.identity.name) {
		d.identity = identity{name: slices.MaxFunc(names, func(a, b string) int { return databaseNumber(a) - databaseNumber(b) })}
		s.fault(fmt.Sprintf("%s names no database, so %s was read", currentFile, d.identity.name))
	}
	return d, nil
}

func (s *salvage) add(v badgerguard.Version) error {
	if err := s.ctx.Err(); err != nil {
		return err
	}
	if v.Key[0] == tableOverflow && len(v.Key) > len(overflowKey(nil, 0)) {
		v.Key = splitOverflow(v.Key)
	}
	var index byte
	switch v.Key[0] {
	case tableForward, tableDocuments, tableSchemas:
	case tableReverse:
		var ok bool
		s.key, ok = forwardKeyOf(s.key[:0], v.Key)
		if !ok {
			s.malformed(v.Key)
			return nil
		}
		v.Key = s.key
		index = 1
	case tableChanges:
		s.noteRecord(v)
		return nil
	default:
		return nil
	}
	if v.Mark == overflowMark { // the version itself is in tableOverflow
		return nil
	}
	s.value = append(s.value[:0], index, flags(!v.Deleted && v.Mark != removalMark), v.Mark)
	s.value = append(binary.BigEndian.AppendUint64(s.value, v.Revision), v.Value...)
	s.record = appendSorted(s.record[:0], v.Key, s.value)
	if err := s.versions.Add(s.record); err != nil {
		return fmt.Errorf("%w; set TMPDIR to a writable directory with more space", err)
	}
	return nil
}

// noteRecord keeps the state hashes of the newest records. A damaged key differs from its version.
func (s *salvage) noteRecord(v badgerguard.Version) {
	rev := Revision(v.Revision)
	if v.Deleted || !bytes.Equal(v.Key, chunkKey(tableChanges, rev, 0)) {
		return
	}
	d := newDecoder(v.Value)
	point, _, _ := d.recordStart(rev)
	if d.Err != nil {
		return
	}
	s.noteRecent(rev, point.Hash)
	if rev > s.Revision {
		s.Revision = rev
		s.recorded = point.Hash
	}
}

// eachKey visits the keys in order. Versions after the newest record count too: that of their own
// revision may be lost, and a comparison with an older hash would then hide the loss.
func (s *salvage) eachKey(visit func(*salvagedKey) error) error {
	var k salvagedKey
	err := s.versions.Each(func(record []byte) error {
		e := sortedEntry(record)
		if k.key != nil && !bytes.Equal(e.key, k.key) {
			if err := visit(&k); err != nil {
				return err
			}
			clear(k.copies[:])
		}
		k.key = append(k.key[:0], e.key...)
		index, c := decodeSalvaged(e.value)
		if newest := &k.copies[index]; c.version >= newest.version && c.version <= s.limit {
			c.value = append(newest.value[:0], c.value...)
			*newest = c
		}
		return s.ctx.Err()
	})
	if err != nil || k.key == nil {
		return err
	}
	return visit(&k)
}

// decodeSalvaged decodes a value of salvage.versions, and shares its memory.
func decodeSalvaged(value []byte) (index byte, _ salvagedCopy) {
	version := stored{value: value[salvagedHeader:], mark: value[2], version: Revision(binary.BigEndian.Uint64(value[3:]))}
	return value[0], salvagedCopy{stored: version, present: value[1] != 0}
}

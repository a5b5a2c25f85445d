package accessdiff

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
)

const (
	offsetBytes    = 20       // the memory of an entry in overflow.offsets
	overflowBuffer = 32 << 10 // of the file
)

// overflow keeps evicted records in a temporary file, so that a parent is not evaluated again for
// each of its children. Any record may be missing, so a failure of the file is not an error.
type overflow struct {
	file     spool.Spool
	offsets  map[uint32]uint32 // by the hash of the object; a collision replaces the older record
	buffer   []byte
	maxBytes int // of offsets; 0 until the first eviction
}

func (f *overflow) bytes() int { return offsetBytes * len(f.offsets) }

// bytesWith returns the memory after putting some more records.
func (f *overflow) bytesWith(records int) int {
	if f.file.Dir == "" {
		return 0
	}
	return min(f.bytes()+offsetBytes*records, f.maxBytes)
}

// key returns the start of an object's record in the file, and its hash.
func (f *overflow) key(name engine.Object) ([]byte, uint32) {
	key := binary.AppendUvarint(f.buffer[:0], uint64(len(name.ID)))
	key = append(key, name.ID...)
	key = append(key, name.Type...)
	f.buffer = append(key, 0)
	return f.buffer, uint32(maphash.Bytes(hashSeed, f.buffer))
}

// put reports whether it has stored a record. It refuses those that refer to sets in memory, and
// those of cycles, which are kept or lost whole.
func (f *overflow) put(name engine.Object, rec *record) bool {
	offset := f.file.Size()
	full := f.bytes()+offsetBytes > f.maxBytes || offset > math.MaxUint32
	if f.file.Dir == "" || full || len(rec.values) > 0 || rec.cyclic {
		return false
	}
	data, hash := f.key(name)
	for _, n := range rec.packed {
		data = binary.LittleEndian.AppendUint32(data, n)
	}
	f.buffer = data
	if f.file.Add(data) != nil {
		f.close()
		return false
	}
	if f.offsets == nil {
		f.offsets = map[uint32]uint32{}
	}
	f.offsets[hash] = uint32(offset)
	return true
}

// get returns an evicted record, or nil.
func (f *overflow) get(name engine.Object) *record {
	if len(f.offsets) == 0 {
		return nil
	}
	key, hash := f.key(name)
	offset, found := f.offsets[hash]
	if !found {
		return nil
	}
	data, _, err := f.file.At(int64(offset))
	data, found = bytes.CutPrefix(data, key)
	if err != nil || !found {
		return nil
	}
	rec := &record{packed: make([]uint32, len(data)/4), evicted: true}
	for i := range rec.packed {
		rec.packed[i] = binary.LittleEndian.Uint32(data[4*i:])
	}
	return rec
}

// close removes the file. Later records are dropped.
func (f *overflow) close() {
	_ = f.file.Close() // its content is no longer needed
	*f = overflow{}
}

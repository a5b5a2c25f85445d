package spool

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"sort"
)

const (
	minBlock = 4 << 10

	// blockKeyRatio is the size of a block in multiples of its first key. Those keys stay in
	// memory, so they take less than 1% of the table's size, however long they are.
	blockKeyRatio = 128
)

// Table is a sorted map whose keys are fixed by Seal, and whose values can be overwritten. It
// caches Config.Memory bytes. The caller must call Close. It is not safe for concurrent use.
//
// After a failure the table appears empty, so the caller must check Err before it acts on a result.
type Table struct {
	input  Sorter
	buffer []byte

	data   Spool // one record for each block
	blocks []block
	cached []*block // the oldest first
	bytes  int      // of cached
	err    error
}

// block is a sequence of rows. A row is a key and a value, each after its length as a uvarint.
type block struct {
	firstKey []byte
	offset   int64

	data  []byte   // nil unless it is cached
	rows  []uint32 // offsets in data
	dirty bool
}

func (b *block) row(i int) (key, value []byte) {
	key, rest := cutField(b.data[b.rows[i]:])
	value, _ = cutField(rest)
	return key, value
}

func appendField(to, field []byte) []byte {
	return append(binary.AppendUvarint(to, uint64(len(field))), field...)
}

// cutField returns a nil field if data is truncated.
func cutField(data []byte) (field, rest []byte) {
	length, n := binary.Uvarint(data)
	if n <= 0 || length > uint64(len(data)-n) {
		return nil, nil
	}
	end := n + int(length)
	return data[n:end:end], data[end:]
}

func rowKey(row []byte) []byte {
	key, _ := cutField(row)
	return key
}

// NewTable returns an empty table. Call Add for each key, and then Seal.
func NewTable(c Config) *Table {
	return &Table{input: Sorter{Config: c, Key: rowKey}, data: Spool{Config: c}}
}

// Add adds a key, in any order. If it is repeated, its first value counts.
func (t *Table) Add(key, value []byte) {
	if t.err == nil {
		t.buffer = appendField(appendField(t.buffer[:0], key), value)
		t.err = t.input.Add(t.buffer)
	}
}

// Seal makes the table readable. It calls pause for each block, and fails with its error.
func (t *Table) Seal(pause func() error) {
	var rows, previous []byte
	endBlock := func() error {
		t.blocks = append(t.blocks, block{firstKey: bytes.Clone(rowKey(rows)), offset: t.data.Size()})
		err := t.data.Add(rows)
		rows = rows[:0]
		return cmp.Or(err, pause())
	}
	err := t.input.Each(func(row []byte) error {
		if previous != nil && bytes.Equal(rowKey(row), rowKey(previous)) {
			return nil
		}
		previous = append(previous[:0], row...)
		rows = append(rows, row...)
		if len(rows) < max(minBlock, blockKeyRatio*len(rowKey(rows))) {
			return nil
		}
		return endBlock()
	})
	if err == nil && len(rows) > 0 {
		err = endBlock()
	}
	t.err = cmp.Or(t.err, err, t.input.Close(), t.data.Shrink())
}

// load caches a block, and reports whether that succeeded.
func (t *Table) load(b *block) bool {
	if t.err != nil || b.data != nil {
		return t.err == nil
	}
	for t.bytes >= t.data.memory() {
		t.evict()
	}
	b.data, _, t.err = t.data.At(b.offset) // also reports a failed eviction
	for rest := b.data; len(rest) > 0; {
		b.rows = append(b.rows, uint32(len(b.data)-len(rest)))
		_, rest = cutField(rest)
		_, rest = cutField(rest)
	}
	t.cached = append(t.cached, b)
	t.bytes += len(b.data)
	return t.err == nil
}

func (t *Table) evict() {
	b := t.cached[0]
	if b.dirty {
		t.data.overwrite(b.offset, b.data)
	}
	t.cached = t.cached[1:]
	t.bytes -= len(b.data)
	*b = block{firstKey: b.firstKey, offset: b.offset}
}

// seek returns the block that would have a key, and its first row that is not smaller.
func (t *Table) seek(key []byte) (number, row int) {
	following := sort.Search(len(t.blocks), func(i int) bool { return bytes.Compare(t.blocks[i].firstKey, key) > 0 })
	if following == 0 || !t.load(&t.blocks[following-1]) {
		return 0, 0
	}
	b := &t.blocks[following-1]
	return following - 1, sort.Search(len(b.rows), func(i int) bool { return bytes.Compare(rowKey(b.data[b.rows[i]:]), key) >= 0 })
}

// find returns a nil block if the key is missing.
func (t *Table) find(key []byte) (_ *block, value []byte) {
	number, row := t.seek(key)
	if t.err != nil || number == len(t.blocks) || row == len(t.blocks[number].rows) {
		return nil, nil
	}
	found, value := t.blocks[number].row(row)
	if !bytes.Equal(found, key) {
		return nil, nil
	}
	return &t.blocks[number], value
}

// Get returns the value of a key. It must not be modified, and is valid until the key's next Set.
func (t *Table) Get(key []byte) (value []byte, found bool) {
	b, value := t.find(key)
	return value, b != nil
}

// Set replaces the value of an existing key by one of the same length.
func (t *Table) Set(key, value []byte) {
	b, old := t.find(key)
	if b == nil || len(old) != len(value) {
		t.err = cmp.Or(t.err, errors.New("a sealed table cannot add a key or resize a value"))
		return
	}
	b.dirty = b.dirty || !bytes.Equal(old, value)
	copy(old, value)
}

// Range yields the keys with a prefix in ascending order, starting at prefix+from, and their values
// as Get would. The caller may use the table meanwhile.
func (t *Table) Range(prefix []byte, from string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		number, row := t.seek(append(bytes.Clone(prefix), from...))
		for number < len(t.blocks) && t.load(&t.blocks[number]) {
			if row == len(t.blocks[number].rows) {
				number++
				row = 0
				continue
			}
			key, value := t.blocks[number].row(row)
			if !bytes.HasPrefix(key, prefix) || !yield(key, value) {
				return
			}
			row++
		}
	}
}

// Err returns the first failure.
func (t *Table) Err() error { return t.err }

// Close discards the table.
func (t *Table) Close() error {
	t.blocks = nil
	t.cached = nil
	t.err = cmp.Or(t.err, errors.New("the table is closed"))
	return errors.Join(t.input.Close(), t.data.Close())
}

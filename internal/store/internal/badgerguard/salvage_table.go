package badgerguard

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/y"
)

// A block has its entries, their offsets, their number, a checksum, and the length of that. An
// entry has the length of the prefix that its key shares with the block's first key, the length of
// the rest, that rest, and the value. Offsets and these two lengths are in the machine's byte order.
const (
	entryHeader = 4
	offsetSize  = 4
	maxChecksum = 13
	maxBlock    = 256 << 10 // a key and a value have less than 64 KiB each
)

func (s *Salvage) readTable(f *os.File, size int64) (damage string, _ error) {
	index, err := readIndex(f, size)
	if err != nil {
		return fmt.Sprintf("its index: %v", err), s.readWithoutIndex(io.NewSectionReader(f, 0, size))
	}
	var block []byte
	var at fb.BlockOffset
	bad := 0
	for i := range index.OffsetsLength() {
		index.Offsets(&at, i)
		block = slices.Grow(block[:0], int(at.Len()))[:at.Len()]
		if _, err := f.ReadAt(block, int64(at.Offset())); err != nil {
			bad++
			continue
		}
		if checkBlock(block) != nil {
			bad++
		}
		if err := s.readBlock(block); err != nil {
			return "", err
		}
	}
	if bad > 0 {
		damage = fmt.Sprintf("%d of %d blocks are unreadable or have a wrong checksum", bad, index.OffsetsLength())
	}
	return damage, nil
}

// readWithoutIndex reads the blocks before the first damaged one.
func (s *Salvage) readWithoutIndex(table io.Reader) error {
	in := bufio.NewReaderSize(table, 4*maxBlock)
	for {
		ahead, _ := in.Peek(maxBlock) // the table has been reported as damaged
		block := firstBlock(ahead)
		if block == nil {
			return nil
		}
		if err := s.readBlock(block); err != nil {
			return err
		}
		if _, err := in.Discard(len(block)); err != nil {
			return err
		}
	}
}

// firstBlock finds the end of a block by its checksum.
func firstBlock(data []byte) []byte {
	for end := lengthSize; end <= len(data); end++ {
		length := binary.BigEndian.Uint32(data[end-lengthSize:])
		if length > 0 && length <= maxChecksum && checkBlock(data[:end]) == nil {
			return data[:end]
		}
	}
	return nil
}

// readBlock visits the entries that can be parsed. It trusts no length or offset.
func (s *Salvage) readBlock(block []byte) error {
	block, _ = cutLast(block, 1)
	entries, offsets := cutLast(block, offsetSize)
	var first, key []byte
	for ; len(offsets) > 0; offsets = offsets[offsetSize:] {
		from := int64(binary.NativeEndian.Uint32(offsets))
		to := int64(len(entries))
		if len(offsets) > offsetSize {
			to = int64(binary.NativeEndian.Uint32(offsets[offsetSize:]))
		}
		if from+entryHeader > to || to > int64(len(entries)) {
			continue
		}
		shared := int(binary.NativeEndian.Uint16(entries[from:]))
		own := int(binary.NativeEndian.Uint16(entries[from+2:]))
		rest := entries[from+entryHeader : to]
		if shared > len(first) || own+valueHeader > len(rest) {
			continue
		}
		if from == 0 {
			first = rest[:own]
		}
		key = append(append(key[:0], first[:shared]...), rest[:own]...)
		value := rest[own:]
		if err := s.visit(key, y.ValueStruct{Meta: value[0], UserMeta: value[1], Value: value[valueHeader:]}); err != nil {
			return err
		}
	}
	return nil
}

// valueHeader is the size of Badger's flags, the user byte, and an expiration of 0, as the store
// sets none.
const valueHeader = 3

// cutLast splits off the items at the end of data, which their number follows. It returns nil if
// that number is impossible.
func cutLast(data []byte, itemSize int64) (before, items []byte) {
	end := int64(len(data)) - lengthSize
	if end < 0 {
		return nil, nil
	}
	from := end - itemSize*int64(binary.BigEndian.Uint32(data[end:]))
	if from < 0 {
		return nil, nil
	}
	return data[:from], data[from:end]
}

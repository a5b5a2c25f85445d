package graph

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"math/bits"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"
)

// A base is divided into blocks of consecutive nodes, so that it can be written sequentially
// with the memory for one block. It has the dictionaries of all blocks, their rows in each
// direction, a footer in JSON, and a trailer: the footer's length, magic, and a CRC-32C of all
// earlier bytes. Numbers are in the machine's byte order, which magic reveals.
const (
	blockBits   = 14
	blockNodes  = 1 << blockBits
	magic       = 0x50474931 // change it with the format: other files are rebuilt
	trailerSize = 12
)

// Stamp identifies the state of the store that a base was made from.
type Stamp struct {
	Revision uint64
	Hash     [2]uint64
}

type footer struct {
	Stamp  Stamp
	Seed   uint64
	Nodes  Node
	Types  []typeSpan // by name
	Kinds  []Kind     // by KindID
	Blocks []blockExtents
}

type typeSpan struct {
	Name string
	Span
}

// extent is a range of bytes. It starts at a multiple of four.
type extent [2]int64

type blockExtents struct {
	Text, Ends, Slots extent
	Sides             [2]struct{ Starts, Rows, Data extent }
}

// Base is the graph at one revision, in bytes that it does not own.
type Base struct {
	footer
	data     []byte
	types    map[string]Span
	blocks   []block
	firstIDs []string        // of each block; copies, which stay in the processor's cache
	dirty    []atomic.Uint64 // a bit for each node and direction
	groups   sync.Map        // results of groupsWith
}

type block struct {
	text  string   // the ids
	ends  []uint32 // id i is text[ends[i]:ends[i+1]]
	slots []uint16 // hash table of i+1, with linear probing
	sides [2]side  // by Direction
}

type side struct {
	starts []uint32 // node i has rows[starts[i]:starts[i+1]], sorted by kind
	rows   []rowRef
	data   []uint32
}

type rowRef struct {
	tag uint32 // KindID<<formBits | form
	at  [1]uint32
}

// The forms of a row.
const (
	formInline = iota // at is its only node
	formPlain         // data[at] is its length, and its nodes follow
	formTraits        // as formPlain, then for each node the index of its trait in data, or 0
	formBits   = 2
)

// Load reads what Build or Merge wrote. data must stay unchanged while the base is in use.
func Load(data []byte) (*Base, error) {
	if len(data) == 0 {
		return nil, errors.New("the graph file is empty")
	}
	b := &Base{data: data}
	if err := b.CheckSum(); err != nil {
		return nil, err
	}
	end := len(data) - trailerSize
	if err := json.Unmarshal(data[end-int(binary.NativeEndian.Uint32(data[end:])):end], &b.footer); err != nil {
		return nil, err
	}
	b.locate()
	return b, nil
}

// CheckSum returns an error if the bytes are not those that were written.
func (b *Base) CheckSum() error {
	n := len(b.data)
	if n == 0 {
		return nil // the base of Empty
	}
	if n < trailerSize || binary.NativeEndian.Uint32(b.data[n-8:]) != magic {
		return errors.New("the graph file is truncated or has another format")
	}
	var sum uint32
	for rest := b.data[:n-4]; len(rest) > 0; { // in parts, because the assembly cannot be preempted
		part := min(len(rest), bufferSize)
		sum = updateSum(sum, rest[:part])
		rest = rest[part:]
	}
	if sum != binary.NativeEndian.Uint32(b.data[n-4:]) {
		return errors.New("the graph file has a wrong checksum")
	}
	return nil
}

func updateSum(sum uint32, data []byte) uint32 {
	return crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), data)
}

// Size returns the number of bytes.
func (b *Base) Size() int64 { return int64(len(b.data)) }

func (b *Base) locate() {
	b.types = make(map[string]Span, len(b.Types))
	for _, t := range b.Types {
		b.types[t.Name] = t.Span
	}
	b.dirty = make([]atomic.Uint64, b.Nodes/32+1)
	b.blocks = make([]block, len(b.Blocks))
	for i, e := range b.Blocks {
		k := &b.blocks[i]
		k.text = asString(array[byte](b, e.Text))
		k.ends = array[uint32](b, e.Ends)
		k.slots = array[uint16](b, e.Slots)
		b.firstIDs = append(b.firstIDs, strings.Clone(k.text[:k.ends[1]]))
		for d, s := range e.Sides {
			k.sides[d] = side{array[uint32](b, s.Starts), array[rowRef](b, s.Rows), array[uint32](b, s.Data)}
		}
	}
}

func array[T any](b *Base, e extent) []T { return cast[T](b.data[e[0]:e[1]]) }

// cast reinterprets the memory of a slice. Neither type may contain pointers.
func cast[To, From any](s []From) []To {
	if len(s) == 0 {
		return nil
	}
	var to To
	return unsafe.Slice((*To)(unsafe.Pointer(&s[0])), uintptr(len(s))*unsafe.Sizeof(s[0])/unsafe.Sizeof(to))
}

func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// hashID is the same in every process, unlike the standard library's seeded hash.
func hashID(seed uint64, typeFirst Node, id string) uint32 {
	mix := func(x uint64) uint64 {
		hi, lo := bits.Mul64(x, 0x9e3779b97f4a7c15)
		return hi ^ lo
	}
	h := mix(seed + uint64(typeFirst))
	for ; len(id) >= 8; id = id[8:] {
		h = mix(h ^ binary.LittleEndian.Uint64([]byte(id[:8])))
	}
	var tail uint64
	for i := range len(id) {
		tail = tail<<8 | uint64(id[i])
	}
	return uint32(mix(mix(h ^ tail)))
}

func (b *Base) id(n Node) string {
	k := &b.blocks[n>>blockBits]
	i := n % blockNodes
	return k.text[k.ends[i]:k.ends[i+1]]
}

func (b *Base) find(o object) Node {
	span, ok := b.types[o.typ]
	if !ok {
		return None
	}
	lo, hi := span.First>>blockBits, (span.End-1)>>blockBits
	for lo < hi {
		if mid := (lo + hi + 1) / 2; b.firstIDs[mid] <= o.id {
			lo = mid
		} else {
			hi = mid - 1
		}
	}
	slots := b.blocks[lo].slots
	h := hashID(b.Seed, span.First, o.id)
	for i := uint32(0); ; i++ {
		_ = slots[i] // a damaged table without a free slot must fault, not loop
		slot := slots[(h+i)&uint32(len(slots)-1)]
		if slot == 0 {
			return None
		}
		if n := lo<<blockBits + Node(slot) - 1; span.First <= n && n < span.End && b.id(n) == o.id {
			return n
		}
	}
}

// after returns the first node of a span whose id is greater, or its end.
func (b *Base) after(s Span, id string) Node {
	for step := Node(1); step < s.End-s.First; step *= 2 { // in a merge it is near the start
		if b.id(s.First+step) > id {
			s.End = s.First + step
		} else {
			s.First += step
		}
	}
	return s.First + Node(sort.Search(int(s.End-s.First), func(i int) bool { return b.id(s.First+Node(i)) > id }))
}

func (b *Base) rows(d Direction, n Node) (*side, []rowRef) {
	s := &b.blocks[n>>blockBits].sides[d]
	i := n % blockNodes
	return s, s.rows[s.starts[i]:s.starts[i+1]]
}

func (s *side) trait(at uint32) Trait {
	if at == 0 {
		return ""
	}
	return Trait(asString(cast[byte](s.data[at:])[:s.data[at-1]]))
}

func dirtyBit(d Direction, n Node) uint64 { return 1 << (n%32*2 + Node(d)) }

// clean reports whether the rows of a node are certainly those of the base.
func (b *Base) clean(d Direction, n Node) bool {
	return n < b.Nodes && b.dirty[n/32].Load()&dirtyBit(d, n) == 0
}

package accessdiff

import (
	"math/bits"
	"slices"
)

const (
	minMemoized  = 16       // toggled numbers in the operands
	maxMemoBytes = 16 << 20 // of an algebra
	entryBytes   = 64       // the estimate for a small allocation or a map entry
)

// bitOperator is a truth table, indexed by two bits.
type bitOperator uint8

const (
	inBoth   bitOperator = 0b1000
	inEither bitOperator = 0b1110
	inFirst  bitOperator = 0b0100 // and not in the second
)

func (op bitOperator) apply(a, b uint64) uint64 {
	return a&b&-uint64(op>>3&1) | a&^b&-uint64(op>>2&1) | b&^a&-uint64(op>>1&1)
}

type operands[T any] struct {
	op   bitOperator
	a, b *T
}

// algebra combines sets, and memoizes recent results by the identity of their operands.
type algebra struct {
	maxToggled int
	results    map[operands[members]]*members
	bitmaps    map[operands[bitmap]]*bitmap
	memoBytes  int
	scratch    []uint32
}

func newAlgebra(maxToggled int) algebra {
	return algebra{maxToggled: maxToggled, results: map[operands[members]]*members{}, bitmaps: map[operands[bitmap]]*bitmap{}}
}

// setOf takes ownership of the numbers.
func (g *algebra) setOf(numbers ...uint32) set {
	if len(numbers) == 0 {
		return nobody
	}
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	return set{listed: g.packed(&members{toggled: numbers, size: len(numbers)})}
}

// packed chooses the representation of new members.
func (g *algebra) packed(m *members) *members {
	switch n := len(m.toggled); {
	case n > g.maxToggled && 64*n > int(m.toggled[n-1]):
		b := &bitmap{}
		b.add(m)
		m.base = b
		m.toggled = nil
		g.memoBytes += 8 * cap(b.words)
	case m.base != nil && m.size < n:
		m.toggled = slices.Collect(m.all) // this reads the base
		m.base = nil
	}
	return m
}

func (g *algebra) or(a, b set) set    { return g.and(a.not(), b.not()).not() }
func (g *algebra) minus(a, b set) set { return g.and(a, b.not()) }

func (g *algebra) and(a, b set) set {
	switch {
	case a == nobody || b == everybody || a == b:
		return a
	case b == nobody || a == everybody:
		return b
	case a == b.not():
		return nobody
	case a.complement && b.complement:
		return set{g.combine(inEither, a.listed, b.listed), true}
	case a.complement:
		return set{listed: g.combine(inFirst, b.listed, a.listed)}
	case b.complement:
		return set{listed: g.combine(inFirst, a.listed, b.listed)}
	}
	return set{listed: g.combine(inBoth, a.listed, b.listed)}
}

func (g *algebra) combine(op bitOperator, a, b *members) *members {
	if g.memoBytes > maxMemoBytes {
		*g = newAlgebra(g.maxToggled)
	}
	n := len(a.toggled) + len(b.toggled)
	if n < minMemoized {
		return g.merge(op, a, b)
	}
	if op != inEither && a.base == nil && a.size < minMemoized {
		return g.filter(op, a, b)
	}
	key := operands[members]{op, a, b}
	m, known := g.results[key]
	if !known {
		m = g.merge(op, a, b)
		g.results[key] = m
		g.memoBytes += 2*entryBytes + 4*n
	}
	return m
}

// filter is merge for a short list and an operator that only removes from it, as when a few editors
// must be members of their company. It does not read all of the other operand.
func (g *algebra) filter(op bitOperator, a, b *members) *members {
	kept := g.scratch[:0]
	for _, n := range a.toggled {
		if b.has(n) == (op == inBoth) {
			kept = append(kept, n)
		}
	}
	g.scratch = kept
	return g.result(op, a, b, members{toggled: kept, size: len(kept)})
}

// merge combines the bitmaps, and corrects the result where an operand is toggled.
func (g *algebra) merge(op bitOperator, a, b *members) *members {
	base := g.mergeBitmaps(op, a.base, b.base)
	toggled := g.scratch[:0]
	size := 0
	if base != nil {
		size = base.size
	}
	for x, y := a.toggled, b.toggled; len(x)+len(y) > 0; {
		var n uint32
		var flips uint64
		switch {
		case len(y) == 0 || (len(x) > 0 && x[0] < y[0]):
			n = x[0]
			x = x[1:]
			flips = 0b10
		case len(x) == 0 || y[0] < x[0]:
			n = y[0]
			y = y[1:]
			flips = 0b01
		default:
			n = x[0]
			x = x[1:]
			y = y[1:]
			flips = 0b11
		}
		row := a.base.bit(n)<<1 | b.base.bit(n)
		if change := int(op>>(row^flips)&1) - int(op>>row&1); change != 0 {
			toggled = append(toggled, n)
			size += change
		}
	}
	g.scratch = toggled
	return g.result(op, a, b, members{base: base, toggled: toggled, size: size})
}

// result returns an operand that equals m, or else a copy of m.
func (g *algebra) result(op bitOperator, a, b *members, m members) *members {
	switch {
	case m.size == 0:
		return nil
	case m.size == a.size:
		return a
	case m.size == b.size && op != inFirst:
		return b
	}
	return g.packed(&members{base: m.base, toggled: slices.Clone(m.toggled), size: m.size})
}

func (g *algebra) mergeBitmaps(op bitOperator, a, b *bitmap) *bitmap {
	switch {
	case a == nil && op == inEither:
		return b
	case b == nil && op != inBoth:
		return a
	case a == nil || b == nil:
		return nil
	}
	key := operands[bitmap]{op, a, b}
	c, known := g.bitmaps[key]
	if known {
		return c
	}
	c = &bitmap{words: make([]uint64, max(len(a.words), len(b.words)))}
	for i := range c.words {
		c.words[i] = op.apply(a.word(i), b.word(i))
		c.size += bits.OnesCount64(c.words[i])
	}
	g.memoBytes += entryBytes + 8*len(c.words)
	switch {
	case c.size == 0:
		c = nil
	case c.size == a.size:
		c = a
	case c.size == b.size && op != inFirst:
		c = b
	}
	g.bitmaps[key] = c
	return c
}

// reduce combines operands in pairs, because adding them one by one takes quadratic time.
func reduce[T any](list []T, combine func(a, b T) T) (result T) {
	if half := len(list) / 2; half > 0 {
		return combine(reduce(list[:half], combine), reduce(list[half:], combine))
	} else if len(list) == 1 {
		result = list[0]
	}
	return result
}

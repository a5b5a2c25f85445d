package graph

import (
	"io"
	"maps"
	"slices"
)

// Merge writes the view as a base, without the objects and kinds that no relationship uses.
func (v *View) Merge(out io.Writer, at Stamp) error {
	m := &merger{writer: newWriter(out, at), view: v, shifts: []shift{{}}, kinds: make([]KindID, v.kinds.end())}
	m.objects()
	for range 2 {
		for _, s := range m.kept {
			for n := s.First; n < s.End && m.err == nil; n++ {
				m.copyRows(n)
			}
		}
		m.endDirection()
	}
	// The new checksum must not vouch for damaged input.
	if err := v.base.CheckSum(); err != nil {
		return mismatch(err)
	}
	return m.finish()
}

type merger struct {
	*writer
	view *View
	kept []Span // the old nodes, in their new order

	// The new numbers. Those of base nodes differ by a step function, which is as small as the delta.
	added      []Node
	numbers    []Node // of all base nodes, instead of shifts, if the delta is large
	shifts     []shift
	firstShift []uint32 // for every shiftStride nodes, the shift that applies before them
	kinds      []KindID // plus 1; 0 until it is used

	written, thinned []uint64 // bits for the nodes with edges that the delta writes, and removes
	rowKinds         []KindID

	// Added nodes are visited in random order, so each remembers a tree with all its entries:
	// usually a leaf. narrowed is the view with only that tree.
	subtrees []*tree
	narrowed View
}

// shift is added, modulo 2^32, to the base nodes from one on.
type shift struct{ from, by Node }

const shiftStride = 8

// denseBytes is the size of the delta, per base node, from which a table of all new numbers adds
// at most a quarter to it. The table saves a cache miss for each edge.
const denseBytes = 16

// findSubtrees fills subtrees, and returns the first node of a tree.
func (m *merger) findSubtrees(t *tree) (first Node) {
	note := func(n Node) {
		if n >= m.view.base.Nodes {
			m.subtrees[n-m.view.base.Nodes] = t
		}
	}
	if t.children == nil {
		for i := range t.entries {
			note(Node(t.entries[i].row >> 32))
		}
		return Node(t.entries[0].row >> 32)
	}
	for i, c := range t.children {
		n := m.findSubtrees(c.tree)
		if i == 0 {
			first = n
		} else if n == Node(t.children[i-1].lastRow>>32) {
			note(n)
		}
	}
	return first
}

func (m *merger) objects() {
	v := m.view
	m.added = make([]Node, v.ids.end()-v.base.Nodes)
	m.written = make([]uint64, v.ids.end()/64+1)
	m.thinned = make([]uint64, v.ids.end()/64+1)
	m.subtrees = make([]*tree, len(m.added))
	m.narrowed = *v
	if v.delta != nil {
		m.findSubtrees(v.delta)
	}
	if v.DeltaBytes() >= denseBytes*int64(v.base.Nodes) {
		m.numbers = make([]Node, v.base.Nodes)
	}
	v.delta.each(func(e *entry) {
		marks := m.written
		n := Node(e.row >> 32)
		if e.effect == removes {
			marks = m.thinned
		}
		marks[n/64] |= 1 << (n % 64)
	})
	types := map[string]bool{}
	for k := range v.kinds.end() {
		kind := v.kinds.at(k)
		types[kind.Type] = true
		types[kind.SubjectType] = true
	}
	for _, typ := range slices.Sorted(maps.Keys(types)) {
		for s := range v.Spans(typ, "") {
			for n := s.First; n < s.End && m.err == nil; n++ {
				m.number(typ, n)
			}
		}
	}
	m.endObjects()
	m.shifts = append(m.shifts, shift{from: None})
}

func (m *merger) hasEdges(n Node) bool {
	switch bit := uint64(1) << (n % 64); {
	case m.written[n/64]&bit != 0:
		return true
	case m.thinned[n/64]&bit != 0:
		return m.view.degree(Down, n) > 0 || m.view.degree(Up, n) > 0
	}
	return n < m.view.base.Nodes
}

func (m *merger) number(typ string, n Node) {
	v := m.view
	b := v.base
	if n < b.Nodes && n%shiftStride == 0 {
		m.firstShift = append(m.firstShift, uint32(len(m.shifts)-1))
	}
	if !m.hasEdges(n) {
		return
	}
	if n >= b.Nodes {
		m.added[n-b.Nodes] = m.Nodes
	} else if m.numbers != nil {
		m.numbers[n] = m.Nodes
	} else if by := m.Nodes - n; by != m.shifts[len(m.shifts)-1].by {
		m.shifts = append(m.shifts, shift{n, by})
	}
	if last := len(m.kept) - 1; last >= 0 && m.kept[last].End == n {
		m.kept[last].End++
	} else {
		m.kept = append(m.kept, Span{n, n + 1})
	}
	m.object(object{typ, v.ID(n)})
}

func (m *merger) renumber(n Node) Node {
	if first := m.view.base.Nodes; n >= first {
		return m.added[n-first]
	}
	if m.numbers != nil {
		return m.numbers[n]
	}
	i := m.firstShift[n/shiftStride]
	for m.shifts[i+1].from <= n {
		i++
	}
	return n + m.shifts[i].by
}

func (m *merger) copyRows(n Node) {
	var row Row
	v := m.view
	if n >= v.base.Nodes {
		m.narrowed.delta = m.subtrees[n-v.base.Nodes]
		v = &m.narrowed
	}
	m.rowKinds = v.kindsOf(m.rowKinds[:0], m.direction, n)
	for _, kind := range m.rowKinds {
		row.Open(v, m.direction, n, kind)
		for row.Next() {
			for _, to := range row.Nodes {
				m.edge(m.renumber(to), row.Trait)
			}
		}
		if len(m.nodes) > 0 && m.kinds[kind] == 0 {
			m.Kinds = append(m.Kinds, m.view.kinds.at(kind))
			m.kinds[kind] = KindID(len(m.Kinds))
		}
		m.endRow(m.kinds[kind] - 1)
	}
	m.skipTo(m.node + 1)
}

// kindsOf appends the kinds of a node's rows, some of which may be empty.
func (v *View) kindsOf(kinds []KindID, d Direction, n Node) []KindID {
	if n < v.base.Nodes {
		_, rows := v.base.rows(d, n)
		for _, r := range rows {
			kinds = append(kinds, r.tag>>formBits)
		}
	}
	if v.base.clean(d, n) {
		return kinds
	}
	first := rowKey(d, n, 0)
	for rest := v.delta.seekRow(first); len(rest) > 0 && rest[0].row-first < maxKinds; rest = v.delta.seekRow(rest[0].row + 1) {
		kinds = append(kinds, KindID(rest[0].row-first))
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

func (v *View) degree(d Direction, n Node) (edges int) {
	var row Row
	for _, kind := range v.kindsOf(make([]KindID, 0, 16), d, n) {
		for row.Open(v, d, n, kind); row.Next(); {
			edges += len(row.Nodes)
		}
	}
	return edges
}

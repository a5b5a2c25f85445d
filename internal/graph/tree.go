package graph

import (
	"slices"
	"sort"
)

// tree is an immutable B+ tree of entries; nil is empty. An update copies the paths to its leaves.
// No node is empty. Small nodes are not joined, because the next merge discards the tree.
type tree struct {
	entries  []entry // of an inner node: the last entry below each child
	children []*tree
	size     int
}

const fanOut = 16

func (t *tree) len() int {
	if t == nil {
		return 0
	}
	return t.size
}

func (t *tree) each(visit func(*entry)) {
	if t == nil {
		return
	}
	for i := range t.entries {
		if t.children == nil {
			visit(&t.entries[i])
		} else {
			t.children[i].each(visit)
		}
	}
}

// seek returns the rest of a leaf, from the first entry for which reached is true.
func (t *tree) seek(reached func(*entry) bool) []entry {
	for t != nil {
		i := sort.Search(len(t.entries), func(i int) bool { return reached(&t.entries[i]) })
		if i >= len(t.children) {
			return t.entries[i:]
		}
		t = t.children[i]
	}
	return nil
}

// seekRow is seek for the start of a row.
func (t *tree) seekRow(row uint64) []entry {
	for t != nil {
		i := searchRow(t.entries, row)
		if i >= len(t.children) {
			return t.entries[i:]
		}
		t = t.children[i]
	}
	return nil
}

func searchRow(entries []entry, row uint64) int {
	for i := range entries {
		if entries[i].row >= row {
			return i
		}
	}
	return len(entries)
}

// rank returns the number of entries before a row.
func (t *tree) rank(row uint64) (n int) {
	for t.children != nil {
		i := min(searchRow(t.entries, row), len(t.children)-1)
		for _, child := range t.children[:i] {
			n += child.size
		}
		t = t.children[i]
	}
	return n + searchRow(t.entries, row)
}

// update returns the tree with a sorted batch applied.
func (t *tree) update(v *View, batch []entry) *tree {
	if t == nil {
		t = &tree{}
	}
	root := &tree{}
	t.updateInto(root, v, batch)
	for len(root.children) > 1 {
		parent := &tree{}
		parent.adopt(root)
		root = parent
	}
	if root.size == 0 {
		return nil
	}
	return root.children[0]
}

// updateInto appends the nodes that replace t to a new parent.
func (t *tree) updateInto(parent *tree, v *View, batch []entry) {
	if t.children == nil {
		merged := mergeEntries(v, t.entries, batch)
		parent.adopt(&tree{entries: merged, size: len(merged)})
		return
	}
	room := len(t.children) + 1
	next := &tree{entries: make([]entry, 0, room), children: make([]*tree, 0, room), size: t.size}
	entries, children := t.entries, t.children
	for len(batch) > 0 {
		i, n := v.search(entries[:len(entries)-1], &batch[0]), 1
		for n < len(batch) && (i == len(children)-1 || v.compareEntries(&batch[n], &entries[i]) <= 0) {
			n++
		}
		next.entries, next.children = append(next.entries, entries[:i]...), append(next.children, children[:i]...)
		next.size -= children[i].size
		children[i].updateInto(next, v, batch[:n])
		entries, children, batch = entries[i+1:], children[i+1:], batch[n:]
	}
	next.entries, next.children = append(next.entries, entries...), append(next.children, children...)
	parent.adopt(next)
}

// search returns the number of entries before e.
func (v *View) search(entries []entry, e *entry) int {
	from := searchRow(entries, e.row)
	same := searchRow(entries[from:], e.row+1)
	return from + sort.Search(same, func(i int) bool { return v.compareEntries(&entries[from+i], e) >= 0 })
}

func mergeEntries(v *View, old, batch []entry) []entry {
	merged := make([]entry, 0, len(old)+len(batch))
	for i := range batch {
		e := &batch[i]
		n := v.search(old, e)
		merged, old = append(merged, old[:n]...), old[n:]
		if len(old) > 0 && old[0].row == e.row && old[0].to == e.to {
			old = old[1:]
		}
		if e.effect != reverts {
			merged = append(merged, *e)
		}
	}
	return append(merged, old...)
}

// adopt appends a child, in equal parts if it is too large.
func (t *tree) adopt(child *tree) {
	t.size += child.size
	n := len(child.entries)
	parts := (n + fanOut - 1) / fanOut
	for i := range parts {
		part := child
		if parts > 1 {
			part = child.slice(i*n/parts, (i+1)*n/parts)
		}
		t.entries, t.children = append(t.entries, part.entries[len(part.entries)-1]), append(t.children, part)
	}
}

func (t *tree) slice(from, to int) *tree {
	part := &tree{entries: slices.Clone(t.entries[from:to]), size: to - from}
	if t.children != nil {
		part.children, part.size = slices.Clone(t.children[from:to]), 0
		for _, child := range part.children {
			part.size += child.size
		}
	}
	return part
}

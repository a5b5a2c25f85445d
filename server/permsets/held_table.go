package permsets

import (
	"cmp"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// names gives numbers to names. Rows with names would take several times as much memory,
// and the garbage collector would have to scan them.
type names[K comparable] struct {
	numbers map[K]uint32
	list    []K
}

// add returns the number of a name, which it gets now if it is new.
func (n *names[K]) add(name K) uint32 {
	number, ok := n.numbers[name]
	if !ok {
		if n.numbers == nil {
			n.numbers = map[K]uint32{}
		}
		number = uint32(len(n.list))
		n.numbers[name], n.list = number, append(n.list, name)
	}
	return number
}

// cell is the number at the other end of a row and, in its two lowest bits, the row's state.
type cell uint32

// gone is the state of a row that an edit removes.
const gone engine.State = 3

func cellOf(number uint32, state engine.State) cell { return cell(number<<2) | cell(state) }

func (c cell) number() uint32      { return uint32(c >> 2) }
func (c cell) state() engine.State { return engine.State(c & 3) }

// search returns where a number is in sorted cells, or where it would be.
func search(cells []cell, number uint32) (at int, found bool) {
	at, _ = slices.BinarySearch(cells, cellOf(number, 0))
	return at, at < len(cells) && cells[at].number() == number
}

// edit writes or removes one row.
type edit struct {
	from uint32
	to   cell
}

// index has the sorted cells of each number.
type index [][]cell

func (x index) of(number uint32) []cell {
	if int(number) >= len(x) {
		return nil
	}
	return x[number]
}

// apply makes edits, of which no two are for the same row, and returns by how many rows
// the index grew. Each list is copied once, however many of the edits are for it.
func (x *index) apply(edits []edit) (grown int) {
	slices.SortFunc(edits, func(a, b edit) int {
		return cmp.Compare(uint64(a.from)<<32|uint64(a.to), uint64(b.from)<<32|uint64(b.to))
	})
	for len(edits) > 0 {
		from, n := edits[0].from, 1
		for n < len(edits) && edits[n].from == from {
			n++
		}
		for int(from) >= len(*x) {
			*x = append(*x, nil)
		}
		merged := merge((*x)[from], edits[:n])
		grown += len(merged) - len((*x)[from])
		(*x)[from], edits = merged, edits[n:]
	}
	return grown
}

func merge(old []cell, edits []edit) []cell {
	merged := make([]cell, 0, len(old)+len(edits))
	for _, e := range edits {
		at, found := search(old, e.to.number())
		merged, old = append(merged, old[:at]...), old[at:]
		if found {
			old = old[1:]
		}
		if e.to.state() != gone {
			merged = append(merged, e.to)
		}
	}
	return append(merged, old...)
}

// table has rows that say what is in a set, to be found from either end.
type table struct {
	down, up index // by the set, and by what is in it
	len      int
	pending  []edit
}

// write notes a row for the next flush.
func (t *table) write(set, inside uint32, state engine.State) {
	t.pending = append(t.pending, edit{set, cellOf(inside, state)})
}

func (t *table) flush() {
	t.len += t.down.apply(t.pending)
	for i, e := range t.pending {
		t.pending[i] = edit{e.to.number(), cellOf(e.from, e.to.state())}
	}
	t.up.apply(t.pending)
	t.pending = nil
}

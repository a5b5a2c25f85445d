package accessdiff

import "slices"

// frame is a cell whose value is not final. Cells that depend on each other stay on the stack
// until the first of them is done, as in Tarjan's algorithm for strongly connected components.
type frame struct {
	formula *formula
	object  *object
	low     int          // the lowest index that it depends on
	height  int32        // through its final operands
	inner   []dependency // its other operands
}

type dependency struct {
	index int
	hops  int32
	role  role
	held  bool
}

func (f *frame) cell() *cell { return &f.object.cells[f.formula.slot] }

// finish makes the component from an index to the top of the stack final.
func (r *run) finish(first int) {
	var height int32
	strongest := joins
	for _, f := range r.stack[first:] {
		height = max(height, f.height)
		for _, d := range f.inner {
			strongest = max(strongest, d.role)
		}
	}
	for grown := strongest == narrows; grown && r.err == nil; { // to the least fixpoint
		grown = false
		for at := len(r.stack) - 1; at >= first; at-- {
			grown = r.update(at) || grown
			r.fail(r.step())
		}
	}
	if len(r.stack[first].inner) > 0 { // a walk takes one more hop to close the cycle
		height += min(r.radius(first, false)+r.radius(first, true)+1, int32(len(r.stack)-first))
	}
	for _, f := range r.stack[first:] {
		c := f.cell()
		c.height = height
		c.place = final
		if len(f.inner) > 0 { // a cycle is cached as a whole
			f.object.cyclic = true
			f.object.keep(f.formula.slot)
		}
		switch strongest {
		case joins:
			c.value = r.stack[first].cell().value
		case excludes:
			c.value = allUnknown
		}
	}
	clear(r.stack[first:])
	r.stack = r.stack[:first]
}

// radius returns the greatest distance within a component from its first cell, or to it.
func (r *run) radius(first int, towards bool) int32 {
	component := r.stack[first:]
	next := make([][]dependency, len(component))
	for i, f := range component {
		for _, d := range f.inner {
			from := i
			to := d.index - first
			if towards {
				from, to = to, from
			}
			d.index = to
			if d.held {
				next[from] = append(next[from], d)
			}
		}
	}
	distances := slices.Repeat([]int32{int32(len(component))}, len(component))
	distances[0] = 0
	for queue := []int{0}; len(queue) > 0; queue = queue[1:] {
		for _, d := range next[queue[0]] {
			if distance := distances[queue[0]] + d.hops; distance < distances[d.index] {
				distances[d.index] = distance
				queue = append(queue, d.index)
			}
		}
	}
	return slices.Max(distances)
}

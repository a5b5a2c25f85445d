// Package scc finds the strongly connected components of a directed graph.
package scc

import "slices"

// Components finds the strongly connected components of a graph of n nodes with
// Tarjan's algorithm. Each comes after those that it leads to.
func Components(n int, successors func(i int, visit func(int))) [][]int {
	t := tarjan{successors: successors, number: make([]int, n), low: make([]int, n), open: make([]bool, n)}
	for i := range n {
		if t.number[i] == 0 {
			t.walk(i)
		}
	}
	return t.out
}

type tarjan struct {
	successors  func(i int, visit func(int))
	number, low []int // by order of discovery, from 1; the lowest number that can be reached
	open        []bool
	stack       []int
	count       int
	out         [][]int
}

func (t *tarjan) walk(i int) {
	t.count++
	t.number[i], t.low[i], t.open[i] = t.count, t.count, true
	t.stack = append(t.stack, i)
	t.successors(i, func(j int) {
		if t.number[j] == 0 {
			t.walk(j)
			t.low[i] = min(t.low[i], t.low[j])
		} else if t.open[j] {
			t.low[i] = min(t.low[i], t.number[j])
		}
	})
	if t.low[i] != t.number[i] {
		return
	}
	from := len(t.stack) - 1
	for t.stack[from] != i {
		from--
	}
	members := slices.Clone(t.stack[from:])
	t.stack = t.stack[:from]
	for _, j := range members {
		t.open[j] = false
	}
	slices.Reverse(members) // so that most members come after those that they need
	t.out = append(t.out, members)
}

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

	// The search does not recurse, because a path may have millions of nodes.
	path  []step
	edges []int // the successors of all nodes on the path
}

// step is a node on the path. Its successors are in edges from first on.
type step struct{ node, first, next int }

func (t *tarjan) walk(root int) {
	t.enter(root)
	for len(t.path) > 0 {
		at := &t.path[len(t.path)-1]
		if at.next == len(t.edges) {
			t.leave()
			continue
		}
		j := t.edges[at.next]
		at.next++
		if t.number[j] == 0 {
			t.enter(j)
		} else if t.open[j] {
			t.low[at.node] = min(t.low[at.node], t.number[j])
		}
	}
}

func (t *tarjan) enter(i int) {
	t.count++
	t.number[i] = t.count
	t.low[i] = t.count
	t.open[i] = true
	t.stack = append(t.stack, i)
	t.path = append(t.path, step{node: i, first: len(t.edges), next: len(t.edges)})
	t.successors(i, func(j int) { t.edges = append(t.edges, j) })
}

func (t *tarjan) leave() {
	last := t.path[len(t.path)-1]
	i := last.node
	t.path = t.path[:len(t.path)-1]
	t.edges = t.edges[:last.first]
	if t.low[i] != t.number[i] {
		parent := t.path[len(t.path)-1].node
		t.low[parent] = min(t.low[parent], t.low[i])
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

package graph

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

func TestSymbolSnapshots(t *testing.T) {
	const first, end = 7, 5 * symbolChunk
	var readers sync.WaitGroup
	defer readers.Wait()
	s := newSymbols[uint32](first)
	for next := uint32(first); next < end; next++ {
		if snapshot := s; next%251 == 0 || s.len()%symbolChunk == 0 {
			readers.Go(func() {
				snapshot.borrowed = true
				snapshot.add(0)
				if n, ok := snapshot.find(0); !ok || n != next {
					t.Errorf("the private symbol is %d (%t), want %d", n, ok, next)
				}
				for want := uint32(first); want < end; want++ {
					if n, ok := snapshot.find(^want); ok != (want < next) || ok && (n != want || snapshot.at(n) != ^want) {
						t.Errorf("a snapshot before %d finds %d as %d (%t)", next, want, n, ok)
						return
					}
				}
			})
		}
		s.add(^next)
	}
}

func TestSortByPrefix(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for size := 1; size < 200; size++ {
		v := Empty()
		var nodes []Node
		for range size {
			nodes = append(nodes, v.internObject("user", fmt.Sprintf("tenant/%b", random.IntN(1<<random.IntN(20)))))
		}
		want := slices.SortedFunc(slices.Values(nodes), v.Compare)
		if v.sortByPrefix(nodes); !slices.Equal(nodes, want) {
			t.Fatalf("got %v, want %v", nodes, want)
		}
	}
}

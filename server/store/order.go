package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"runtime"
	"slices"
	"sync"
)

// sectionWorth is the number of items that make a goroutine worthwhile.
const sectionWorth = 2000

// sections splits n items into sections, at most one per processor, and calls do
// for all of them in parallel. It returns the results in order.
func sections[T any](n int, do func(from, to int) T) []T {
	results := make([]T, min(max(n/sectionWorth, 1), runtime.GOMAXPROCS(0)))
	var wg sync.WaitGroup
	for i := range results[1:] {
		wg.Go(func() { results[i+1] = do(n*(i+1)/len(results), n*(i+2)/len(results)) })
	}
	results[0] = do(0, n/len(results))
	wg.Wait()
	return results
}

// background runs one function at a time while its owner goes on. The first error ends it.
type background struct {
	running sync.WaitGroup
	err     error
}

// start runs f once the function before it has succeeded.
func (b *background) start(f func() error) error {
	if err := b.wait(); err != nil {
		return err
	}
	b.running.Go(func() { b.err = f() })
	return nil
}

func (b *background) wait() error {
	b.running.Wait()
	return b.err
}

// ascending returns the indexes of the keys in ascending order of the keys. Equal
// keys keep their order.
func ascending(keys [][]byte) []int {
	order := make([]int, len(keys))
	for i := range order {
		order[i] = i
	}
	if slices.IsSortedFunc(keys, bytes.Compare) { // as in most imports
		return order
	}
	// Comparing the first bytes in which keys differ is usually enough, so these
	// are kept together.
	type place struct {
		head uint64
		at   int
	}
	shared := len(keys[0])
	for _, key := range keys {
		shared = sharedLength(keys[0][:shared], key)
	}
	places := make([]place, len(keys))
	for i, key := range keys {
		var head [8]byte
		copy(head[:], key[shared:])
		places[i] = place{binary.BigEndian.Uint64(head[:]), i}
	}
	slices.SortFunc(places, func(a, b place) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		if c := bytes.Compare(keys[a.at][shared:], keys[b.at][shared:]); c != 0 {
			return c
		}
		return cmp.Compare(a.at, b.at)
	})
	for i := range places {
		order[i] = places[i].at
	}
	return order
}

package spool

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// Ascending returns the indexes of the keys in ascending order of the keys. Equal keys keep
// their order.
func Ascending(keys [][]byte) []int {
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
	shared := len(commonPrefix(keys))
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

func commonPrefix(keys [][]byte) []byte {
	prefix := keys[0]
	for _, key := range keys {
		for !bytes.HasPrefix(key, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}
	return prefix
}

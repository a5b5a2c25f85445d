package spool

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestAscending sorts keys with equal prefixes, and equal keys.
func TestAscending(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		prefix := rapid.SampledFrom([]string{"", "f", "fdocument\x00a"}).Draw(rt, "prefix")
		key := rapid.Custom(func(rt *rapid.T) []byte {
			return append([]byte(prefix), rapid.SliceOfN(rapid.ByteRange(0, 2), 0, 12).Draw(rt, "rest")...)
		})
		keys := rapid.SliceOf(key).Draw(rt, "keys")
		want := make([]int, len(keys))
		for i := range want {
			want[i] = i
		}
		slices.SortStableFunc(want, func(a, b int) int { return bytes.Compare(keys[a], keys[b]) })
		if got := Ascending(keys); !slices.Equal(got, want) {
			rt.Fatalf("%q: %v, want %v", keys, got, want)
		}
	})
}

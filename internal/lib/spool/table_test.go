package spool

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func noPause() error { return nil }

func TestTableEqualsMap(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := Config{Memory: 1 << (8 + random.IntN(9))}
		if seed%4 > 0 {
			c.Dir = t.TempDir()
		}
		newKey := func() string { return fmt.Sprint(random.IntN(3000)) }
		newValue := func() string { return fmt.Sprintf("%030d", random.Uint64()) }
		table := NewTable(c)
		want := map[string]string{}
		for range seed * 200 {
			key := newKey()
			value := newValue()
			table.Add([]byte(key), []byte(value))
			if want[key] == "" {
				want[key] = value
			}
		}
		table.Seal(noPause)
		overwrite := func() {
			key := newKey()
			got, found := table.Get([]byte(key))
			if string(got) != want[key] {
				t.Fatalf("seed %d: %s has %q, want %q", seed, key, got, want[key])
			}
			if found {
				want[key] = newValue()
				table.Set([]byte(key), []byte(want[key]))
			}
		}
		for range 10 {
			overwrite()
			prefix := newKey()[:random.IntN(2)]
			from := newKey()
			var got []string
			for key, value := range table.Range([]byte(prefix), from) {
				if string(value) != want[string(key)] {
					t.Fatalf("seed %d: the range has a stale value for %s", seed, key)
				}
				overwrite() // may evict the range's block
				got = append(got, string(key))
			}
			keys := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(k string) bool { return !strings.HasPrefix(k, prefix) || k < prefix+from })
			if !slices.Equal(got, keys) {
				t.Fatalf("seed %d: got %v, want %v", seed, got, keys)
			}
		}
		must(t, table.Err())
		must(t, table.Close())
	}
}

func TestTableReportsTruncatedFile(t *testing.T) {
	table := NewTable(Config{Dir: t.TempDir(), Memory: 1})
	table.Add([]byte("key"), []byte("value"))
	table.Seal(noPause)
	must(t, table.data.file.Truncate(3))
	if _, found := table.Get([]byte("key")); found || table.Err() == nil {
		t.Errorf("got %t and %v, want a failure", found, table.Err())
	}
	must(t, table.Close())
}

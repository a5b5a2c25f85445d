package spool

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestDictionaryEqualsMap(t *testing.T) {
	const memory = 4 << 10
	d := &Dictionary{Config: Config{Dir: t.TempDir(), Memory: memory}}
	inMemory := &Dictionary{}
	want := map[string]uint32{}
	random := rand.New(rand.NewPCG(1, 2))
	for range 8000 {
		s := fmt.Sprint("user-", random.IntN(4000))
		n, known := want[s]
		if got, found := d.Find(s); found != known || got != n {
			t.Fatalf("Find(%q) = %d, %v; want %d, %v", s, got, found, n, known)
		}
		if !known {
			n = uint32(len(want))
			want[s] = n
		}
		if got := d.Add(s); got != n || d.At(n) != s || d.Hash(n) != inMemory.Hash(inMemory.Add(s)) {
			t.Fatalf("Add(%q) = %d, want %d, which has %q", s, got, n, d.At(n))
		}
	}
	if d.Len() != len(want) || d.Resident() > memory/residentBytes {
		t.Errorf("%d strings, want %d; %d are in memory", d.Len(), len(want), d.Resident())
	}
	if err := errors.Join(d.Err(), d.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestDictionaryReportsFullDisk(t *testing.T) {
	full := errors.New("the disk is full")
	for writes := range 12 {
		checkSpace := func() error {
			writes--
			if writes < 0 {
				return full
			}
			return nil
		}
		d := &Dictionary{Config: Config{Dir: t.TempDir(), Memory: 1, CheckSpace: checkSpace}}
		for i := range 500 {
			d.At(d.Add(fmt.Sprint(i)) / 2)
		}
		if err := errors.Join(d.Err(), d.Close()); !errors.Is(err, full) {
			t.Errorf("got %v, want %v", err, full)
		}
	}
}

package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// tabled returns a store whose relationships, documents and chains are all in
// tables.
func tabled(t *testing.T) *Store {
	t.Helper()
	config := Config{Dir: t.TempDir(), CacheBytes: -1, MinFree: 1, memTable: smallMemTable}
	s := open(t, config)
	text := testSchema
	apply(t, s, &Transaction{Schema: &text})
	for i := range 8 {
		tx := &Transaction{
			Documents: []DocumentUpdate{{Key: fmt.Sprintf("paper-%d", i), Class: ClassOpen, Value: []byte(`"a document"`)}},
			Records:   []ChainRecord{{Chain: "audit", Value: []byte(`"a record"`)}},
		}
		for j := range 250 {
			tx.Updates = append(tx.Updates, updates(t, Create, fmt.Sprintf("document:d%d#viewer@user:u%03d", i, j))...)
		}
		apply(t, s, tx)
	}
	state := s.State()
	shut(t, s) // writes the memory tables to disk
	s, err := OpenAt(config, stateOf(state))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// rot flips one bit in a table of a running store.
func rot(t *testing.T, name string, at int64, bit byte) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	var b [1]byte
	if _, err = f.ReadAt(b[:], at); err == nil {
		b[0] ^= bit
		_, err = f.WriteAt(b[:], at)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// place is a place of a text in a table.
type place struct {
	name string
	at   int64
}

// places finds a text in the tables.
func places(t *testing.T, s *Store, text string) (all []place) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(s.db().backend.dir, tablePattern))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for from := 0; ; {
			at := bytes.Index(data[from:], []byte(text))
			if at < 0 {
				break
			}
			all = append(all, place{name, int64(from + at)})
			from += at + 1
		}
	}
	return all
}

// damaged checks that a verification finds the damage.
func damaged(t *testing.T, s *Store, what string) {
	t.Helper()
	told := ""
	_, err := s.VerifyWith(t.Context(), VerifyOptions{Fault: func(fault string) { told = fault }})
	var corrupt *CorruptError
	if !errors.As(err, &corrupt) {
		t.Errorf("%s: the pass returned %v", what, err)
	} else if !strings.Contains(corrupt.Msg, told) || told == "" {
		t.Errorf("%s: it told %q first, and then %v", what, told, err)
	}
}

// TestVerifyFindsBits flips single bits in the tables of a running store: in every
// index, and at random places.
func TestVerifyFindsBits(t *testing.T) {
	s := tabled(t)
	random := rand.New(rand.NewPCG(1, 2))
	try := func(what string, p place) {
		bit := byte(1) << random.IntN(8)
		rot(t, p.name, p.at, bit)
		damaged(t, s, fmt.Sprintf("%s: bit %#x at %d of %s", what, bit, p.at, filepath.Base(p.name)))
		rot(t, p.name, p.at, bit)
	}
	for what, text := range map[string]string{
		"a forward key": "viewer\x00user\x00\x00u", "a reverse key": "\x00document\x00viewer\x00d",
		"a document": `"a document"`, "a record of a chain": `"a record"`, "the schema": "definition group",
	} {
		all := places(t, s, text)
		if len(all) == 0 {
			t.Fatalf("no table has %s", what)
		}
		for range 4 {
			p := all[random.IntN(len(all))]
			p.at += random.Int64N(int64(len(text)))
			try(what, p)
		}
	}
	tables := places(t, s, "audit")
	for range 40 {
		p := tables[random.IntN(len(tables))]
		info, err := os.Stat(p.name)
		if err != nil {
			t.Fatal(err)
		}
		p.at = random.Int64N(info.Size())
		try("anywhere", p)
	}
	if err := s.Verify(t.Context(), nil); err != nil {
		t.Errorf("every bit is as it was: %v", err)
	}
}

// TestVerifyFindsCompacted lets Badger compact a table with a wrong bit. Afterwards
// all checksums are right, but another person has access.
func TestVerifyFindsCompacted(t *testing.T) {
	s := tabled(t)
	for _, p := range places(t, s, "u007") {
		rot(t, p.name, p.at+3, 1) // u006
	}
	whole := func() bool { return s.db().backend.checkBlocks(func(int) error { return nil }) == nil }
	if whole() {
		t.Fatal("the checksums are right before the table is compacted")
	}
	for i := 0; !whole(); i++ { // write until there are enough tables for a compaction
		if i == 1000 {
			t.Fatal("the table was not compacted")
		}
		tx := &Transaction{}
		for j := range 500 {
			tx.Updates = append(tx.Updates, updates(t, Create, fmt.Sprintf("document:d%dx%d#editor@user:u%d", i%8, i, j))...)
		}
		apply(t, s, tx)
	}
	damaged(t, s, "compacted")
}

// TestVerifyBeside verifies the store repeatedly while everything else happens:
// writes, deletes, new schemas, a moving floor, removed records, compactions and
// replaced databases. None of this may be reported as damage.
func TestVerifyBeside(t *testing.T) {
	s := open(t, Config{Dir: t.TempDir(), CacheBytes: -1, MinFree: 1, memTable: smallMemTable})
	text := testSchema
	apply(t, s, &Transaction{Schema: &text})
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	turn := make(chan struct{}) // one transaction in each pause, so that there are some during each verification
	writing.Go(func() {
		defer cancel()
		random := rand.New(rand.NewPCG(3, 4))
		for i := range 300 {
			if err := disturb(s, random, i); err != nil {
				t.Errorf("step %d: %v", i, err)
				return
			}
			select {
			case <-turn:
			case <-t.Context().Done():
				return
			}
		}
	})
	passes, replaced := 0, 0
	for ctx.Err() == nil {
		_, err := s.VerifyWith(ctx, VerifyOptions{Rest: func(ctx context.Context, _ int64) error {
			select {
			case turn <- struct{}{}:
			case <-ctx.Done():
			}
			return nil
		}})
		switch {
		case errors.Is(err, ErrReplaced):
			replaced++
		case err != nil && ctx.Err() == nil:
			t.Fatalf("pass %d: %v", passes, err)
		default:
			passes++
		}
	}
	writing.Wait()
	if passes < 5 || replaced == 0 {
		t.Errorf("%d passes came to their end, and %d were overtaken", passes, replaced)
	}
}

// disturb makes one random change during a verification.
func disturb(s *Store, random *rand.Rand, i int) error {
	if i%50 == 49 {
		var dump bytes.Buffer
		state, head := s.State(), s.Head()
		if err := s.Dump(context.Background(), head, &dump); err != nil {
			return err
		}
		return s.Load(context.Background(), state, &dump)
	}
	tx := &Transaction{Time: testTime.Add(time.Duration(i) * time.Second)}
	switch i % 10 {
	case 3:
		text := testSchema + strings.Repeat("\n", i)
		tx.Schema = &text
	case 5:
		tx.Floor = s.Head() - min(s.Head()-1, 5)
	case 7:
		tx.Deletes = []FilterDelete{{Filter: Filter{ResourceType: "document", ResourceID: fmt.Sprint(random.IntN(20))}}}
	case 9:
		if i > 20 {
			tx.Forget = []ForgetRecords{{Chain: "audit", Through: uint64(i / 3)}}
		}
	}
	if tx.Schema == nil {
		for j := range 40 {
			u := Update{Op: Touch}
			u.Relationship.Resource.Type, u.Relationship.Resource.ID, u.Relationship.Relation = "document", fmt.Sprint(random.IntN(20)), "viewer"
			u.Relationship.Subject.Type, u.Relationship.Subject.ID = "user", fmt.Sprintf("%d-%d", j, random.IntN(5))
			tx.Updates = append(tx.Updates, u)
		}
		tx.Records = []ChainRecord{{Chain: "audit", Value: []byte(fmt.Sprint(i))}}
		tx.Documents = []DocumentUpdate{{Key: fmt.Sprint(random.IntN(9)), Class: ClassSealed, Value: []byte(fmt.Sprint(i))}}
	}
	_, err := s.Apply(s.Head()+1, tx)
	return err
}

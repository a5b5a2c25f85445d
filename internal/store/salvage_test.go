package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// salvageable returns a copy of a running store with a table, a write-ahead log and overflowed
// keys, and its relationships.
func salvageable(t *testing.T) (dir string, want []string) {
	config := overflowConfig(t, 256)
	config.MinFree = 1
	s := openAt(t, config, nil)
	s.AllowNewFormat()
	apply(t, s, &Transaction{Schema: new(testSchema)})
	apply(t, s, large(t, 400))
	apply(t, s, &Transaction{Updates: updates(t, Touch, "document:d7#editor@user:mallory", "document:d7#editor@user:leaver")})
	for i := range 41 {
		op := []Op{Touch, Delete}[i%2]
		apply(t, s, &Transaction{Updates: append(updates(t, op, "group:a#member@user:back"), updates(t, Touch+Delete-op, "group:a#member@user:gone")...)})
	}
	if len(s.db().backend.overflows.all()) == 0 {
		t.Fatal("no key has overflowed")
	}
	state := s.State()
	must(t, s.Close())
	s = openAt(t, config, state)
	apply(t, s, &Transaction{Updates: updates(t, Delete, "document:d7#editor@user:leaver")})
	apply(t, s, &Transaction{
		Updates:   updates(t, Touch, `document:new#viewer@user:bo[on_day:{"day":"mon"}][expiration:2099-01-01T00:00:00Z]`),
		Documents: []DocumentUpdate{{Key: "x", Class: ClassOpen, Value: []byte("1")}},
	})
	must(t, s.Sync())
	for r, err := range snapshot(t, s, 0).Relationships(t.Context(), Filter{}, nil) {
		must(t, err)
		want = append(want, r.String())
	}
	if _, err := Salvage(t.Context(), config.Dir, io.Discard); !errors.As(err, new(*DirectoryInUseError)) {
		t.Errorf("a directory in use: %v", err)
	}
	dir = t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(config.Dir)))
	return dir, want
}

// salvageWith salvages a directory while its only file that matches a pattern is changed, or
// removed for nil. It returns the ordinary lines and the others.
func salvageWith(t *testing.T, dir, pattern string, change func([]byte) []byte) (found *Salvaged, lines, others []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(names) != 1 {
		t.Fatalf("%s: %v, %v", pattern, names, err)
	}
	before, err := os.ReadFile(names[0])
	must(t, err)
	must(t, os.Remove(names[0]))
	if after := change(bytes.Clone(before)); after != nil {
		must(t, os.WriteFile(names[0], after, 0o600))
	}
	var out strings.Builder
	found, err = Salvage(t.Context(), dir, &out)
	must(t, err)
	must(t, os.WriteFile(names[0], before, 0o600))
	for line := range strings.Lines(out.String()) {
		line = strings.TrimSuffix(line, "\n")
		if line[0] == '?' || line[0] == '/' {
			others = append(others, line)
		} else {
			lines = append(lines, line)
		}
	}
	return found, lines, others
}

// replacing changes the first occurrence of each text to the one after it.
func replacing(t *testing.T, pairs ...string) func([]byte) []byte {
	return func(data []byte) []byte {
		for pair := range slices.Chunk(pairs, 2) {
			if !bytes.Contains(data, []byte(pair[0])) {
				t.Fatalf("%q is not stored", pair[0])
			}
			data = bytes.Replace(data, []byte(pair[0]), []byte(pair[1]), 1)
		}
		return data
	}
}

func TestSalvage(t *testing.T) {
	dir, want := salvageable(t)
	const forward, reverse = "\x00\x00mallory\xff", "mallory\x00\x00document"
	const line = " index: document:d7#editor@user:mallor"
	removed := func([]byte) []byte { return nil }
	shortened := func(data []byte) []byte { return data[:len(data)-1] }
	for name, c := range map[string]struct {
		file     string
		change   func([]byte) []byte
		fault    string
		mismatch bool
		others   []string
	}{
		"intact": {file: "db/*.sst", change: replacing(t)},
		"forward key": {file: "db/*.sst", change: replacing(t, forward, "\x00\x00mallorx\xff"), fault: "1 of",
			others: []string{"// dropped, only in the forward" + line + "x", "// kept, only in the reverse" + line + "y"}},
		"reverse key": {file: "db/*.sst", change: replacing(t, reverse, "mallorx\x00\x00document"), fault: "1 of",
			others: []string{"// dropped, only in the reverse" + line + "x", "// kept, only in the forward" + line + "y"}},
		"both keys": {file: "db/*.sst", change: replacing(t, forward, "\x00\x00mallor\n\xff", reverse, "mallorx\x00\x00document"), fault: "2 of", mismatch: true,
			others: []string{`? only in the forward index: "document\x00d7\x00editor\x00user\x00\x00mallor\n" ""`, "? only in the reverse" + line + "x"}},
		"logged delete": {file: "db/*.mem", change: replacing(t, "\x00\x00leaver\xff", "\x00\x00leavex\xff"), fault: "no intact entry",
			others: []string{"// dropped, only in the forward index: document:d7#editor@user:leaver"}},
		"short table":    {file: "db/*.sst", change: shortened, fault: "its index"},
		"zeroed index":   {file: "db/*.sst", change: func(data []byte) []byte { return append(data[:len(data)-64], make([]byte, 64)...) }, fault: "its index"},
		"no table":       {file: "db/*.sst", change: removed, fault: "is missing", mismatch: true},
		"short manifest": {file: "db/" + badgerguard.Manifest, change: shortened, fault: "incomplete"},
		"no manifest":    {file: "db/" + badgerguard.Manifest, change: removed, fault: badgerguard.Manifest},
		"no format":      {file: formatFile, change: removed, fault: formatFile},
	} {
		found, lines, others := salvageWith(t, dir, c.file, c.change)
		faults := strings.Join(found.Faults, "\n")
		if found.Matches == c.mismatch || !strings.Contains(faults, c.fault) || c.fault == "" && faults != "" || !slices.Equal(others, c.others) {
			t.Errorf("%s: matches %v, faults %q, lines %q", name, found.Matches, faults, others)
		}
		if found.Matches && (!slices.Equal(lines, want) || found.Schema != testSchema || found.Documents != 1) {
			t.Errorf("%s: %d of %d relationships, %d documents, schema %q", name, len(lines), len(want), found.Documents, found.Schema)
		}
		if slices.ContainsFunc(lines, func(l string) bool { return !slices.Contains(want, l) }) {
			t.Errorf("%s: a relationship was invented", name)
		}
	}
	if found, _, _ := salvageWith(t, dir, "db/*.mem", removed); !strings.Contains(fmt.Sprint(found.Faults), "was written") {
		t.Errorf("the loss of the newest revisions: %q", found.Faults)
	}
}

func TestSalvageOfRandomDamage(t *testing.T) {
	dir, want := salvageable(t)
	random := rand.New(rand.NewPCG(uint64(testenv.Seed(t)), 0))
	matches := 0
	for trial := range 150 {
		found, lines, _ := salvageWith(t, dir, []string{"db/*.sst", "db/*.sst", "db/*.mem"}[trial%3], func(data []byte) []byte {
			used := data[:len(bytes.TrimRight(data, "\x00"))]
			const logHeader = 20 // is not needed
			at := logHeader + random.IntN(len(used)-logHeader)
			for i := at; i < min(at+[]int{1, 512}[trial%2], len(used)); i++ {
				used[i] ^= byte(1 + random.IntN(255))
			}
			return data
		})
		if len(found.Faults) == 0 {
			t.Errorf("trial %d: no damage was reported", trial)
		}
		// Without a part of the write-ahead log, an earlier revision may match.
		if found.Matches && !strings.Contains(fmt.Sprint(found.Faults), "was written") {
			matches++
			if !slices.Equal(lines, want) {
				t.Errorf("trial %d: the state hash matches wrong relationships", trial)
			}
		}
	}
	if matches < 50 {
		t.Errorf("only %d trials recovered everything", matches)
	}
}

// A compaction gives damaged data valid checksums.
func TestSalvageAfterCompaction(t *testing.T) {
	s := openAt(t, Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable, CacheBytes: -1}, nil)
	apply(t, s, &Transaction{Schema: new(testSchema)})
	apply(t, s, large(t, 3))
	must(t, s.Compact(t.Context()))
	apply(t, s, &Transaction{Updates: updates(t, Touch, "document:a#viewer@user:bo")})
	changed := parse(t, "document:d1#viewer@user:anne[expiration:2099-01-01T00:00:00Z]")
	value, err := encodeTrait(changed.Trait)
	must(t, err)
	must(t, s.db().backend.apply(s.Head(), []entry{{key: forwardKey(nil, &changed), value: value}}))
	must(t, s.Close())
	found, lines, others := salvageWith(t, s.config.Dir, formatFile, replacing(t))
	if !found.Matches || found.Disputed != 1 || len(found.Faults) > 0 || len(others) != 2 || !slices.Contains(lines, changed.Key().String()) {
		t.Errorf("%+v, %q, %q", found, lines, others)
	}
}

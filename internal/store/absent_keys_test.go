package store

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// TestGaps looks up random keys in random histories. A key that is reported as
// absent must be absent.
func TestGaps(t *testing.T) {
	frees := 0
	rapid.Check(t, func(rt *rapid.T) {
		b, err := openBackend("", &Config{memTable: smallMemTable, Thresholds: thresholds.Default()})
		if err != nil {
			rt.Fatal(err)
		}
		defer func() {
			if err := b.close(); err != nil {
				rt.Fatal(err)
			}
		}()
		key := rapid.Custom(func(rt *rapid.T) []byte {
			return fmt.Appendf(nil, "f%c%02d", rapid.RuneFrom([]rune("abc")).Draw(rt, "part"), rapid.IntRange(0, 99).Draw(rt, "number"))
		})
		last := Revision(rapid.IntRange(1, 5).Draw(rt, "revisions"))
		for rev := Revision(1); rev <= last; rev++ {
			var entries []entry
			for _, k := range rapid.SliceOfDistinct(key, func(k []byte) string { return string(k) }).Draw(rt, "keys") {
				entries = append(entries, entry{key: k, remove: rapid.Bool().Draw(rt, "remove")})
			}
			if rapid.Bool().Draw(rt, "clear") { // many removed keys next to each other
				entries = nil
				for i := range 100 {
					entries = append(entries, entry{key: fmt.Appendf(nil, "fb%02d", i), remove: i != 90})
				}
			}
			if err := b.apply(rev, entries); err != nil {
				rt.Fatal(err)
			}
		}
		rev := Revision(rapid.Uint64Range(1, uint64(last)).Draw(rt, "at"))
		v := b.view(rev)
		keys := rapid.SliceOfN(key, thresholds.Default().GapsChanges, -1).Draw(rt, "asked")
		g := b.gaps(rev, len(keys))
		defer g.close()
		for _, i := range spool.Ascending(keys) {
			absent := g.free(keys[i])
			_, ok, err := v.get(keys[i])
			if err != nil || ok && absent {
				rt.Fatalf("%s is stored, and was said not to be (%v)", keys[i], err)
			}
			if absent {
				frees++
			}
		}
		g.close()
		g = b.gaps(rev, thresholds.Default().GapsChanges)
		for _, prefix := range []string{"fa", "fb", "fb1", "fb9", "fc"} {
			if !g.freePrefix([]byte(prefix)) {
				continue
			}
			s, err := v.scan([]byte(prefix))
			if err != nil {
				rt.Fatal(err)
			}
			if s.seek(nil); s.valid() {
				rt.Fatalf("%s is stored, and nothing with %s was said to be", s.key(), prefix)
			}
			s.close()
			frees++
		}
	})
	if frees == 0 {
		t.Error("nothing was ever found to be free")
	}
}

// TestGapsPay counts seeks: one for an empty range of keys, and none after that if
// every key exists.
func TestGapsPay(t *testing.T) {
	b, err := openBackend("", &Config{memTable: smallMemTable, Thresholds: thresholds.Default()})
	if err != nil {
		t.Fatal(err)
	}
	var entries []entry
	for i := range 1000 {
		entries = append(entries, entry{key: fmt.Appendf(nil, "fb%04d", i)})
	}
	if err := b.apply(1, entries); err != nil {
		t.Fatal(err)
	}
	for i := range entries { // later keys must not be visited
		entries[i].key = fmt.Appendf(nil, "fd%04d", i)
	}
	if err := b.apply(2, entries); err != nil {
		t.Fatal(err)
	}
	for prefix, most := range map[string]int{"fa": 1, "fb": gapsTried, "fc": 1, "fd": 1000/gapsVersion + 1} {
		g := b.gaps(1, 1000)
		for i := range 1000 {
			if free := g.free(fmt.Appendf(nil, "%s%04d", prefix, i)); free != (prefix != "fb") {
				t.Errorf("%s%04d is free: %v", prefix, i, free)
			}
		}
		if g.seeks > most {
			t.Errorf("%d seeks for %s; want at most %d", g.seeks, prefix, most)
		}
		g.close()
	}
	if err := b.close(); err != nil {
		t.Fatal(err)
	}
}

const pendingSchema = `use constraint

definition user {}

definition document {
	relation owner: user
	relation viewer: user
	relation banned: user
	constraint one = at_most_one(owner)
	constraint owned = at_least_one(owner)
	constraint apart = exclusive(viewer, banned)
}
`

func drawn(document int, relation string, user int) engine.Relationship {
	return engine.Relationship{
		Resource: engine.Object{Type: "document", ID: fmt.Sprint("d", document)}, Relation: relation,
		Subject: engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprint("u", user)}},
	}
}

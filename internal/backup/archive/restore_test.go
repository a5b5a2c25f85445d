package archive

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// contents prints a state with the versions of its documents and the times of its tuples.
func contents(t *testing.T, sn *store.Snapshot) string {
	defer sn.Close()
	schema, err := sn.Schema()
	must(t, err)
	chain, _, err := sn.Chain("audit")
	must(t, err)
	all := []any{schema.Source(), chain}
	for r, err := range sn.Relationships(t.Context(), store.Filter{}, nil) {
		all = append(all, r.String(), err)
	}
	for u, err := range sn.Tuples(t.Context(), store.Filter{Namespace: store.NewNamespace("s")}, nil) {
		all = append(all, u.Relationship.String(), u.Time, err)
	}
	for d, err := range sn.Documents(t.Context(), "", "") {
		all = append(all, d, err)
	}
	return fmt.Sprintln(all...)
}

func TestEveryKindOfChange(t *testing.T) {
	h := start(t)
	h.Key = newKey(t)
	h.step()
	tuple := h.change(store.Touch, "doc:a#viewer@user:a").Relationship
	tuple.Resource.Type, tuple.Subject.Type = "~s:doc", "~s:user"
	var bulk []store.Update // its record has several chunks
	for i := range 500 {
		bulk = append(bulk, h.change(store.Create, fmt.Sprintf("doc:bulk#viewer@user:%0200d", i)))
	}
	counters := map[store.Point]bool{}
	for _, tx := range []store.Transaction{
		{Updates: []store.Update{h.change(store.Create, "doc:a#viewer@user:a")}},
		{Counters: []store.CounterUpdate{{Name: "docs", Filter: &store.Filter{ResourceType: "doc"}}}},
		{Updates: append(bulk, h.change(store.Touch, "doc:a#viewer@user:a[expiration:2100-01-01T00:00:00Z]"))},
		{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc", ResourceID: "bulk"}}}},
		{Schema: new(testSchema + "\ndefinition team {}"), Counters: []store.CounterUpdate{{Name: "docs"}}},
		{Documents: []store.DocumentUpdate{{Key: "a", Class: store.ClassOpen, Value: []byte("1")}, {Key: "b", Class: store.ClassSealed, Value: []byte("2")}}},
		{Documents: []store.DocumentUpdate{{Key: "a"}, {Key: "b", Class: store.ClassSealed, Value: []byte("3")}}},
		{Records: []store.ChainRecord{{Chain: "audit", Value: []byte("1")}, {Chain: "audit", Value: []byte(`"name"`)}}},
		{Records: []store.ChainRecord{{Chain: "audit", Value: []byte("3"), Redacts: []store.Redaction{{Number: 2, Value: []byte("null")}}}}},
		{Forget: []store.ForgetRecords{{Chain: "audit", Through: 1}}},
		{Tuples: []store.TupleUpdate{{Op: store.Create, Relationship: tuple}}, TupleLog: "log"},
		{Tuples: []store.TupleUpdate{{Op: store.Delete, Relationship: tuple}}, TupleLog: "log"},
	} {
		p := h.propose(tx)
		sn, err := h.replica.SnapshotAt(p.Revision)
		must(t, err)
		_, counters[p] = sn.Counter("docs")
		sn.Close()
	}
	h.ahead = time.Hour // the last point is restored from a full backup
	counters[h.step()] = false
	for p, counter := range counters {
		withScratch(t, func(s *store.Store) {
			_, err := h.catalog().Restore(t.Context(), s, h.Key, Target{Revision: p.Revision})
			must(t, err)
			restored, err := s.Snapshot(0)
			must(t, err)
			original, err := h.replica.SnapshotAt(p.Revision)
			must(t, err)
			if got, want := contents(t, restored), contents(t, original.Snapshot); got != want || counter != (len(s.RegisteredCounters()) == 1) {
				t.Errorf("revision %d has the counters %v and\n%.2000s\nwant\n%.2000s", p.Revision, s.RegisteredCounters(), got, want)
			}
		})
	}
	h.verifies(0)
}

func TestTargets(t *testing.T) {
	h := start(t)
	first, middle := h.step(), h.write()
	testenv.Eventually(t, "the clock advances", func() bool { return time.Now().UnixMilli() > middle.Millis })
	last := h.step()
	h.restores(Target{}, last)
	h.restores(Target{Time: middle.Time()}, middle)
	h.refuses(Target{Revision: first.Revision - 1}, "before the start", describe(first))
	h.refuses(Target{Time: first.Time().Add(-time.Second)}, "before the start")
	h.refuses(Target{Revision: last.Revision + 1}, "after the end", lastIs(last))
	idle := Target{Time: last.Time().Add(10 * time.Minute)}
	h.refuses(idle, "after the end", lastIs(last))
	h.ahead = 11 * time.Minute
	must(t, h.ship(t.Context(), true))
	h.restores(idle, last)
	if n := len(h.catalog().segments); n != 1 {
		t.Errorf("%d segments, want none for the idle time", n)
	}
	h.ahead = -time.Hour // as if the log's time were ahead
	testenv.Eventually(t, "the clock advances", func() bool { return time.Now().UnixMilli() > last.Millis })
	h.step()
	h.refuses(Target{Time: last.Time()}, "ambiguous")
}

func TestClockSetBack(t *testing.T) {
	c := &Catalog{}
	for i, millis := range []int64{10, 90, 20, 30} {
		c.segments = append(c.segments, object{Point: store.Point{Revision: store.Revision(i + 1), Millis: millis}})
	}
	if rev, err := c.revisionAt(time.UnixMilli(25), time.UnixMilli(50)); rev != 3 || err != nil {
		t.Errorf("while the wrong date is in the future: %d, %v", rev, err)
	}
	if rev, err := c.revisionAt(time.UnixMilli(25), time.UnixMilli(100)); err == nil {
		t.Errorf("an ambiguous time gives revision %d", rev)
	}
}

func TestDamagedSegments(t *testing.T) {
	for _, key := range []backup.Key{{}, newKey(t)} {
		h := start(t)
		h.Key = key
		points := []store.Point{h.step(), h.step(), h.step()}
		segments := h.catalog().segments
		for i, o := range segments {
			good, err := os.ReadFile(h.file(o))
			must(t, err)
			other, err := os.ReadFile(h.file(segments[1-i]))
			must(t, err)
			flipped := bytes.Clone(good)
			flipped[len(good)-10] ^= 1
			for _, bad := range [][]byte{nil, good[:len(good)-1], flipped, other} {
				must(t, os.WriteFile(h.file(o), bad, 0o600))
				h.refuses(Target{}, o.name()+" is damaged", lastIs(points[i]))
			}
			must(t, os.Remove(h.file(o)))
			h.refuses(Target{}, "gap", lastIs(points[i]))
			h.refuses(Target{Time: time.Now()}, "gap", lastIs(points[i]))
			h.restores(Target{Revision: points[i].Revision}, points[i])
			h.verifies(1)
			must(t, os.WriteFile(h.file(o), good, 0o600))
		}
	}
}

func TestDamagedFullBackup(t *testing.T) {
	h := start(t)
	h.step()
	h.ahead = time.Hour
	last, fulls := h.step(), h.catalog().fulls
	must(t, os.Truncate(h.file(fulls[1]), fulls[1].bytes-1))
	if r, err := h.restore(Target{}); err != nil || r.Point != last || len(r.Skipped) != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	h.verifies(1)
	must(t, os.Truncate(h.file(fulls[0]), 10))
	h.refuses(Target{}, "damaged", "no earlier point")
}

func TestVerifyAfterRepair(t *testing.T) {
	h := start(t)
	h.step()
	h.step()
	must(t, os.Remove(h.file(h.catalog().segments[0])))
	full, last := h.step(), h.step()
	h.restores(Target{}, last)
	withScratch(t, func(s *store.Store) {
		faults, err := h.catalog().Verify(t.Context(), s, h.Key)
		must(t, err)
		if got := fmt.Sprint(faults); strings.Contains(got, "--at") || !strings.Contains(got, "full backup of "+describe(full)) {
			t.Errorf("%s, want the later full backup and no advice to restore an earlier point", got)
		}
	})
}

func TestSameRevisionWithTwoKeys(t *testing.T) {
	h, old := start(t), newKey(t)
	h.Key = old
	shared := h.step()
	h.Key, h.ahead = newKey(t), time.Second
	must(t, h.maintain(t.Context()))
	h.step()
	h.Key = old
	h.restores(Target{Revision: shared.Revision}, shared)
	h.refuses(Target{}, fullDir+"/", "another key")
}

func TestDamagedMarker(t *testing.T) {
	h := start(t)
	last, name := h.step(), filepath.Join(h.dir, markerName(h.timeline(), h.node))
	must(t, os.WriteFile(name, []byte(`{"Revision":1}`), 0o600))
	h.refuses(Target{}, "damaged", lastIs(last))
	must(t, os.Remove(name))
	h.refuses(Target{}, "missing", lastIs(last))
	h.restores(Target{Revision: last.Revision}, last)
}

func TestParseTarget(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 20, 0, 0, time.UTC)
	for _, text := range []string{"20m", "2026-03-01T12:00:00.000Z", " 2026-03-01 13:00:00+01:00"} {
		if got, err := ParseTarget(text, now); err != nil || now.Sub(got.Time) != 20*time.Minute {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for text := range strings.SplitSeq(",0,-1,-20m,2026-03-01,2026-03-01T12:00:00,0001-01-01T00:00:00Z,18446744073709551615", ",") {
		if got, err := ParseTarget(text, now); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

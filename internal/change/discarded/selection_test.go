package discarded

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// write is a revision that deletes n relationships, unless it has another operation.
type write struct {
	n                                   int
	actor, typeName, subject, store, op string
	partOf                              uint64
	pause                               time.Duration
}

// tallyOf numbers the writes from 1.
func tallyOf(writes []write) *Tally {
	t := &Tally{}
	var now time.Time
	for i, w := range writes {
		now = now.Add(w.pause)
		for id := range w.n {
			subject := cmp.Or(w.subject, fmt.Sprintf("user:%d-%d", i, id))
			t.Add(&Entry{
				Revision: uint64(i + 1), PartOf: w.partOf, Kind: Delete, Store: w.store, Operation: cmp.Or(w.op, OpDelete), Time: now, Actor: w.actor,
				Relationship: fmt.Appendf(nil, `{"resource":"%s:%d","relation":"viewer","subject":%q}`, cmp.Or(w.typeName, "doc"), id, subject),
			})
		}
	}
	return t
}

func rangesOf(t *testing.T, texts string) (all []Range) {
	for text := range strings.FieldsSeq(texts) {
		r, ok := ParseRange(text)
		if !ok {
			t.Fatalf("%q is no range", text)
		}
		all = append(all, r)
	}
	return all
}

func TestOmit(t *testing.T) {
	full := write{n: 1000}
	one := write{n: 1}
	other := write{n: 1, actor: "shop"}
	labeled := []write{full, other, {n: 1000, partOf: 1}, {n: 5, partOf: 1}, one}
	for _, c := range []struct {
		name           string
		writes         []write
		except, repeat string
		want           string // the omitted revisions, or a part of the error
	}{
		{"the first part of a delete", []write{{n: 10_000}, full, one}, "1", "", "pass --except 1..3,"},
		{"all but its last part", []write{full, full, one}, "1..2", "", "pass --except 1..3,"},
		{"all but its first part", []write{full, full, one}, "2..3", "", "pass --except 1..3,"},
		{"parts that end early", []write{{n: 998}, {n: 9_990}, one}, "1", "", "pass --except 1..3,"},
		{"a large part that is not full", []write{full, {n: 1200}, full, one}, "1..4", "", "[1 2 3 4]"},
		{"each of its parts", []write{full, full, one}, "1 2 3", "", "[1 2 3]"},
		{"others write in between", []write{full, other, full, other, one}, "1..5", "", "[1 3 5]"},
		{"its author revokes in between", []write{full, one, full, one}, "1..4", "", "[1 3 4]"},
		{"its author revokes afterward", []write{full, {n: 1200}, one}, "1..2", "", "[1 2]"},
		{"a revocation looks like its end", []write{full, full, one}, "1..3", "3", "[1 2]"},
		{"that revocation is only repeated", []write{full, one}, "1", "2", "[1]"},
		{"a subject has several types", []write{{n: 1000, subject: "user:a"}, {n: 1, subject: "user:a", typeName: "page"}}, "1", "", "pass --except 1..2,"},
		{"one transaction", []write{{n: 5200}, one}, "1", "", "[1]"},
		{"another type", []write{full, {n: 1, typeName: "page"}}, "1", "", "[1]"},
		{"another store", []write{full, {n: 1, store: "s"}}, "1", "", "[1]"},
		{"another operation", []write{full, {n: 1, op: OpTouch}}, "1", "", "[1]"},
		{"much later", []write{full, {n: 1, pause: time.Hour}}, "1", "", "[1]"},
		{"the first part of a labeled change", labeled, "1", "", "[1 3 4]"},
		{"a later part of it", labeled, "3", "", "[1 3 4]"},
		{"its range", labeled, "1..4", "", "[1 3 4]"},
		{"a range that divides it", labeled, "2..3", "", "pass --except 1..4,"},
		{"a wider range", labeled, "1..5", "", "[1 2 3 4 5]"},
		{"a wider range with a revocation", labeled, "1..5", "2", "[1 3 4 5]"},
		{"a mistyped exception", labeled, "9", "", "--except 9: the list has no change"},
		{"a mistyped repetition", labeled, "1", "9", "--repeat 9: the list has no change"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o, err := tallyOf(c.writes).Omit(rangesOf(t, c.except), rangesOf(t, c.repeat))
			got := fmt.Sprint(slices.Sorted(maps.Keys(o.Revisions)))
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// A gap may extend far beyond the range of a mistake, so that must not hide it.
func TestGapIsNeverOmitted(t *testing.T) {
	tally := tallyOf([]write{{n: 1}})
	tally.Add(&Entry{Revision: 2, Kind: Gap})
	o, err := tally.Omit([]Range{{1, 5}}, nil)
	if err != nil || !o.Revisions[1] || o.Revisions[2] {
		t.Errorf("omitted %v with the error %v, want only revision 1", o.Revisions, err)
	}
}

func TestDoubtfulEnd(t *testing.T) {
	for kind, want := range map[Kind]int{Delete: 1, Unban: 0} {
		tally := tallyOf([]write{{n: 1000}})
		tally.Add(&Entry{Revision: 2, Kind: kind, Operation: OpDelete, Relationship: []byte(`{"resource":"doc:a"}`)})
		o, err := tally.Omit([]Range{{1, 2}}, nil)
		if err != nil || len(o.Presumed) != want {
			t.Errorf("an end of the kind %s: %d doubtful commands with the error %v, want %d", kind, len(o.Presumed), err, want)
		}
	}
}

package store

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// filterRig stores each relationship also as a tuple.
type filterRig struct {
	*Store
	t *testing.T
}

const filterSpace Namespace = "~s:"

func newFilterRig(t *testing.T, cacheBytes int64) filterRig {
	return filterRig{withSchema(t, openAt(t, Config{InMemory: true, CacheBytes: cacheBytes, Thresholds: graphThresholds(4)}, nil)), t}
}

func (g filterRig) write(op Op, texts ...string) {
	all := updates(g.t, op, texts...)
	apply(g.t, g.Store, &Transaction{Updates: all})
	var tuples []TupleUpdate
	for _, u := range all {
		r := u.Relationship
		r.Resource.Type, r.Subject.Type = string(filterSpace)+r.Resource.Type, string(filterSpace)+r.Subject.Type
		tuples = append(tuples, TupleUpdate{Op: op, Relationship: r, Lenient: true})
	}
	apply(g.t, g.Store, &Transaction{Tuples: tuples})
}

func (g filterRig) merge() {
	if x := g.db().graph; x.Enabled() {
		if err := x.Refresh(); err != nil {
			g.t.Fatal(err)
		}
	}
}

func (g filterRig) read(rev Revision, f Filter, after *engine.Relationship) (all []engine.Relationship) {
	sn := snapshot(g.t, g.Store, rev)
	defer sn.Close()
	for r, err := range sn.Relationships(g.t.Context(), f, after) {
		if err != nil {
			g.t.Fatal(err)
		}
		all = append(all, r)
	}
	return all
}

func forTuples(f Filter) Filter {
	if f.Namespace = filterSpace; f.ResourceType != "" {
		f.ResourceType = string(filterSpace) + f.ResourceType
	}
	if s := f.Subject; s != nil && s.Type != "" {
		f.Subject = &SubjectFilter{string(filterSpace) + s.Type, s.ID, s.Relation}
	}
	return f
}

func TestFilterCostsWhatItMatches(t *testing.T) {
	// A past revision gets its graph after 1,024 keys. Until the background merge has removed
	// deleted rows, each 4,096 of them cost another gap.
	const maxKeys = 1500
	for _, n := range []int{2_000, 18_000} { // the second exceeds a block of the graph
		for _, cacheBytes := range []int64{256 << 20, -1} {
			g := newFilterRig(t, cacheBytes)
			var common []string
			for i := range n {
				common = append(common, fmt.Sprintf("document:d%d#viewer@user:u%d", i, i%2*i))
			}
			g.write(Touch, common...)
			g.write(Touch, "document:d999#editor@user:u999", "document:d998#viewer@group:g#member", "group:g#member@user:u0")
			within := func(what string, f Filter, want int, run func() int) {
				before := g.db().filterKeys.Load()
				if got, keys := run(), g.db().filterKeys.Load()-before; got != want || keys > maxKeys {
					t.Errorf("size %d, cache %d, %s of %s: %d matches in %d keys, want %d", n, cacheBytes, what, f, got, keys, want)
				}
			}
			check := func(f Filter, want int, needsGraph bool) {
				if cacheBytes > 0 {
					within("tuples", f, want, func() int { return len(g.read(0, forTuples(f), nil)) })
					past := g.Head()
					for i := range 6 {
						g.write([]Op{Touch, Delete}[i%2], "group:other#member@user:other")
					}
					within("past read", f, want, func() int { return len(g.read(past, f, nil)) })
				} else if needsGraph {
					return
				}
				var restore []Update
				within("read", f, want, func() int {
					for _, r := range g.read(0, f, nil) {
						restore = append(restore, Update{Touch, r})
					}
					return len(restore)
				})
				within("precondition", f, 0, func() int {
					return apply(t, g.Store, &Transaction{Preconditions: []Precondition{{f, want > 0}}}).Deleted
				})
				within("delete", f, want, func() int { return apply(t, g.Store, &Transaction{Deletes: []FilterDelete{{Filter: f}}}).Deleted })
				apply(t, g.Store, &Transaction{Updates: restore})
			}
			user := &SubjectFilter{Type: "user"}
			for range 2 {
				check(Filter{ResourceType: "document", Relation: "locked"}, 0, false)
				check(Filter{ResourceType: "document", Relation: "editor"}, 1, true)
				check(Filter{Relation: "editor"}, 1, true)
				check(Filter{Relation: "editor", Subject: user}, 1, true)
				check(Filter{ResourceType: "document", Subject: &SubjectFilter{Type: "group"}}, 1, false)
				check(Filter{ResourceID: "d999"}, 2, false)
				check(Filter{ResourceIDPrefix: "g"}, 1, false)
				check(Filter{ResourceID: "d999", Subject: user}, 2, false)
				check(Filter{ResourceType: "group", Relation: "member", Subject: &SubjectFilter{Type: "user", ID: "u0"}}, 1, false)
				g.merge()
			}
			g.write(Delete, common...)
			check(Filter{ResourceType: "document", Relation: "viewer", Subject: user}, 0, false)
			check(Filter{ResourceType: "document", ResourceIDPrefix: "d"}, 2, true)
			check(Filter{Subject: &SubjectFilter{Type: "user", ID: "u0"}}, 1, true)
			shut(t, g.Store)
		}
	}
}

// bruteForce returns the matches in the order of 0.3.0.
func bruteForce(stored map[engine.Relationship]bool, f Filter) (all []engine.Relationship) {
	for r := range stored {
		if f.Matches(&r) {
			all = append(all, r)
		}
	}
	key, named := forwardKey, f.ResourceType != "" && f.ResourceID != ""
	if s := f.Subject; !named && s != nil && s.Type != "" && (s.ID != "" || f.ResourceType == "") {
		key = reverseKey
	}
	var x, y [64]byte
	slices.SortFunc(all, func(a, b engine.Relationship) int { return bytes.Compare(key(x[:0], &a), key(y[:0], &b)) })
	return all
}

func TestFiltersAgreeWithBruteForce(t *testing.T) {
	random := rand.New(rand.NewPCG(uint64(testenv.Seed(t)), 0))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	rarely := func(rare, common string) string { return []string{rare, common}[min(random.IntN(25), 1)] }
	id := func() string { return fmt.Sprint(random.IntN(1 << random.IntN(13))) }
	filter := func() Filter {
		f := Filter{ResourceType: pick("", "", "document", "document", "group"), Relation: pick("", "", "", "viewer", "editor", "member")}
		*[]*string{&f.ResourceID, &f.ResourceIDPrefix}[random.IntN(2)] = pick("", id())
		if random.IntN(3) > 0 {
			f.Subject = &SubjectFilter{rarely("", pick("user", "group")), pick("", id()), []*string{nil, nil, new(""), new("member")}[random.IntN(4)]}
		}
		return f
	}
	for _, cacheBytes := range []int64{16 << 20, -1} {
		g, stored := newFilterRig(t, cacheBytes), map[engine.Relationship]bool{}
		var revisions []Revision
		var states []map[engine.Relationship]bool
		for round := range 12 {
			texts := map[string]bool{}
			for range 500 {
				text := fmt.Sprintf(rarely("group:%s#member@", rarely("document:%s#editor@", "document:%s#viewer@"))+rarely("group:%s#member", "user:%s"), id(), id())
				texts[text], stored[parse(t, text)] = true, true
			}
			if g.write(Touch, slices.Collect(maps.Keys(texts))...); round%3 == 1 {
				g.merge()
			}
			for range 10 {
				d := FilterDelete{Filter: filter(), Limit: 1 + random.IntN(100), Partial: true}
				want := bruteForce(stored, d.Filter)
				o := apply(t, g.Store, &Transaction{Preconditions: []Precondition{{d.Filter, len(want) > 0}}, Deletes: []FilterDelete{d}})
				if o.Deleted != min(d.Limit, len(want)) || o.More != (len(want) > d.Limit) {
					t.Fatalf("%+v: %+v with %d matches", d, o, len(want))
				}
				var gone []string
				for _, r := range want[:o.Deleted] {
					delete(stored, r)
					gone = append(gone, r.String())
				}
				g.write(Delete, gone...)
			}
			revisions, states = append(revisions, g.Head()), append(states, maps.Clone(stored))
			for range 100 {
				f, at := filter(), min(random.IntN(3*round+1), round)
				want := bruteForce(states[at], f)
				if got := g.read(revisions[at], forTuples(f), nil); len(got) != len(want) {
					t.Fatalf("%s: %d tuples, want %d", f, len(got), len(want))
				}
				var after *engine.Relationship
				if i := random.IntN(2*len(want) + 1); i < len(want) {
					after, want = &want[i], want[i+1:]
				}
				if got := g.read(revisions[at], f, after); !slices.Equal(got, want) {
					t.Fatalf("%s after %v: %d matches differ from the expected %d", f, after, len(got), len(want))
				}
			}
		}
	}
}

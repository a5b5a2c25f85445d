package store

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	common "github.com/pemba-authz/pemba/internal/shapes"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestUsersetHoldersFollowWrites compares the cache with the database, at the head and before it.
// The groups with low numbers change most often, and outgrow a single entry.
func TestUsersetHoldersFollowWrites(t *testing.T) {
	s, random := open(t, Config{InMemory: true}), rand.New(rand.NewPCG(testenv.Seed(t), 0))
	apply(t, s, &Transaction{Schema: new(common.Schema)})
	var groups []string
	for i := range 12 {
		groups = append(groups, fmt.Sprint(i))
	}
	slices.Sort(groups)
	relations := [][2]string{{"page", "viewer"}, {"page", "banned"}, {"space", "viewer"}, {"unit", "member"}}
	for range 500 {
		in := relations[random.IntN(len(relations))]
		change := fmt.Sprintf("%s:r%d#%s@unit:%d#member", in[0], random.IntN(3), in[1], random.IntN(1+random.IntN(len(groups))))
		apply(t, s, &Transaction{Updates: updates(t, []Op{Touch, Delete}[random.IntN(2)], change)})
		for range 2 {
			_, sn := engineAt(t, s, s.Head()-min(s.Head()-1, Revision(random.Uint64N(3))))
			compareUsersetHolders(t, sn, groups, in[0], in[1])
			sn.Close()
		}
	}
}

func compareUsersetHolders(t *testing.T, sn *Snapshot, groups []string, resourceType, relation string) {
	t.Helper()
	pages, err := sn.Holders("unit", "member", groups, resourceType, relation)
	if err != nil {
		t.Fatal(err)
	}
	for i, id := range groups {
		group := engine.Subject{Object: engine.Object{Type: "unit", ID: id}, Relation: "member"}
		want, _, err := built(sn.view.page(holdersPrefix(nil, group, resourceType, relation), "", pageSize))
		if err != nil || pages[i].More || !slices.Equal(pages[i].Entries, want) {
			t.Fatalf("%s at %d: %v, want %v (%v)", group, sn.Revision(), pages[i], want, err)
		}
	}
}

// TestUsersetHoldersAreReadOnce: the first read of a small group serves its other relations.
func TestUsersetHoldersAreReadOnce(t *testing.T) {
	_, sn := engineAt(t, wideStore(t, 3), 0)
	defer sn.Close()
	group := parse(t, "page:p#viewer@unit:a1#member").Subject
	if _, err := sn.Holders(group.Type, group.Relation, []string{group.ID}, "unit", "member"); err != nil {
		t.Fatal(err)
	}
	closed := &stepper{open: func(view, []byte) (*scan, error) { return nil, errKey }}
	got, err := sn.firstHolders(holdersKey(group, "page", "viewer", ""), closed, func() (entriesBuilder, bool, error) { return entriesBuilder{}, false, errKey })
	if want := (engine.Page{Entries: []engine.Entry{{ID: "p"}}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("without the database: %v (%v), want %v", got, err, want)
	}
}

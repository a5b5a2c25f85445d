package cascade

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

const testSchema = `
definition user {}

definition org {
	relation parent: org
	relation member: user
	relation home: folder
	permission view = member + parent->view
}

definition binding {
	relation org: org
	relation includes: binding
	relation user: user
	relation public: user:*
	permission view = user + public + org->view + includes->view
}

definition folder {
	relation parent: org | folder
	relation child: folder
	relation role: binding
	relation viewer: user | org#member | binding#user
	permission view = viewer + parent->view + role->view
}

definition doc {
	relation folder: folder
	relation filed: folder
	relation viewer: user
	permission view = viewer + folder->view
}`

var (
	testNow  = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	testRoot = engine.Object{Type: "org", ID: "0"}
)

// world is the data and the flags of a cascade from testRoot. Relations are TYPE#RELATION.
type world struct {
	relationships   []engine.Relationship
	parents, owning []string
}

func compileTestSchema(t *testing.T) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(testSchema, schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// parseAll takes relationships between spaces. One that ends with "!" has expired.
func parseAll(t *testing.T, text string) (all []engine.Relationship) {
	t.Helper()
	for field := range strings.FieldsSeq(text) {
		field, expired := strings.CutSuffix(field, "!")
		r, err := engine.ParseRelationship(field)
		if err != nil {
			t.Fatal(err)
		}
		if expired {
			r.Trait = &engine.Trait{Expires: testNow}
		}
		all = append(all, r)
	}
	return all
}

// newSet returns a set before Find.
func (w world) newSet(t *testing.T, s *schema.Schema) *Set {
	relations := func(names []string) (all []*schema.Relation) {
		for _, name := range names {
			typeName, relation, _ := strings.Cut(name, "#")
			all = append(all, s.Relation(typeName, relation))
		}
		return all
	}
	set := New(Config{
		Schemas: []*schema.Schema{s}, Reader: engine.NewMemory(w.relationships...), Now: testNow, Root: testRoot,
		Parents: relations(w.parents), Owning: relations(w.owning),
		Spares: func(*engine.Relationship) bool { return false },
		Pause:  func() error { return nil },
	})
	t.Cleanup(set.Close)
	return set
}

func find(t *testing.T, set *Set) *Set {
	t.Helper()
	if err := set.Find(); err != nil {
		t.Fatal(err)
	}
	return set
}

func randomWorld(t *testing.T, random *rand.Rand) world {
	flags := []world{
		{parents: []string{"folder#parent", "org#parent"}},
		{parents: []string{"folder#parent", "binding#org"}},
		{parents: []string{"folder#parent"}, owning: []string{"folder#role", "folder#child"}},
		{parents: []string{"folder#parent", "org#parent"}, owning: []string{"folder#role", "folder#child", "binding#includes"}},
	}
	w := flags[random.IntN(len(flags))]
	// A repeated shape is more frequent, so that most cascades reach several objects.
	shapes := strings.Fields(`
		folder:%d#parent@org:0%.0s folder:%d#parent@org:0%.0s folder:%d#parent@org:%s folder:%d#parent@folder:%s folder:%d#parent@folder:%s
		folder:%d#role@binding:%s folder:%d#role@binding:%s folder:%d#child@folder:%s org:%d#parent@org:%s org:%d#member@user:%s
		folder:%d#viewer@user:%s folder:%d#viewer@org:%s#member folder:%d#viewer@binding:%s#user
		binding:%d#org@org:%s binding:%d#includes@binding:%s binding:%d#user@user:%s`)
	seen := map[string]bool{}
	for range 4 + random.IntN(20) {
		text := fmt.Sprintf(shapes[random.IntN(len(shapes))], random.IntN(5), fmt.Sprint(random.IntN(5)))
		if seen[text] {
			continue
		}
		seen[text] = true
		if random.IntN(10) == 0 {
			text += "!"
		}
		w.relationships = append(w.relationships, parseAll(t, text)...)
	}
	return w
}

type objectSet = map[engine.Object]bool

// model applies the rules of the package comment and of owned.go to all relationships, until nothing changes.
type model struct {
	world
	alive                   []engine.Relationship
	reached, owned, deleted objectSet
	kept, shared            objectSet
}

// newModel takes the model of an interrupted cascade, or nil.
func newModel(w world, journal *model) *model {
	m := &model{world: w, reached: objectSet{testRoot: true}, owned: objectSet{}, kept: objectSet{}, shared: objectSet{}}
	m.alive = slices.DeleteFunc(slices.Clone(w.relationships), func(r engine.Relationship) bool { return r.Trait != nil })
	if journal != nil {
		for o := range journal.deleted {
			m.reached[o] = true
			m.owned[o] = journal.owned[o]
		}
	}
	m.untilStable(func(r engine.Relationship) {
		if above, below, ok := m.link(r); ok && m.reached[above] {
			m.reached[below] = true
			m.owned[below] = m.owned[below] || isIn(m.owning, r)
		}
	})
	m.deleted = maps.Clone(m.reached)
	m.untilStable(func(r engine.Relationship) {
		for _, o := range []engine.Object{r.Resource, r.Subject.Object} {
			hasOtherParent := o == r.Resource && isIn(m.parents, r) && !m.deleted[r.Subject.Object]
			if o != testRoot && (hasOtherParent || m.isShared(o)) {
				delete(m.deleted, o)
			}
		}
	})
	m.untilStable(func(r engine.Relationship) {
		above, below, ok := m.link(r)
		isListed := m.deleted[above] || m.kept[above] || len(m.owning) == 0
		switch {
		case !ok || !isListed || !m.reached[below] || m.deleted[below]:
		case m.isShared(below):
			m.shared[below] = true
		default:
			m.kept[below] = true
		}
	})
	return m
}

// untilStable relies on this: each round but the last decides about another relationship's object.
func (m *model) untilStable(apply func(engine.Relationship)) {
	for range len(m.alive) + 1 {
		for _, r := range m.alive {
			apply(r)
		}
	}
}

func isIn(relations []string, r engine.Relationship) bool {
	return slices.Contains(relations, r.Resource.Type+"#"+r.Relation)
}

func (m *model) link(r engine.Relationship) (above, below engine.Object, ok bool) {
	if isIn(m.owning, r) {
		return r.Resource, r.Subject.Object, true
	}
	return r.Subject.Object, r.Resource, isIn(m.parents, r)
}

func (m *model) isShared(o engine.Object) bool {
	for _, r := range m.alive {
		if r.Subject.Object == o && !m.deleted[r.Resource] && (m.owned[o] || isIn(m.owning, r)) {
			return true
		}
	}
	return m.owned[o] && m.namesOtherTenant(o, objectSet{})
}

func (m *model) namesOtherTenant(o engine.Object, seen objectSet) bool {
	seen[o] = true
	for _, r := range m.alive {
		next := r.Subject.Object
		if r.Resource != o || r.Subject.Relation != "" || seen[next] {
			continue
		}
		if (next.Type == testRoot.Type && !m.deleted[next]) || (!m.reached[next] && m.namesOtherTenant(next, seen)) {
			return true
		}
	}
	return false
}

func (m *model) deletes(r engine.Relationship) bool {
	return m.deleted[r.Resource] || (m.deleted[r.Subject.Object] && !m.owned[r.Subject.Object])
}

func countByType(objects objectSet, counts func(engine.Object) bool) map[string]uint64 {
	byType := map[string]uint64{}
	for o := range objects {
		if counts(o) {
			byType[o.Type]++
		}
	}
	return byType
}

func sortedKeys(all []engine.Relationship) (keys []string) {
	for _, r := range all {
		keys = append(keys, r.Key().String())
	}
	slices.Sort(keys)
	return keys
}

// compareObjects checks the fate of each object, and the counts of a plan.
func (m *model) compareObjects(t *testing.T, set *Set) {
	t.Helper()
	for _, r := range m.relationships {
		for _, o := range []engine.Object{r.Resource, r.Subject.Object} {
			if set.Has(o) != m.deleted[o] {
				t.Errorf("Has(%s) = %t", o, set.Has(o))
			}
			if set.Reaches(o) != (m.deleted[o] || m.kept[o] || m.shared[o]) {
				t.Errorf("Reaches(%s) = %t", o, set.Reaches(o))
			}
		}
	}
	every := func(engine.Object) bool { return true }
	for name, counts := range map[string][2]map[string]uint64{
		"Kept":   {set.Kept, countByType(m.kept, every)},
		"Shared": {set.Shared, countByType(m.shared, every)},
		"Owned":  {set.Owned, countByType(m.deleted, func(o engine.Object) bool { return m.owned[o] })},
	} {
		if !maps.Equal(counts[0], counts[1]) {
			t.Errorf("%s = %v, want %v", name, counts[0], counts[1])
		}
	}
	if len(set.KeptBy) != len(m.kept) || len(set.SharedBy) != len(m.shared) {
		t.Errorf("KeptBy = %v and SharedBy = %v, want one for each of %v and %v", set.KeptBy, set.SharedBy, m.kept, m.shared)
	}
}

// compareDeletes checks that a set deletes exactly some relationships, and lists each once.
func (w world) compareDeletes(t *testing.T, set *Set, deletes func(engine.Relationship) bool) {
	t.Helper()
	var got, want []engine.Relationship
	for r, err := range set.Relationships {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, r)
	}
	for _, r := range w.relationships {
		if set.Deletes(r) != deletes(r) {
			t.Errorf("Deletes(%s) = %t", r, set.Deletes(r))
		}
		if deletes(r) {
			want = append(want, r)
		}
	}
	if !slices.Equal(sortedKeys(got), sortedKeys(want)) {
		t.Errorf("Relationships yields %v, want %v", sortedKeys(got), sortedKeys(want))
	}
}

// eachWorld passes random worlds to check, until one fails.
func eachWorld(t *testing.T, check func(s *schema.Schema, m *model, random *rand.Rand)) {
	s := compileTestSchema(t)
	seed := testenv.Seed(t)
	var kept, shared, owned int
	for i := range testenv.Size(500, 5000) {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		m := newModel(randomWorld(t, random), nil)
		check(s, m, random)
		if t.Failed() {
			t.Fatalf("world %d, with parents %v and owning %v: %v", i, m.parents, m.owning, m.relationships)
		}
		kept += len(m.kept)
		shared += len(m.shared)
		owned += len(countByType(m.deleted, func(o engine.Object) bool { return m.owned[o] }))
	}
	if min(kept, shared, owned) == 0 {
		t.Errorf("the worlds have %d kept, %d shared and %d owned objects, want some of each", kept, shared, owned)
	}
}

func randomHalf(random *rand.Rand, all []engine.Relationship) map[engine.Relationship]bool {
	half := map[engine.Relationship]bool{}
	for _, r := range all {
		half[r.Key()] = random.IntN(2) == 0
	}
	return half
}

func TestSetAgreesWithModel(t *testing.T) {
	eachWorld(t, func(s *schema.Schema, m *model, _ *rand.Rand) {
		set := find(t, m.newSet(t, s))
		m.compareObjects(t, set)
		m.compareDeletes(t, set, m.deletes)
	})
}

func TestKeepExemptsOnlyRelationships(t *testing.T) {
	eachWorld(t, func(s *schema.Schema, m *model, random *rand.Rand) {
		exempt := randomHalf(random, m.relationships)
		eve := engine.Object{Type: "user", ID: "1"}
		for _, member := range []*Member{nil, {Object: eve, Schemas: []*schema.Schema{s}}} {
			set := m.newSet(t, s)
			set.Member = member
			find(t, set).Keep(func(r *engine.Relationship) bool { return exempt[r.Key()] })
			m.compareObjects(t, set)
			m.compareDeletes(t, set, func(r engine.Relationship) bool {
				return m.deletes(r) && !exempt[r.Key()] && (member == nil || r.Subject.Object == eve)
			})
		}
	})
}

func resume(t *testing.T, interrupted, next *Set) *Set {
	t.Helper()
	for page, err := range interrupted.NewPages() {
		if err != nil {
			t.Fatal(err)
		}
		if err := next.Resume(page); err != nil {
			t.Fatal(err)
		}
	}
	return next
}

// journalSuffices reports whether a repetition must delete exactly the rest. The journal lacks the shared
// objects, so it forgets that one was owned. That matters if it has a parent too, or if a link that is
// not named leads through it to another tenant.
func (m *model) journalSuffices() bool {
	return !slices.ContainsFunc(m.alive, func(r engine.Relationship) bool {
		isShared := func(o engine.Object) bool { return m.owned[o] && !m.deleted[o] }
		if isIn(m.parents, r) {
			return isShared(r.Resource)
		}
		return r.Subject.Relation == "" && !isIn(m.owning, r) && isShared(r.Subject.Object)
	})
}

func TestJournalResumesAfterAnyPart(t *testing.T) {
	eachWorld(t, func(s *schema.Schema, m *model, random *rand.Rand) {
		written := randomHalf(random, m.relationships)
		rest := m.world
		rest.relationships = slices.DeleteFunc(slices.Clone(m.relationships), func(r engine.Relationship) bool {
			return m.deletes(r) && written[r.Key()]
		})
		set := find(t, resume(t, find(t, m.newSet(t, s)), rest.newSet(t, s)))
		resumed := newModel(rest, m)
		resumed.compareObjects(t, set)
		rest.compareDeletes(t, set, resumed.deletes)
		if !m.journalSuffices() {
			return
		}
		rest.compareDeletes(t, set, m.deletes)
		for page, err := range set.NewPages() {
			t.Errorf("the journal gets the page %s (%v), although no object is new", page, err)
		}
	})
}

func TestJournalSpeaksUntilAnotherEditsTheLinks(t *testing.T) {
	s := compileTestSchema(t)
	links := parseAll(t, "folder:a#parent@org:0 folder:a#role@binding:b")
	before := world{links, []string{"folder#parent"}, []string{"folder#role"}}
	after := world{nil, before.parents, before.owning}
	for _, c := range []struct {
		editors []Editor
		want    bool
	}{
		{[]Editor{ByCascade}, true},
		{[]Editor{ByOther}, false},
		{[]Editor{ByCascade, ByUndo}, false},
		{[]Editor{ByCascade, ByUndo, ByRedo}, true},
		{[]Editor{ByOther, ByUndo, ByRedo}, false},
		{[]Editor{ByOther, ByCascade}, true},
	} {
		for i, o := range []engine.Object{links[0].Resource, links[1].Subject.Object} {
			set := resume(t, find(t, before.newSet(t, s)), after.newSet(t, s))
			for _, by := range c.editors {
				set.Changed(&links[i], by)
			}
			if find(t, set).Has(o) != c.want {
				t.Errorf("after the editors %v of %s, Has(%s) = %t", c.editors, links[i], o, !c.want)
			}
		}
	}
}

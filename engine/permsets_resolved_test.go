package engine_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

// In this schema a ban makes the sets of a document resolved. Random worlds seldom have such a
// set together with a change far below it.
const bansSchema = `use self
definition user {
	relation deputy: user
	permission acts = self + deputy
	relation friend: group#member
	permission invite = friend - self
}
definition group {
	relation member: user | user#acts | group#member
}
definition folder {
	relation parent: folder
	relation viewer: user | user:* | group#member
	permission view = viewer + parent->view
}
definition document {
	relation folder: folder
	relation viewer: user | group#member
	relation banned: user | group#member
	permission view = (viewer + folder->view) - banned
	permission browse = folder.all(view)
}
definition note {
	relation viewer: group#member
	relation banned: user
	permission blocked = banned + blocked
	permission view = viewer - blocked
}`

// banning is a world of bansSchema whose rows are followed.
type banning struct {
	*following
	t  *testing.T
	at moment
}

func newBanning(t *testing.T, relationships []string) *banning {
	t.Helper()
	s := compile(t, bansSchema)
	follow := []*schema.Relation{s.Relation("document", "view"), s.Relation("document", "browse"), s.Relation("user", "invite"), s.Relation("note", "view")}
	return followPlan(t, engine.NewSetPlan(s, follow, []*schema.Type{s.Type("user")}), relationships)
}

func followPlan(t *testing.T, plan *engine.SetPlan, relationships []string) *banning {
	t.Helper()
	b := &banning{t: t, following: &following{trial: &trial{schema: plan.Schema()}, plan: plan, resolved: engine.NewResolved()}}
	b.at, _ = b.toggled(relationships)
	reader := b.reader(b.at)
	reader.Resolved = b.resolved
	for r := range b.at.relationships {
		if err := reader.FindResolved(t.Context(), r.Resource); err != nil {
			t.Fatal(err)
		}
	}
	b.resolved.Complete()
	return b
}

// toggled returns the world without those of some relationships that it has, and with the others.
func (b *banning) toggled(relationships []string) (next moment, changed []engine.Relationship) {
	next.relationships = map[engine.Relationship]*engine.Trait{}
	maps.Copy(next.relationships, b.at.relationships)
	for _, text := range relationships {
		r, err := engine.ParseRelationship(text)
		if err != nil {
			b.t.Fatal(err)
		}
		if _, had := next.relationships[r]; had {
			delete(next.relationships, r)
		} else {
			next.relationships[r] = nil
		}
		changed = append(changed, r)
	}
	return next, changed
}

// toggle changes the world. It returns the rows that change, and how many reads and entries it
// took to find them.
func (b *banning) toggle(relationships ...string) (changes engine.SetChanges, reads int) {
	b.t.Helper()
	next, changed := b.toggled(relationships)
	before, after := b.reader(b.at), b.reader(next)
	earlier, later := &counter{Reader: before.Engine.Reader}, &counter{Reader: after.Engine.Reader}
	before.Engine.Reader, after.Engine.Reader = earlier, later
	after.Resolved, b.at = b.resolved, next
	changes, err := engine.DiffSets(b.t.Context(), before, after, changed)
	if err != nil {
		b.t.Fatal(err)
	}
	return changes, earlier.reads + earlier.entries + later.reads + later.entries
}

// TestResolvedSetsFollowChanges moves, shares and bans at random, and compares the changed rows
// with rows computed anew. In some worlds the resolved sets become too many to keep.
func TestResolvedSetsFollowChanges(t *testing.T) {
	forms := []string{
		"group:g%d#member@user:u%d", "group:g%d#member@group:g%d#member", "group:g%d#member@user:u%d#acts", "user:u%d#deputy@user:u%d",
		"folder:f%[1]d#viewer@user:*",
		"folder:f%d#parent@folder:f%d", "folder:f%d#viewer@group:g%d#member", "folder:f%d#viewer@user:u%d",
		"document:d%d#folder@folder:f%d", "document:d%d#viewer@group:g%d#member",
		"document:d%d#banned@group:g%d#member", "document:d%d#banned@user:u%d",
	}
	for world := range testenv.Size[uint64](13, 40) {
		random, b := rand.New(rand.NewPCG(*seed, world)), newBanning(t, nil)
		if world%4 == 0 {
			b.maxResolved = new(int(world / 4))
		}
		if world%3 == 0 {
			b.hurry(world / 3)
			b.page = int(world % 2)
		}
		rows := engine.NewSetRows()
		var written []string
		for range 60 {
			var some []string
			for range 1 + random.IntN(2) {
				if len(written) < 10 || random.IntN(3) > 0 {
					written = append(written, fmt.Sprintf(forms[random.IntN(len(forms))], random.IntN(4), random.IntN(4)))
					some = append(some, written[len(written)-1])
				} else {
					some = append(some, written[random.IntN(len(written))])
				}
			}
			changes, _ := b.toggle(some...)
			if err := b.apply(t.Context(), rows, changes, b.at); err != nil {
				t.Fatalf("world %d, after %v: %v", world, some, err)
			}
		}
	}
}

// TestJoiningCostsWhatItChanges has somebody join a group that sees one document with a ban. Other
// documents must cost nothing: neither those with a ban, nor those that the group sees.
func TestJoiningCostsWhatItChanges(t *testing.T) {
	cost := func(others int) int {
		world := []string{"folder:ours#viewer@group:us#member", "document:it#folder@folder:ours", "document:it#banned@user:mallory"}
		for i := range others {
			world = append(world, fmt.Sprintf("document:open%d#folder@folder:ours", i),
				fmt.Sprintf("document:far%d#folder@folder:theirs", i), fmt.Sprintf("document:far%d#banned@user:mallory", i))
		}
		b := newBanning(t, world)
		b.toggle("group:us#member@user:first") // reads what the resolved sets name
		changes, reads := b.toggle("group:us#member@user:second")
		if len(changes.Members) != 2 {
			t.Errorf("beside %d others, these rows changed: %v", others, changes.Members)
		}
		return reads
	}
	if few, many := cost(1), cost(2000); few != many {
		t.Errorf("%d reads beside one other document of each kind, %d beside 2,000", few, many)
	}
}

// TestJoiningLargeGroups has people join a group at the bottom of a tree of groups. Neither the
// number of other groups nor that of their members may matter, for one person or for many.
func TestJoiningLargeGroups(t *testing.T) {
	testenv.Long(t, "builds large graphs")
	cost := func(groups, people int) int {
		world := []string{"document:it#viewer@group:g0#member", "document:it#banned@user:mallory"}
		for g := 1; g < groups; g++ {
			world = append(world, fmt.Sprintf("group:g%d#member@group:g%d#member", (g-1)/10, g), fmt.Sprintf("group:g%d#member@user:u%[1]d", g))
		}
		var joining []string
		for i := range people {
			joining = append(joining, fmt.Sprintf("group:g110#member@user:new%d", i))
		}
		changes, reads := newBanning(t, world).toggle(joining...)
		if len(changes.Members) != 4*people { // of three groups and the document
			t.Errorf("%d people among %d groups changed %d rows", people, groups, len(changes.Members))
		}
		return reads
	}
	for _, people := range []int{1, 150} {
		if few, many := cost(1000, people), cost(10_000, people); many > 2*few {
			t.Errorf("%d people: %d reads among 1,000 groups, %d among 10,000", people, few, many)
		}
	}
}

// manyParents is a world whose one document has a ban, and lies below so many folders, each with
// eight parents. The group "us" sees the last folder that a walk comes to.
func manyParents(folders int) []string {
	world := []string{"document:it#folder@folder:f0", "document:it#banned@user:mallory", "folder:f0#parent@folder:last", "folder:last#viewer@group:us#member"}
	for f := 1; f < folders; f++ {
		world = append(world, fmt.Sprintf("folder:f%d#parent@folder:f%d", (f-1)/8, f))
	}
	return world
}

// sharedFolders lets the group "us" see so many more folders.
func sharedFolders(n int) (world []string) {
	for f := range n {
		world = append(world, fmt.Sprintf("folder:also%d#viewer@group:us#member", f))
	}
	return world
}

// TestJoiningBelowManyFolders has somebody join and leave a group that sees one of a document's
// many folders. The number of the others must not matter, also if the group sees hundreds elsewhere.
func TestJoiningBelowManyFolders(t *testing.T) {
	testenv.Long(t, "builds large graphs")
	cost := func(folders, shared int) (total int) {
		b := newBanning(t, append(manyParents(folders), sharedFolders(shared)...))
		for _, joins := range []bool{true, false} {
			changes, reads := b.toggle("group:us#member@user:new")
			row := engine.MemberRow{Set: engine.SetRef{Object: engine.Object{Type: "document", ID: "it"}, Relation: "view"}, Member: engine.Object{Type: "user", ID: "new"}}
			if c := changes.Members[row]; c.Has != joins || c.Had == joins {
				t.Errorf("below %d folders, the row of the document changed by %+v", folders, c)
			}
			total += reads
		}
		return total
	}
	for _, shared := range []int{0, 600} { // the way up ends with its first credit, or long after
		if few, many := cost(2000, shared), cost(8000, shared); many > few+few/10 {
			t.Errorf("with %d shared folders: %d reads below 2,000 folders, %d below 8,000", shared, few, many)
		}
	}
}

// TestShortWalksDoNotGoUp has somebody who sees many folders join a group that sees documents with
// a ban, each in a folder of its own. What else they see must cost nothing.
func TestShortWalksDoNotGoUp(t *testing.T) {
	cost := func(shared int) int {
		world := append(sharedFolders(shared), "group:us#member@user:manager")
		for d := range 400 {
			world = append(world, fmt.Sprintf("document:d%d#folder@folder:f%[1]d", d), fmt.Sprintf("document:d%d#banned@user:mallory", d),
				fmt.Sprintf("folder:f%d#parent@folder:top", d))
		}
		changes, reads := newBanning(t, append(world, "folder:top#viewer@group:they#member")).toggle("group:they#member@user:manager")
		if len(changes.Members) != 401 {
			t.Errorf("beside %d folders, %d rows changed", shared, len(changes.Members))
		}
		return reads
	}
	if few, many := cost(100), cost(2000); few != many {
		t.Errorf("%d reads for somebody who sees 100 other folders, %d for 2,000", few, many)
	}
}

// TestFoldersWaitForGroups has folders that only groups see. Until the way up has found a person's
// groups, it knows of no folder to read, which does not mean that they see none.
func TestFoldersWaitForGroups(t *testing.T) {
	s := compile(t, `definition user {}
definition group {
	relation member: user | group#member
	relation owner: user
}
definition folder {
	relation viewer: group#member | group#owner
}
definition document {
	relation folder: folder
	relation reader: user
	relation banned: user
	permission view = (reader + folder->viewer) - banned
}`)
	b := &banning{t: t, following: &following{
		trial: &trial{schema: s}, plan: engine.NewSetPlan(s, []*schema.Relation{s.Relation("document", "view")}, []*schema.Type{s.Type("user")}),
	}}
	b.hurry(1)
	b.toggle("document:it#folder@folder:f", "document:it#banned@user:mallory", "folder:f#viewer@group:us#member", "group:us#member@user:alice")
	if changes, _ := b.toggle("document:it#reader@user:alice"); changes.Len() > 0 {
		t.Errorf("alice saw the document before, but these rows changed: %v", changes.Members)
	}
}

// TestResolvedWithoutRelationships has sets that are resolved before their object has
// relationships, so that the search for resolved sets does not see them: by "self", and by a
// permission that refers to itself.
func TestResolvedWithoutRelationships(t *testing.T) {
	for first, set := range map[string]engine.SetRef{
		"user:alice#friend@group:g#member": {Object: engine.Object{Type: "user", ID: "alice"}, Relation: "invite"},
		"note:n#viewer@group:g#member":     {Object: engine.Object{Type: "note", ID: "n"}, Relation: "view"},
	} {
		b := newBanning(t, []string{"folder:f#viewer@user:alice"})
		b.toggle(first)
		changes, _ := b.toggle("group:g#member@user:bob")
		if !changes.Members[engine.MemberRow{Set: set, Member: engine.Object{Type: "user", ID: "bob"}}].Has {
			t.Errorf("after %s, only these rows changed: %v", first, changes.Members)
		}
	}
}

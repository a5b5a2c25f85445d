package cascade

import (
	"iter"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// boundaryOf follows folder#parent, and the owning relations.
func boundaryOf(t *testing.T, data string, owning ...string) Boundary {
	t.Helper()
	set := find(t, world{parseAll(t, data), []string{"folder#parent"}, owning}.newSet(t, compileTestSchema(t)))
	t.Cleanup(func() {
		if err := set.Err(); err != nil {
			t.Error(err)
		}
	})
	return BoundaryOf(set)
}

func checkLinks(t *testing.T, name string, links iter.Seq[engine.Relationship], want string) {
	t.Helper()
	if got := sortedKeys(slices.Collect(links)); !slices.Equal(got, sortedKeys(parseAll(t, want))) {
		t.Errorf("%s yields %v, want [%s]", name, got, want)
	}
	for range links { // the runtime panics if the sequence continues
		break
	}
}

func TestRootExists(t *testing.T) {
	for data, want := range map[string]bool{
		"org:0#member@user:eve":                       true,
		"folder:a#parent@org:0":                       true,
		"folder:a#viewer@org:0#member":                true,
		"org:1#member@user:eve folder:0#parent@org:1": false,
	} {
		if boundaryOf(t, data).RootExists() != want {
			t.Errorf("with %s, RootExists = %t", data, !want)
		}
	}
}

func TestOrphansAndIsolatedObjects(t *testing.T) {
	for _, c := range []struct {
		name, data       string
		object           engine.Object
		orphan, isolated bool
	}{
		{"only grants", "folder:x#viewer@user:eve", engine.Object{Type: "folder", ID: "x"}, true, true},
		{"a parent", "folder:x#parent@org:1", engine.Object{Type: "folder", ID: "x"}, false, false},
		{"an expired parent", "folder:x#parent@org:1!", engine.Object{Type: "folder", ID: "x"}, true, true},
		{"a tenant", "org:1#member@user:eve", engine.Object{Type: "org", ID: "1"}, false, false},
		{"an owner", "folder:a#role@binding:x", engine.Object{Type: "binding", ID: "x"}, false, false},
		{"a link that is not named", "binding:x#org@org:1", engine.Object{Type: "binding", ID: "x"}, true, false},
		{"a reference", "folder:a#viewer@binding:x#user", engine.Object{Type: "binding", ID: "x"}, true, false},
	} {
		b := boundaryOf(t, c.data, "folder#role")
		if b.IsOrphan(c.object) != c.orphan || b.IsIsolated(c.object) != c.isolated {
			t.Errorf("%s: IsOrphan = %t, IsIsolated = %t", c.name, b.IsOrphan(c.object), b.IsIsolated(c.object))
		}
	}
}

func TestLinksThatAreNotNamed(t *testing.T) {
	for _, c := range []struct{ name, data, unfollowed, forgotten string }{
		{"all are named", "folder:b#parent@folder:a", "", ""},
		{"an arrow follows it", "doc:d#folder@folder:a", "doc:d#folder@folder:a", "doc:d#folder@folder:a"},
		{"no permission uses it", "doc:d#filed@folder:a", "", "doc:d#filed@folder:a"},
		{"expired", "doc:d#folder@folder:a!", "", ""},
		{"a grant to the members", "folder:x#viewer@org:0#member", "", ""},
		{"in another tenant", "folder:x#parent@org:1 doc:d#folder@folder:x", "", ""},
		{"also in another tenant", "folder:x#parent@org:1 doc:d#folder@folder:x doc:d#folder@folder:a", "doc:d#folder@folder:a", ""},
		{"another tenant points here", "org:1#home@folder:a", "", ""},
		{"an unknown type with another link outside", "folder:x#parent@org:1 doc:d#filed@folder:x doc:d#folder@folder:a", "doc:d#folder@folder:a", "doc:d#folder@folder:a"},
		{"a known type with another link outside", "folder:x#parent@org:1 folder:x#child@folder:a", "", ""},
		{"named links below a forgotten one", "org:1#parent@org:0 folder:x#parent@org:1", "org:1#parent@org:0", "org:1#parent@org:0 folder:x#parent@org:1"},
		{"a cycle", "binding:b#org@org:0 binding:c#includes@binding:b binding:b#includes@binding:c", "binding:b#org@org:0", "binding:b#org@org:0 binding:c#includes@binding:b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := boundaryOf(t, "folder:a#parent@org:0 "+c.data)
			checkLinks(t, "Unfollowed", b.Unfollowed, c.unfollowed)
			checkLinks(t, "Forgotten", b.Forgotten, c.forgotten)
		})
	}
}

func TestUnowned(t *testing.T) {
	const link = "folder:a#role@binding:b"
	const granting = link + " binding:b#user@user:eve"
	const grant = "folder:a#viewer@binding:b#user binding:b#user@user:eve"
	for _, c := range []struct {
		name, data, want string
		owning           []string
	}{
		{name: "only this tenant uses it", data: granting, want: link},
		{name: "it is named", data: granting, owning: []string{"folder#role"}},
		{name: "it has no relationships", data: link},
		{name: "the link has expired", data: link + "! binding:b#user@user:eve"},
		{name: "another uses it", data: granting + " folder:x#viewer@binding:b#user"},
		{name: "another has used it", data: granting + " folder:x#role@binding:b!", want: link},
		{name: "it names another tenant", data: granting + " binding:b#org@org:1"},
		{name: "through a userset", data: "folder:a#viewer@binding:b#user binding:b#user@user:eve", want: "folder:a#viewer@binding:b#user"},
		{name: "a group with a parent", data: grant + " binding:b#org@org:0"},
		{name: "a group below another", data: grant + " binding:b#includes@binding:c binding:c#org@org:0"},
		{name: "a group that has had a parent", data: grant + " binding:b#org@org:0!", want: "folder:a#viewer@binding:b#user"},
		{name: "a tenant", data: "folder:a#viewer@org:1#member org:1#member@user:eve"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := boundaryOf(t, "folder:a#parent@org:0 "+c.data, c.owning...)
			checkLinks(t, "Unowned", b.Unowned(func(string) bool { return true }), c.want)
			checkLinks(t, "Unowned of no type", b.Unowned(func(string) bool { return false }), "")
		})
	}
}

func TestHasMore(t *testing.T) {
	for _, c := range []struct {
		data       string
		any, named bool
	}{
		{"binding:b#org@org:0", false, false},
		{"binding:b#user@user:eve", true, true},
		{"binding:b#user@user:eve!", false, false},
		{"binding:b#public@user:*", true, false},
		{"folder:x#role@binding:b", false, false},
	} {
		b := boundaryOf(t, c.data)
		o := engine.Object{Type: "binding", ID: "b"}
		if b.HasMore(o, false) != c.any || b.HasMore(o, true) != c.named {
			t.Errorf("with %s, HasMore = %t, and %t without wildcards", c.data, b.HasMore(o, false), b.HasMore(o, true))
		}
	}
}

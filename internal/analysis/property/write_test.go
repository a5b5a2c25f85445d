package property

import (
	"fmt"
	"strings"
	"testing"
)

const isolated = `// property isolated = implies(*, org->member)
definition user {}
definition org {
	relation member: user
	permission manage = member
}
definition folder {
	relation org: org
	relation banned: user
	permission view = org->member
}
definition page {
	relation org: org
	relation parent: folder | page
	relation banned: user
	relation viewer: user
	permission view = (viewer & org->member) - parent->banned
	// property bans_win = exclusive(view, parent->banned)
	// - a list item with implies(view, viewer)
}
`

func edited(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }

// expectWrite takes "" for a write that passes.
func expectWrite(t *testing.T, w Write, next, want string) {
	t.Helper()
	m := Of(compile(t, next))
	m.Write = w
	if err := m.Check(t.Context()); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v\nwant %q for\n%s", err, want, next)
	}
}

func TestStoredGapsBlockNothing(t *testing.T) {
	w := Write{Stored: compile(t, isolated)}
	expectWrite(t, Write{}, isolated, "except org")
	expectWrite(t, w, isolated+"definition more {}", "")
	expectWrite(t, w, edited(isolated, "manage = member", "manage = nil"), "")
	expectWrite(t, w, edited(isolated, "viewer & org->member", "viewer"), "refuted for page#view")
	expectWrite(t, w, edited(isolated, "manage = member", "manage = member\npermission more = member"), "except org")
	expectWrite(t, w, edited(isolated, "property isolated", "property other"), "except org")
	expectWrite(t, w, edited(isolated, "a list item", "another item"), "invalid statement")
	expectWrite(t, w, isolated+"definition file {\nrelation organization: org\npermission view = organization->member\n}", "except file")
}

func TestRenameBehindAnArrow(t *testing.T) {
	w := Write{Stored: compile(t, isolated), Renames: func(typeName, relation string) bool { return typeName == "folder" && relation == "banned" }}
	renamed := edited(isolated, "banned: user\n\tpermission", "blocked: user\n\tpermission")
	expectWrite(t, w, renamed, "folder#banned is renamed")
	expectWrite(t, w, edited(renamed, "parent->banned", "(parent->banned + parent->blocked)"), "")
}

func TestOwnAssumptions(t *testing.T) {
	const assumption = "// assume fine = implies(viewer, org->member)\n"
	unused := edited(isolated, "// property bans_win", assumption+"// property bans_win")
	used := edited(unused, "viewer & org->member", "viewer")
	team := func(stored string) Write {
		return Write{Stored: compile(t, stored), Owns: func(typeName string) bool { return typeName == "page" }}
	}
	const refuted = "isolated is refuted for page#view"
	expectWrite(t, team(isolated), used, refuted)
	expectWrite(t, team(isolated), unused, "")
	expectWrite(t, team(unused), used, refuted)
	expectWrite(t, team(isolated), edited(unused, assumption, assumption+"// property own = implies(viewer, org->member)\n"), "")

	// An unscoped writer may accept it, and the team then goes on with it, but cannot widen it.
	expectWrite(t, Write{Stored: compile(t, isolated)}, used, "")
	expectWrite(t, team(used), edited(used, assumption, assumption+"permission read = viewer\n"), "")
	expectWrite(t, team(used), edited(used, "implies(viewer, org", "implies(viewer + banned, org"), refuted)
}

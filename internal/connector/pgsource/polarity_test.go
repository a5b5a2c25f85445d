package pgsource

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/pembatest"
)

const inheritedBans = `definition user {}
definition team { relation member: user | team#member }
definition org {
	relation expelled: user | team#member
	relation suspect: user
	permission out = expelled
	permission flagged = suspect
}
definition report { relation watcher: team#member }
definition folder {
	relation parent: folder
	relation org: org
	relation reader: user | team#member
	relation banned: user | team#member | org#flagged
	relation pardoned: user | team#member
	relation editor: user
	permission listed = banned + org->out + parent->listed
	permission barred = listed - pardoned
	permission edit = editor
	permission read = (reader + edit + parent->read) - barred
	permission read_only = read - edit
	permission open = read
}`

func TestInheritedBansGoAhead(t *testing.T) {
	server := pembatest.New(t)
	server.Load(inheritedBans, strings.Fields(`folder:b#parent@folder:a folder:a#org@org:o
		folder:a#reader@team:staff#member folder:a#pardoned@team:friends#member
		folder:a#banned@team:all#member team:all#member@team:outcasts#member org:o#expelled@team:former#member
		folder:a#banned@team:both#member folder:c#reader@team:both#member
		folder:a#banned@team:watched#member report:r#watcher@team:watched#member`)...)
	f := &Follower{Source: &Source{Reporter: silent{}, Client: singleUpdateClient(t, server.Address, func(uint64) {})}}
	if err := f.readSchema(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Each value says which updates of the relationship are revocations: + adds it, and - removes it.
	for text, want := range map[string]string{
		"folder:a#banned@user:u":             "+",
		"folder:a#banned@team:new#member":    "+",
		"folder:a#banned@org:o#flagged":      "+",
		"folder:c#org@org:o":                 "+",
		"org:o#expelled@user:u":              "+",
		"org:o#suspect@user:u":               "+",
		"team:outcasts#member@user:u":        "+",
		"team:former#member@team:new#member": "+",
		"folder:a#reader@user:u":             "-",
		"folder:a#pardoned@user:u":           "-",
		"team:staff#member@user:u":           "-",
		"team:friends#member@user:u":         "-",
		"folder:a#editor@user:u":             "",
		"folder:c#parent@folder:a":           "",
		"team:both#member@user:u":            "",
		"team:watched#member@user:u":         "",
	} {
		r, err := engine.ParseRelationship(text)
		if err != nil {
			t.Fatal(err)
		}
		p := newPolarity(f.newRevoker())
		var got string
		if p.revokes(t.Context(), difference{wanted: &r}) {
			got += "+"
		}
		if p.revokes(t.Context(), difference{stored: &r}) {
			got += "-"
		}
		if got != want || p.err != nil {
			t.Errorf("%s: got %q (%v), want %q", text, got, p.err, want)
		}
	}
}

// Applications check view, although the schema only subtracts it. A grant must not overtake the
// ban that may be waiting in a blocked rule.
func TestChangesWaitForTheirExceptions(t *testing.T) {
	server := pembatest.New(t)
	server.Load(`definition user {}
		definition doc {
			relation member: user
			relation viewer: user
			relation banned: user
			permission view = viewer - banned
			permission request = member - view
		}`)
	for blocked, want := range map[string]bool{"member": true, "banned": false} {
		f := &Follower{Source: &Source{Reporter: silent{}, Client: singleUpdateClient(t, server.Address, func(uint64) {})}}
		f.Rules = []*rule{{Gives: sourcestate.Kind{Type: "doc", Relation: blocked, SubjectType: "user"}}} // without a fingerprint
		if err := f.readSchema(t.Context()); err != nil {
			t.Fatal(err)
		}
		viewer, err := engine.ParseRelationship("doc:a#viewer@user:u")
		if err != nil {
			t.Fatal(err)
		}
		if got := newPolarity(f.newRevoker()).revokes(t.Context(), difference{wanted: &viewer}); got != want {
			t.Errorf("the rule for %s is blocked, and a new viewer goes ahead: %t", blocked, got)
		}
	}
}

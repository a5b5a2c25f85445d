package witness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/schema"
)

const base = `use self
use expiration
use constraint
caveat office(hour int) { hour >= 9 && hour < 17 }
definition user {}
definition robot {}
definition group {
	relation member: user | group#member
}
definition doc {
	relation parent: doc
	relation owner: user
	relation viewer: user | group#member
	relation banned: user
	relation guest: user with office
	// more
	permission edit = owner + parent->edit
	permission view = (viewer + edit + guest + parent->view) - banned
}`

func compile(t testing.TB, text string) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(text, schema.Options{Caveats: caveats})
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return s
}

// describe has a line for each effect, and for each other verdict than unchanged.
func describe(r *Report) string {
	var lines []string
	for _, e := range r.Effects {
		x := e.Examples[0]
		line := fmt.Sprintf("%s by %s: %s#%s@%s", [...]string{"gain", "loss"}[e.Direction], e.Edit, x.Resource, x.Permission, x.Subject)
		for _, r := range x.Relationships {
			line += " " + r.String()
			if r.RefusedBefore || r.RefusedAfter {
				line += "(refused)"
			}
		}
		for _, v := range x.Violations {
			line += " violating " + v.Constraint.Name
		}
		for _, other := range e.Examples[1:] {
			line += ", " + other.Permission
		}
		lines = append(lines, line)
	}
	for _, p := range r.Permissions {
		if reason := p.Findings[Gain].Undecided; reason != "" {
			lines = append(lines, p.String()+": "+reason)
		}
	}
	if r.Added != nil || r.Removed != nil {
		lines = append(lines, fmt.Sprintf("added %v, removed %v", r.Added, r.Removed))
	}
	return strings.Join(lines, "\n")
}

func TestReport(t *testing.T) {
	const twoParents = "permission both = parent->owner & parent->banned"
	for name, c := range map[string]struct {
		setup, edits []string // pairs of old and new text
		want         string
	}{
		"a refactoring of a recursive permission": {
			edits: []string{"(viewer + edit + guest + parent->view) - banned", "(parent->view - banned) + (guest + viewer + owner + parent->edit - banned)"},
		},
		"a relation that no permission uses": {
			setup: []string{"// more", "relation admin: user\nrelation auditor: user"},
			edits: []string{"admin: user", "admin: user | user:*", "relation auditor: user", ""},
			want:  "gain by doc#admin: doc:d1#admin@user:u1 doc:d1#admin@user:*(refused)\nadded [], removed [doc#auditor]",
		},
		"a redundant arrow": {edits: []string{"owner + parent->edit", "owner + parent->owner + parent->edit"}},
		"a wider permission": {
			edits: []string{"owner + parent->edit", "owner + viewer + parent->edit"},
			want:  "gain by doc#edit: doc:d1#edit@user:u1 doc:d1#viewer@user:u1, view",
		},
		"a lost ban": {
			edits: []string{" - banned", ""},
			want:  "gain by doc#view: doc:d1#view@user:u1 doc:d1#banned@user:u1 doc:d1#viewer@user:u1",
		},
		"a wildcard beside another edit": {
			edits: []string{"viewer: user", "viewer: user:* | user", "guest + parent", "guest + parent->banned + parent"},
			want: "gain by doc#viewer: doc:d1#view@user:u1 doc:d1#viewer@user:*(refused)\n" +
				"gain by doc#view: doc:d1#view@user:u1 doc:d1#parent@doc:d2 doc:d2#banned@user:u1",
		},
		"another type of subject": {
			edits: []string{"member: user", "member: robot | user"},
			want:  "gain by group#member: doc:d1#view@robot:r1 doc:d1#viewer@group:g1#member group:g1#member@robot:r1(refused)",
		},
		"a removed operand with a caveat": {
			edits: []string{" + guest", ""},
			want:  `loss by doc#view: doc:d1#view@user:u1 doc:d1#guest@user:u1[office:{"hour":16}]`,
		},
		"a changed caveat": {
			edits: []string{"hour < 17", "hour < 23"},
			want:  "doc#view: the caveat office has changed, and its expressions are not compared",
		},
		"a reformatted caveat": {edits: []string{"hour < 17", "(hour<17)"}},
		"self": {
			edits: []string{"= owner + parent->edit", "= owner + self + parent->edit"},
			want:  "gain by doc#edit: doc:d2#edit@doc:d1 doc:d2#parent@doc:d1, view",
		},
		"only a userset": {
			setup: []string{"group#member\n}", "group#member\npermission anybody = nil\n}", "// more", "relation shared: group#anybody\npermission see = nil"},
			edits: []string{"see = nil", "see = shared"},
			want:  "gain by doc#see: doc:d1#see@group:g1#anybody doc:d1#shared@group:g1#anybody",
		},
		"only with a cycle": {
			setup: []string{"// more", "permission rooted = (owner - parent->owner) + parent->rooted\npermission looped = nil"},
			edits: []string{"looped = nil", "looped = owner - rooted"},
			want:  "doc#looped: it may differ if relationships form a cycle",
		},
		"a new target of an arrow": {
			setup: []string{"parent: doc", "parent: doc | group"},
			edits: []string{"group#member\n}", "group#member\npermission edit = member\n}"},
			want:  "gain by group#edit: doc:d1#edit@user:u1 doc:d1#parent@group:g1 group:g1#member@user:u1, view\nadded [group#edit], removed []",
		},
		"a removed target of an arrow": {
			setup: []string{"group#member\n}", "group#member\npermission lead = member\n}", "// more", "relation team: group\npermission manage = team->lead"},
			edits: []string{"permission lead = member", ""},
			want:  "loss by group#lead: doc:d1#manage@user:u1 doc:d1#team@group:g1 group:g1#member@user:u1\nadded [], removed [group#lead]",
		},
		"a constraint that can hold": {
			setup: []string{"// more", "constraint single = at_most_one(parent)\nconstraint owned = at_least_one(viewer)\npermission both = nil"},
			edits: []string{"permission both = nil", twoParents},
			want: "gain by doc#both: doc:d1#both@user:u1 doc:d1#parent@doc:d2 doc:d2#banned@user:u1 doc:d2#owner@user:u1 " +
				"doc:d2#viewer@user:u2 doc:d1#viewer@user:u3",
		},
		"a constraint that cannot": {
			setup: []string{"// more", "constraint apart = exclusive(owner, banned)\npermission both = nil"},
			edits: []string{"both = nil", "both = owner & banned"},
			want:  "gain by doc#both: doc:d1#both@user:u1 doc:d1#owner@user:u1 doc:d1#banned@user:u1 violating apart",
		},
		"a removed permission": {
			setup: []string{"// more", "permission share = owner"},
			edits: []string{"permission share", "permission invite"},
			want:  "added [doc#invite], removed [doc#share]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := strings.NewReplacer(c.setup...).Replace(base)
			after := strings.NewReplacer(c.edits...).Replace(before)
			if after == before {
				t.Fatal("the edits match nothing")
			}
			report, err := New(compile(t, before), compile(t, after), false).Report(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := describe(report); got != c.want {
				t.Errorf("got\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}

// TestStepsAreLimited compares two ways to say that n+1 pigeons do not fit into n holes.
func TestStepsAreLimited(t *testing.T) {
	const holes = 9
	var relations, placed, crowded []string
	for pigeon := range holes + 1 {
		var places []string
		for hole := range holes {
			name := fmt.Sprintf("in_%d_%d", pigeon, hole)
			relations = append(relations, "relation "+name+": user")
			places = append(places, name)
			for other := range pigeon {
				crowded = append(crowded, fmt.Sprintf("(%s & in_%d_%d)", name, other, hole))
			}
		}
		placed = append(placed, "("+strings.Join(places, " + ")+")")
	}
	text := "definition user {}\ndefinition doc {\n" + strings.Join(relations, "\n") + "\npermission fits = %s\n}"
	before := compile(t, fmt.Sprintf(text, "nil"))
	after := compile(t, fmt.Sprintf(text, "("+strings.Join(placed, " & ")+") - ("+strings.Join(crowded, " + ")+")"))
	f, err := New(before, after, false).Find(t.Context(), Set{"doc", "fits"}, Gain)
	if err != nil || f.Undecided != outOfSteps {
		t.Errorf("%+v, %v", f, err)
	}
}

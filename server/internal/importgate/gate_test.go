package importgate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/schema"
)

// The required relationships of a resource come first and together. Without them, it keeps waiting.
func TestGated(t *testing.T) {
	s, err := schema.Compile(`use constraint
		definition user {}
		definition team {
			relation lead: user
			relation home: user
			relation member: user
			constraint has_lead = at_least_one(lead)
			constraint has_home = at_least_one(home)
		}
		definition note {
			relation author: user
		}`, schema.Options{Caveats: caveat.New()})
	if err != nil {
		t.Fatal(err)
	}
	g := New(s, nil)
	var got []string
	for _, text := range []string{
		"team:a#member@user:u1", "note:n#author@user:u1", "team:b#member@user:u2", "team:a#lead@user:u3",
		"team:a#member@user:u4", "team:a#home@user:u5", "team:a#member@user:u6",
	} {
		r, err := engine.ParseRelationship(text)
		if err != nil {
			t.Fatal(err)
		}
		together, rest, err := g.Admit(r)
		if err != nil {
			t.Fatal(err)
		}
		if len(together) > 0 {
			got = append(got, fmt.Sprint(together, rest))
		}
	}
	for resource, missing := range g.Waiting {
		got = append(got, fmt.Sprint(resource, " lacks ", missing.Name))
	}
	want := `[note:n#author@user:u1] []
[team:a#lead@user:u3 team:a#home@user:u5] [team:a#member@user:u1 team:a#member@user:u4]
[team:a#member@user:u6] []
team:b lacks has_lead`
	if text := strings.Join(got, "\n"); text != want {
		t.Errorf("got\n%s\nwant\n%s", text, want)
	}
}

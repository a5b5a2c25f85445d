package engine_test

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// TestLookupCost measures the cost of lookups: a chain of groups to climb,
// documents that are found without a check, and documents that have to be checked.
func TestLookupCost(t *testing.T) {
	sch := compile(t, `
definition user {}
definition group {
	relation member: user | group#member
}
definition document {
	relation viewer: group#member
	relation banned: user
	permission view = viewer
	permission read = viewer - banned
	permission agree = viewer.all(member)
}`)
	var stored []engine.Relationship
	for _, text := range []string{
		"group:inner#member@user:anne", "group:outer#member@group:inner#member",
		"document:a#viewer@group:inner#member", "document:b#viewer@group:outer#member", "document:b#banned@user:anne",
	} {
		r, err := engine.ParseRelationship(text)
		if err != nil {
			t.Fatal(err)
		}
		stored = append(stored, r)
	}
	m := engine.NewMemory(stored...)
	anne := engine.Subject{Object: engine.Object{Type: "user", ID: "anne"}}
	for _, c := range []struct {
		permission         string
		candidates, checks int
	}{{"view", 2, 0}, {"read", 2, 2}, {"agree", 2, 2}} {
		var cost engine.LookupCost
		e := engine.Engine{Schema: sch, Reader: m, Cost: &cost}
		for _, err := range e.LookupResources(context.Background(), "document", c.permission, anne, "") {
			if err != nil {
				t.Fatal(err)
			}
		}
		if cost.Candidates != c.candidates || cost.Checks != c.checks || cost.Finding == 0 || (cost.Checking > 0) != (c.checks > 0) {
			t.Errorf("resources by %s: %+v", c.permission, cost)
		}
		if c.checks > 0 && (cost.Slowest != "b" || cost.SlowestReads >= cost.Checking) {
			t.Errorf("resources by %s: the slowest is %q with %d of %d reads, want b behind two groups", c.permission, cost.Slowest, cost.SlowestReads, cost.Checking)
		}
	}
	var cost engine.LookupCost
	e := engine.Engine{Schema: sch, Reader: m, Cost: &cost, Limits: engine.Limits{CandidateBytes: 1}}
	_, err := e.SubjectCandidates(context.Background(), engine.Object{Type: "document", ID: "b"}, "read", "user", "")
	if limit := (*engine.LimitError)(nil); !errors.As(err, &limit) || cost.Finding == 0 {
		t.Errorf("a search that ends at a limit: %v, %+v", err, cost)
	}
}

// TestLookupSkipsWhatIsCertain: a document that somebody owns is in the result whether or not
// it is published, so nobody has to look that up.
func TestLookupSkipsWhatIsCertain(t *testing.T) {
	const owned = 100
	for _, view := range []string{"owner + (published & reader)", "(published & reader) + owner", "(reader - published) + owner"} {
		sch := compile(t, "definition user {}\ndefinition document {\nrelation owner: user\nrelation reader: user\nrelation published: user:*\npermission view = "+view+"\n}")
		user := func(id string) engine.Subject { return engine.Subject{Object: engine.Object{Type: "user", ID: id}} }
		var stored []engine.Relationship
		for i := range 20 * owned {
			document := engine.Object{Type: "document", ID: strconv.Itoa(i)}
			stored = append(stored, engine.Relationship{Resource: document, Relation: "published", Subject: user(engine.Wildcard)})
			for _, relation := range []string{"owner", "reader"} {
				if i < owned {
					stored = append(stored, engine.Relationship{Resource: document, Relation: relation, Subject: user("anne")})
				}
			}
		}
		var cost engine.LookupCost
		e := engine.Engine{Schema: sch, Reader: newIndexed(stored...), Cost: &cost}
		for _, err := range e.LookupResources(t.Context(), "document", "view", user("anne"), "") {
			if err != nil {
				t.Fatal(err)
			}
		}
		if cost.Candidates != owned || cost.Finding+cost.Checking >= owned {
			t.Errorf("%s: %+v", view, cost)
		}
	}
}

// TestLookupBesideLargeRelation: where most documents are published, a lookup asks that relation
// for the few that somebody reads, under whichever name.
func TestLookupBesideLargeRelation(t *testing.T) {
	const read = 10
	user := func(id string) engine.Subject { return engine.Subject{Object: engine.Object{Type: "user", ID: id}} }
	var stored []engine.Relationship
	for i := range 2000 {
		document := engine.Object{Type: "document", ID: strconv.Itoa(i)}
		if i%5 != 0 {
			stored = append(stored, engine.Relationship{Resource: document, Relation: "published", Subject: user(engine.Wildcard)})
		}
		if i < read {
			stored = append(stored, engine.Relationship{Resource: document, Relation: "reader", Subject: user("anne")})
		}
	}
	for view, want := range map[string]string{
		"reader & published": "12346789", "reader & public": "12346789", "reader - published": "05", "reader - public": "05",
	} {
		sch := compile(t, "definition user {}\ndefinition document {\nrelation reader: user\nrelation published: user:*\npermission public = published\npermission view = "+view+"\n}")
		var cost engine.LookupCost
		e := engine.Engine{Schema: sch, Reader: newIndexed(stored...), Cost: &cost}
		got := ""
		for r, err := range e.LookupResources(t.Context(), "document", "view", user("anne"), "") {
			if err != nil {
				t.Fatal(err)
			}
			got += r.ID
		}
		if got != want || cost.Finding+cost.Checking > 4*read {
			t.Errorf("%s: found %s, want %s, at a cost of %+v", view, got, want, cost)
		}
	}
}

package accessdiff

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

// eachSource lists all access, and visits each row that has a result.
func eachSource(t *testing.T, e engine.Engine, relationships []engine.Relationship, visit func(*Difference, []Source)) {
	c := Comparison{Before: e, After: NoAccess(e.Now), Indexes: []engine.Enumerator{index(relationships)}, AllRelations: true, Usersets: true}
	tracer := Tracer{Engine: &c.Before}
	err := c.Run(t.Context(), engine.Object{}, func(_ engine.Object, changes []Change) error {
		for _, change := range changes {
			for d := range change.All() {
				if d.Before.Err == nil {
					visit(&d, must(tracer.Sources(t.Context(), &d)))
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestEveryRowHasASource(t *testing.T) {
	options := schema.Options{Caveats: programs{}}
	for seed := range uint64(300) {
		w := enginetest.NewWorld(seed)
		e := engine.Engine{Schema: must(schema.Compile(w.Schema, options)), Reader: engine.NewMemory(w.Relationships...), Now: w.Now, Context: w.Context}
		eachSource(t, e, w.Relationships, func(d *Difference, sources []Source) {
			if len(sources) == 0 {
				t.Fatalf("world %d: no source for %+v in\n%s", seed, d, w.String())
			}
		})
	}
}

// A grant that an exclusion or an intersection cancels is no source, also once the groups are indexed.
func TestSourcesAmongManyGroups(t *testing.T) {
	s := must(schema.Compile(`definition user {}
definition team { relation member: user }
definition doc {
	relation invited: user
	relation accepted: user
	relation banned: user
	relation viewer: team#member
	permission view = (invited & accepted) + (invited - banned) + viewer
}`, schema.Options{}))
	var all []engine.Relationship
	const teams = 2 * maxSearches
	for i := range teams {
		for _, format := range []string{"team:%d#member@user:%[1]d", "doc:a#viewer@team:%d#member", "doc:a#invited@user:%d", "doc:a#banned@user:%d"} {
			all = append(all, must(engine.ParseRelationship(fmt.Sprintf(format, i))))
		}
	}
	rows := 0
	eachSource(t, engine.Engine{Schema: s, Reader: engine.NewMemory(all...)}, all, func(d *Difference, sources []Source) {
		if d.Permission != "view" || d.Subject.Type != "user" {
			return
		}
		rows++
		want := []Source{{Group, Name{"team", "member"}.subject(d.Subject.ID)}}
		if !slices.Equal(sources, want) {
			t.Errorf("%s: got %v, want %v", d.Subject, sources, want)
		}
	})
	if rows != teams {
		t.Errorf("got %d rows, want %d", rows, teams)
	}
}

package accessdiff

import (
	"context"
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

func TestDepthLimit(t *testing.T) {
	for _, seed := range []uint64{
		3634,                 // the new schema lets a subject type reach an unchanged set that is too deep
		10372368612466219172, // a set at the limit contains itself
		13437473569558056790, // the new schema drops the shortest path, which granted nothing
		101991,               // a replaced operand grants nothing, but a denial now reaches the limit
		101691,               // changed relationships grant nothing, but a denial now reaches the limit
	} {
		for depth := 1; depth <= 3; depth++ {
			x := newTrial(seed, schema.Options{Caveats: programs{}})
			x.Before.Limits.Depth, x.After.Limits.Depth = depth, depth
			x.verify(t, x.differences(t, engine.Object{}), map[string]int{})
		}
	}
}

// TestUnchangedDeepGroups adds an empty operand above groups that exceed the depth limit. The
// comparison must not check every member on every document.
func TestUnchangedDeepGroups(t *testing.T) {
	const text = `
		definition user {}
		definition group {
			relation member: user | group#member
		}
		definition doc {
			relation viewer: group#member
			relation auditor: user
			permission view = %s
		}`
	const levels, documents = engine.DefaultDepth + 10, 100
	work := func(members int) (pauses int) {
		var all []engine.Relationship
		add := func(format string, args ...any) {
			all = append(all, must(engine.ParseRelationship(fmt.Sprintf(format, args...))))
		}
		for i := range levels {
			add("group:%d#member@group:%d#member", i, i+1)
		}
		for i := range members {
			add("group:%d#member@user:%d", i%levels, i)
		}
		for i := range documents {
			add("doc:%d#viewer@group:0#member", i)
		}
		c := Comparison{Indexes: []engine.Enumerator{index(all)}}
		c.Before.Reader = engine.NewMemory(all...)
		c.Before.Schema = must(schema.Compile(fmt.Sprintf(text, "viewer"), schema.Options{}))
		c.Before.Pause = func(context.Context) error {
			pauses++
			return nil
		}
		c.After = c.Before
		c.After.Schema = must(schema.Compile(fmt.Sprintf(text, "viewer + auditor"), schema.Options{}))
		err := c.Run(t.Context(), engine.Object{}, func(o engine.Object, changes []Change) error {
			if len(changes) > 0 {
				return fmt.Errorf("%s has a difference", o)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return pauses
	}
	few := work(20)
	many := work(200)
	if many > 2*few {
		t.Errorf("ten times the members raised the work from %d to %d", few, many)
	}
}

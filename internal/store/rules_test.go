package store

import (
	"errors"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
)

// TestOldRules checks that a cluster before version 4 validates transactions as the
// older members do: a caveat that fails refuses a guard even if the guard does not
// depend on it, and null is refused inside a collection.
func TestOldRules(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := `caveat team_is(attrs map<any>, team string) { attrs.team == team }
		definition user {}
		definition doc { relation viewer: user | user with team_is
			relation editor: user
			permission view = viewer + editor }`
	apply(t, s, &Transaction{Schema: &text})
	apply(t, s, &Transaction{Updates: []Update{
		{Touch, parse(t, `doc:a#viewer@user:ann[team_is:{"team":"x"}]`)}, {Touch, parse(t, `doc:a#editor@user:ann`)},
	}})
	for name, c := range map[string]struct {
		tx  func() *Transaction
		bad func(error) bool
	}{
		"guard": {func() *Transaction {
			return &Transaction{
				Guards: []Guard{{
					Must: true, Resource: engine.Object{Type: "doc", ID: "a"}, Permission: "view",
					Subject: engine.Subject{Object: engine.Object{Type: "user", ID: "ann"}}, Context: map[string]any{"attrs": map[string]any{}},
				}},
				Updates: []Update{{Touch, parse(t, `doc:b#viewer@user:ann`)}},
			}
		}, func(err error) bool { return errors.As(err, new(*caveat.EvalError)) }},
		"null": {func() *Transaction {
			return &Transaction{Updates: []Update{{Touch, parse(t, `doc:c#viewer@user:ann[team_is:{"attrs":{"team":null}}]`)}}}
		}, func(err error) bool {
			return errors.As(err, new(*caveat.ParamError)) && strings.Contains(err.Error(), "null")
		}},
	} {
		old := c.tx()
		old.OldRules, old.Time = true, testTime
		if _, err := s.Apply(s.Head()+1, old); !IsRefusal(err) || !c.bad(err) {
			t.Errorf("%s by the old rules: %v", name, err)
		}
		now := c.tx()
		now.Time = testTime
		if _, err := s.Apply(s.Head()+1, now); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestCaveatComments replays a schema that version 0.2.0 refused: it must stay refused.
func TestCaveatComments(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := `caveat open(hour int) { /* by day */ hour < 18 }`
	if _, err := s.Apply(s.Head()+1, &Transaction{Schema: &text, OldGuards: true, Time: testTime}); !IsRefusal(err) {
		t.Errorf("before version 6: %v", err)
	}
	apply(t, s, &Transaction{Schema: &text})
}

// TestCostlyGuard: from version 6, a guard evaluates the caveats that a check can.
func TestCostlyGuard(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := `caveat has(text string, part string) { text.contains(part) }
		definition user {}
		definition doc { relation viewer: user with has }`
	apply(t, s, &Transaction{Schema: &text})
	r := parse(t, "doc:a#viewer@user:ann[has]")
	apply(t, s, &Transaction{Updates: []Update{{Touch, r}}})
	long := strings.Repeat("x", 15_000)
	tx := &Transaction{OldGuards: true, Time: testTime, Guards: []Guard{{
		Must: true, Resource: r.Resource, Permission: r.Relation, Subject: r.Subject, Context: map[string]any{"text": long, "part": long},
	}}}
	if _, err := s.Apply(s.Head()+1, tx); !IsRefusal(err) || !strings.Contains(err.Error(), "costs more than 1000000 units") {
		t.Errorf("before version 6: %v", err)
	}
	tx.OldGuards = false
	apply(t, s, tx)
}

package store

import (
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/engine/caveat"
)

// TestValuesOfVersion6 replays writes and guards that version 0.2.0 refused: they must stay refused.
func TestValuesOfVersion6(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := `caveat odd(a any, d double, at list<timestamp>) { a == null || d > 1.0 || at[0].getHours() == 9 }
		definition user {}
		definition doc { relation viewer: user with odd }`
	apply(t, s, &Transaction{Schema: &text})
	bare := parse(t, `doc:a#viewer@user:ann[odd]`)
	apply(t, s, &Transaction{Updates: []Update{{Touch, bare}}})
	for _, values := range []string{`{"a":null}`, `{"d":"Inf"}`, `{"at":["2031-01-01T9:00:00Z"]}`} {
		r := parse(t, `doc:b#viewer@user:ann[odd:`+values+`]`)
		guard := Guard{Must: true, Resource: bare.Resource, Permission: "viewer", Subject: bare.Subject, Context: r.Trait.Context}
		for _, version := range []int{3, 5, 6} {
			for name, tx := range map[string]*Transaction{
				"write": {Updates: []Update{{Touch, r}}},
				"guard": {Updates: []Update{{Touch, bare}}, Guards: []Guard{guard}},
			} {
				old := version < 6
				tx.Time, tx.OldRules, tx.OldGuards, tx.SmallContexts = testTime, version < 4, old, old
				_, err := s.Apply(s.Head()+1, tx)
				if old && !errors.As(err, new(*caveat.ParamError)) || !old && err != nil {
					t.Errorf("%s with %s in version %d: %v", name, values, version, err)
				}
			}
		}
	}
}

package datacmd

import (
	"testing"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/store"
)

func TestMoveRisk(t *testing.T) {
	for expr, risky := range map[string]bool{
		"old + new": false, "old": false, "(old + new) - other": false, "other - both": false, "other.all(both)": false,
		"(other->old + other->new) & other": false, "(old->view + new->view) - other": false, "(both + other->view) - other": false,
		"old & new": true, "other - old": true, "both - alias": true, "(old - other) + (new - other)": true, "other - sets": true,
		"old.all(other) + new.all(other)": true, "other.all(new)": true, "other & other->alias": true, "(old->other + new) & other": true,
	} {
		s, err := schema.Compile(`definition doc {
			relation old: doc
			relation new: doc
			relation other: doc
			relation sets: doc#old
			permission both = old + new
			permission alias = old
			permission view = `+expr+"\n}", schema.Options{})
		if err != nil {
			t.Fatal(err)
		}
		m := store.Move{Type: "doc", From: "old", To: "new"}
		if got := moveRisk(s, m); (got != "") != risky {
			t.Errorf("%s: %q", expr, got)
		}
		if m.Subjects = true; moveRisk(s, m) == "" {
			t.Errorf("%s: moving a userset and its members is reported as safe", expr)
		}
	}
}

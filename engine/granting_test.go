package engine_test

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

func TestGrantingCoversEveryOperand(t *testing.T) {
	var want []engine.Relationship
	for _, text := range []string{"doc:d#owner@user:ann", "doc:d#team@team:a", "team:a#member@user:ann", "doc:d#team@team:b", "team:b#member@user:ann"} {
		want = append(want, relationship(t, "%s", text))
	}
	e := &engine.Engine{Reader: engine.NewMemory(want...), Schema: compile(t, `
		definition user {}
		definition team {
			relation member: user
		}
		definition doc {
			relation owner: user
			relation banned: user
			relation team: team
			permission view = (owner & team.all(member)) - banned
		}`)}
	_, root, err := e.Explain(t.Context(), want[0].Resource, "view", want[0].Subject)
	if err != nil {
		t.Fatal(err)
	}
	if got := root.Granting(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

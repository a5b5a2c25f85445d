package undo

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/server/store"
)

func TestRepeatedRunsHaveOneActor(t *testing.T) {
	for between, want := range map[string][]Range{"job": {{7, 7}, {8, 8}}, "administrator": nil} {
		c := newCommands()
		c.added = []store.Revision{9}
		c.collect(&openCommand{parts: []part{{revision: 7, actor: "job", changes: 1}}})
		c.collect(&openCommand{parts: []part{{revision: 8, actor: between}}})
		c.collect(&openCommand{parts: []part{{revision: 9, actor: "job"}}, added: map[int]bool{0: true}})
		if !slices.Equal(c.repeated, want) {
			t.Errorf("with a run by %s between them: got %v, want %v", between, c.repeated, want)
		}
	}
}

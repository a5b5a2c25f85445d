package undo_test

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/store"
)

// undoMatches returns the revisions that it has written.
func (w *world) undoMatches(r undo.Range, filters ...store.Filter) undo.Range {
	w.Helper()
	first := w.store.Head() + 1
	plan, err := w.plan(undo.Selection{Ranges: []undo.Range{r}, Filters: filters})
	w.must(err)
	w.run(plan)
	return undo.Range{First: first, Last: w.store.Head()}
}

// The mistake deletes Ana's ban and her membership. A later command covers the missing ban.
func TestRetractedCommands(t *testing.T) {
	groupGrant := store.Filter{ResourceType: "doc", Subject: &store.SubjectFilter{Type: "group"}}
	for name, c := range map[string]struct {
		later  func(*world)
		filter []store.Filter
		want   string
	}{
		"standing":                             {func(w *world) { w.write("all") }, nil, "M"},
		"undone":                               {func(w *world) { w.undoMatches(w.write("all")) }, nil, "B G Y M"},
		"pages undone":                         {func(w *world) { w.undoMatches(w.write("page; page")) }, nil, "B G Y M"},
		"partly undone":                        {func(w *world) { w.undoMatches(w.write("all"), groupGrant) }, nil, "G"},
		"undone and redone":                    {func(w *world) { w.undoMatches(w.undoMatches(w.write("all"))) }, nil, "M"},
		"unfinished":                           {func(w *world) { w.write("R; of-a") }, nil, "G Y"},
		"ban undone":                           {func(w *world) { w.undoMatches(w.write("B")) }, nil, "B G Y M"},
		"outside a filter":                     {func(w *world) { w.undoMatches(w.write("all")) }, []store.Filter{{ResourceType: "group"}}, "G Y"},
		"retried and undone":                   {func(w *world) { w.undoMatches(w.write("-B -Y; -B")) }, nil, "G Y"},
		"revocation outside the undo's filter": {func(w *world) { w.undoMatches(w.write("-G -M"), groupGrant) }, nil, "B G Y"},
		"with a revocation":                    {func(w *world) { w.undoMatches(w.write("all; -M")) }, nil, "B G Y"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.write("B G M Y")
			mistake := w.write("leaver")
			c.later(w)
			w.undoMatches(mistake, c.filter...)
			if got := strings.Join(w.export(), " "); got != expand(c.want) {
				t.Errorf("got %q, want %q", got, expand(c.want))
			}
		})
	}
}

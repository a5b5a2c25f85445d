package undo_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/undo"
	"github.com/pemba-authz/pemba/server/store"
)

// unindexed makes a plan read every record.
type unindexed struct{ undo.Source }

func (unindexed) RevisionsOf(context.Context, []store.Filter) ([]store.Revision, bool, error) {
	return nil, false, nil
}

// describe returns all that a plan reports, and how often it paused.
func (w *world) describe(selection undo.Selection, indexed bool) (text string, pauses int) {
	snap, err := w.store.Snapshot(0)
	w.must(err)
	defer snap.Close()
	s, err := snap.Schema()
	w.must(err)
	var src undo.Source = snap
	if !indexed {
		src = unindexed{snap}
	}
	pause := func(context.Context) error {
		pauses++
		return nil
	}
	plan, err := undo.New(w.Context(), src, selection, undo.Config{Schemas: []*schema.Schema{s}, Now: func() time.Time { return w.now }, Pause: pause})
	if err != nil {
		return err.Error(), pauses
	}
	defer plan.Close()
	counts, _ := plan.Summary(0)
	leavers, _ := plan.Leavers(0)
	text = fmt.Sprint(plan.Revisions, counts, leavers)
	for u := range plan.Updates() {
		text += fmt.Sprint(" ", u.Op, u.Relationship.String())
	}
	return text, pauses
}

var objectFilters = []store.Filter{
	{ResourceType: "doc", ResourceID: "a"},
	{ResourceType: "doc", ResourceID: "a", Relation: "viewer"},
	{Subject: &store.SubjectFilter{Type: "user", ID: "ana"}},
}

func TestSkippedRevisionsChangeNoPlan(t *testing.T) {
	w := newWorld(t)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	steps := strings.Split("X,X1,-X,-X,R,-R,-X R,B,-B,Y,-Y,M,-M,G,-G,leaver,all,doc:b#viewer@user:bo,-doc:b#viewer@user:bo", ",")
	draw := func(n int) string {
		var script []string
		for range n {
			script = append(script, steps[random.IntN(len(steps))])
		}
		return strings.Join(script, ";")
	}
	for range 400 {
		script := []string{"X M", draw(2), draw(2)}
		w.write(script[0])
		mistake := w.write(script[1])
		w.write(script[2])
		for filter := range slices.Chunk(objectFilters, 1) {
			selection := undo.Selection{Ranges: []undo.Range{mistake}, Filters: filter}
			got, _ := w.describe(selection, true)
			want, _ := w.describe(selection, false)
			if got != want {
				t.Fatalf("%q with %v:\ngot  %s\nwant %s", script, filter, got, want)
			}
		}
	}
}

func TestPlanForOneResourceSkipsImports(t *testing.T) {
	w := newWorld(t)
	selection := undo.Selection{Ranges: []undo.Range{w.write("X")}, Filters: objectFilters[:1]}
	_, before := w.describe(selection, true)
	var lines strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&lines, "doc:%s#viewer@user:bo ", strings.ReplaceAll(fmt.Sprintf("%060b", i), "1", "i"))
	}
	w.write(lines.String())
	_, after := w.describe(selection, true)
	_, plain := w.describe(selection, false)
	if after > before+2 || plain <= after {
		t.Errorf("%d reads before an import, %d after it, and %d without skipping", before, after, plain)
	}
}

func TestSeekingPastImports(t *testing.T) {
	w := newWorld(t)
	imported := 0
	importBatches := func(n int) {
		for range n {
			var lines strings.Builder
			for range 128 {
				imported++
				fmt.Fprintf(&lines, "doc:%s#viewer@user:bo ", strings.ReplaceAll(fmt.Sprintf("%b", imported), "1", "i"))
			}
			w.write(lines.String())
		}
	}
	for _, between := range []string{"X1", "-X", "leaver", "-M", "R"} {
		w.write("X M")
		selection := undo.Selection{Ranges: []undo.Range{w.write("-X")}, Filters: objectFilters[:1]}
		importBatches(3)
		w.write(between)
		importBatches(2)
		_, before := w.describe(selection, true)
		importBatches(5)
		got, after := w.describe(selection, true)
		want, _ := w.describe(selection, false)
		if got != want || after != before {
			t.Errorf("with %q: %d reads became %d\ngot  %s\nwant %s", between, before, after, got, want)
		}
	}
}

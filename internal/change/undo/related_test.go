package undo_test

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

// unindexed makes a plan read every record.
type unindexed struct{ undo.Source }

func (unindexed) RevisionsOf(context.Context, []store.Filter) ([]store.Revision, bool, error) {
	return nil, false, nil
}

// restarted has not indexed any requests yet.
type restarted struct{ undo.Source }

func (r restarted) RequestsFor(store.Revision, iter.Seq[engine.Relationship], []store.Filter) ([]store.Revision, store.Revision) {
	return nil, r.Revision()
}

func withIndexes(src undo.Source) undo.Source    { return src }
func withoutIndexes(src undo.Source) undo.Source { return unindexed{src} }
func afterRestart(src undo.Source) undo.Source   { return restarted{src} }

// describe returns all that a plan reports, and how often it paused.
func (w *world) describe(selection undo.Selection, config undo.Config, source func(undo.Source) undo.Source) (text string, pauses int) {
	snap, err := w.store.Snapshot(0)
	w.must(err)
	defer snap.Close()
	s, err := snap.Schema()
	w.must(err)
	config.Pause = func(context.Context) error {
		pauses++
		return nil
	}
	config.Schemas = []*schema.Schema{s}
	config.Now = func() time.Time { return w.now }
	plan, err := undo.New(w.Context(), source(snap), selection, config)
	if err != nil {
		return err.Error(), pauses
	}
	defer plan.Close()
	counts, conflicts := plan.Summary(10)
	_, leavers := plan.Leavers(10)
	text = fmt.Sprint(plan.Revisions, counts, plan.Unrecorded)
	for _, c := range conflicts {
		text += fmt.Sprint(" conflict ", c.Relationship.String(), c.By.Revision)
	}
	for _, l := range leavers {
		text += fmt.Sprint(" leaver ", l.Relationship.String(), l.By.Revision)
	}
	for u := range plan.Updates() {
		text += fmt.Sprint(" ", u.Op, u.Relationship.String())
	}
	return text, pauses
}

var objectFilters = []store.Filter{
	{ResourceType: "doc", ResourceID: "a"},
	{ResourceType: "doc", ResourceID: "a", Relation: "viewer"},
	{Subject: &store.SubjectFilter{Type: "user", ID: "ana"}},
	{Subject: &store.SubjectFilter{Type: "user", ID: "bo"}},
}

// comparePlans compares the plans for each of objectFilters with those that read every record.
func (w *world) comparePlans(script string, config undo.Config, ranges ...undo.Range) {
	w.Helper()
	for filter := range slices.Chunk(objectFilters, 1) {
		selection := undo.Selection{Ranges: ranges, Filters: filter}
		got, _ := w.describe(selection, config, withIndexes)
		want, _ := w.describe(selection, config, withoutIndexes)
		early, _ := w.describe(selection, config, afterRestart)
		if got != want || early != want {
			w.Fatalf("%s with %v:\ngot  %s\nand  %s\nwant %s", script, filter, got, early, want)
		}
	}
}

func TestSkippedRevisionsChangeNoPlan(t *testing.T) {
	w := newWorld(t)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	steps := strings.Split("X,X1,-X,-X,R,-R,-X R,B,-B,Y,-Y,M,-M,G,-G,leaver,all,page,members,doc:b#viewer@user:bo,-doc:b#viewer@user:bo", ",")
	draw := func(n int) string {
		var script []string
		for range n {
			script = append(script, steps[random.IntN(len(steps))])
		}
		return strings.Join(script, ";")
	}
	key, err := scope.New("docs", scope.Words{Writes: []string{"doc"}})
	w.must(err)
	configs := []undo.Config{{}, {Scope: key}, {Moves: store.Moves{{Type: "doc", From: "viewer", To: "reader"}}}}
	for i := range 240 {
		script := []string{"X M", draw(3), draw(3)}
		w.legacy = false
		w.write(script[0])
		mistake := w.write(script[1])
		w.legacy = i%10 == 0
		w.write(script[2])
		w.comparePlans(strings.Join(script, " | "), configs[i%len(configs)], mistake)
	}
}

// Whether a page belongs to the mistake decides whether it reveals a leaver.
func TestPagesOfOtherObjectsAreFollowed(t *testing.T) {
	w := newWorld(t)
	const others = " group:g#member@user:aa group:g#member@user:ab"
	w.write("X" + others)
	mistake := w.write("-X members")
	w.write("members; M; members")
	w.comparePlans("a second delete", undo.Config{}, mistake)

	w.write("X M" + others)
	mistake = w.write("-X")
	firstPage := w.write("members")
	w.write("members; members")
	w.comparePlans("a selected page", undo.Config{}, mistake, firstPage)
}

func TestMovedUsersetIsNotSkipped(t *testing.T) {
	w := newWorld(t)
	w.apply(store.Transaction{Schema: new(`definition user {}
		definition group {
			relation member: user
			relation user: user
		}
		definition doc { relation viewer: group#member | group#user }`)})
	filter := store.Filter{Subject: &store.SubjectFilter{Type: "group", ID: "g", Relation: new("member")}}
	selection := undo.Selection{Ranges: []undo.Range{w.write("G")}, Filters: []store.Filter{filter}}
	w.write("doc:a#viewer@group:g#user")
	config := undo.Config{Moves: store.Moves{{Type: "group", From: "member", To: "user", Subjects: true}}}
	if got, _ := w.describe(selection, config, withIndexes); !strings.Contains(got, "conflict") {
		t.Errorf("a grant under the new name is no conflict: %s", got)
	}
}

func TestPlanForOneResourceSkipsOtherTenants(t *testing.T) {
	w := newWorld(t)
	tenant := "t"
	churn := func(tenants int) {
		for range tenants {
			tenant += "t"
			var lines []string
			for i := range 128 {
				lines = append(lines, fmt.Sprintf("doc:%s#viewer@user:%s", tenant, strings.Repeat("u", i+1)))
			}
			w.write(strings.Join(lines, " "))
			w.write(strings.Join(lines, " "))
			w.write("-" + lines[0])
			w.apply(store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc", ResourceIDPrefix: tenant}}}})
		}
	}
	for _, between := range []string{"X1", "-X", "leaver", "-M", "R"} {
		w.write("X M")
		selection := undo.Selection{Ranges: []undo.Range{w.write("-X")}, Filters: objectFilters[:1]}
		churn(2)
		w.write(between)
		churn(1)
		_, before := w.describe(selection, undo.Config{}, withIndexes)
		churn(4)
		got, after := w.describe(selection, undo.Config{}, withIndexes)
		want, _ := w.describe(selection, undo.Config{}, withoutIndexes)
		if got != want || after != before {
			t.Errorf("with %q: %d reads became %d\ngot  %s\nwant %s", between, before, after, got, want)
		}
	}
}

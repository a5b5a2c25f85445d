package undo_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

const testSchema = `use expiration
caveat level(n int, note string) { n > 1 || n < 0 && note == "" }
definition user {}
definition group { relation member: user }
definition doc {
	relation viewer: user | user with level | user with expiration | group#member
	relation banned: user | group#member
	relation reader: user | user:*
	permission view = (viewer + reader) - banned
}`

// world is a store, and the undo.Target for it.
type world struct {
	*testing.T
	store         *store.Store
	now           time.Time
	racing        []string // written between planning each part and committing it
	legacy, force bool
	scratch       spool.Config
	unlabeled     store.Revision
}

func newWorld(t *testing.T) *world {
	s, err := store.OpenAt(store.Config{InMemory: true, CacheBytes: -1}, func() ([]byte, error) { return nil, nil })
	w := &world{T: t, store: s, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	w.scratch = spool.Config{Dir: t.TempDir(), Memory: 1} // every plan uses its files
	w.must(err)
	t.Cleanup(func() { w.must(s.Close()) })
	w.apply(store.Transaction{Schema: new(testSchema)})
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) Read(_ context.Context, f func(undo.Source) error) error {
	snap, err := w.store.Snapshot(0)
	w.must(err)
	defer snap.Close()
	return f(snap)
}

func (w *world) Write(_ context.Context, tx store.Transaction) error {
	if tx.Bulk && len(w.racing) > 0 {
		w.write(w.racing[0])
		w.racing = w.racing[1:]
	}
	tx.Time, tx.KeepRevocations = w.now, !w.legacy
	_, err := w.store.Apply(w.store.Head()+1, &tx)
	return err
}

func (w *world) Record(ctx context.Context, tx store.Transaction) error { return w.Write(ctx, tx) }

func (w *world) apply(tx store.Transaction) {
	w.Helper()
	w.must(w.Write(w.Context(), tx))
}

var expand = strings.NewReplacer("X", "doc:a#viewer@user:ana", "R", "doc:a#reader@user:ana", "B", "doc:a#banned@user:ana",
	"Y", "doc:a#viewer@user:bo", "W", "doc:a#reader@user:*", "M", "group:g#member@user:ana",
	"G", "doc:a#viewer@group:g#member", "H", "doc:a#banned@group:g#member",
	"1", `[level:{"n":1}]`, "2", `[level:{"n":2}]`, "E", "[expiration:2030-01-01T00:30:00Z]").Replace

var filters = map[string]store.FilterDelete{
	"leaver":  {Filter: store.Filter{Subject: &store.SubjectFilter{Type: "user", ID: "ana"}}},
	"all":     {Filter: store.Filter{ResourceType: "doc"}},
	"page":    {Filter: store.Filter{ResourceType: "doc"}, Limit: 1, Partial: true},
	"of-a":    {Filter: store.Filter{ResourceType: "doc", ResourceID: "a"}, Limit: 1, Partial: true},
	"members": {Filter: store.Filter{ResourceType: "group", ResourceID: "g"}, Limit: 1, Partial: true},
}

// write applies transactions separated by ";". A "-" deletes, and a "~" removes after expiry.
func (w *world) write(script string) undo.Range {
	w.Helper()
	first := w.store.Head() + 1
	for line := range strings.SplitSeq(expand(script), ";") {
		var tx store.Transaction
		for _, text := range strings.Fields(line) {
			if d, ok := filters[text]; ok {
				tx.Deletes = append(tx.Deletes, d)
				continue
			}
			r, err := engine.ParseRelationship(strings.TrimLeft(text, "-~"))
			w.must(err)
			switch text[0] {
			case '~':
				tx.Expired = append(tx.Expired, r)
			case '-':
				tx.Updates = append(tx.Updates, store.Update{Op: store.Delete, Relationship: r})
			default:
				tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: r})
			}
		}
		w.apply(tx)
	}
	return undo.Range{First: first, Last: w.store.Head()}
}

func (w *world) export() (all []string) {
	w.must(w.Read(w.Context(), func(src undo.Source) error {
		for r, err := range src.(*store.Snapshot).Relationships(w.Context(), store.Filter{}, nil) {
			w.must(err)
			all = append(all, r.String())
		}
		return nil
	}))
	return all
}

func (w *world) plan(selection undo.Selection) (*undo.Plan, error) {
	snap, err := w.store.Snapshot(0)
	w.must(err)
	defer snap.Close()
	s, err := snap.Schema()
	w.must(err)
	plan, err := undo.New(w.Context(), snap, selection, undo.Config{
		Schemas: []*schema.Schema{s}, Now: func() time.Time { return w.now }, Pause: context.Context.Err,
		Scratch: w.scratch, Unlabeled: w.unlabeled,
	})
	if err == nil {
		w.Cleanup(plan.Close)
	}
	return plan, err
}

func (w *world) run(plan *undo.Plan) undo.Counts {
	for part := range slices.Chunk(slices.Collect(plan.Updates()), 1) {
		_, err := plan.Write(w.Context(), w, part)
		w.must(err)
	}
	counts, _ := plan.Summary(0)
	return counts
}

func (w *world) undo(r undo.Range) (undo.Counts, error) {
	plan, err := w.plan(undo.Selection{Ranges: []undo.Range{r}, Force: w.force})
	if err != nil {
		return undo.Counts{}, err
	}
	if plan.Unrecorded != w.force {
		w.Errorf("Unrecorded is %v", plan.Unrecorded)
	}
	return w.run(plan), nil
}

func TestOutcomes(t *testing.T) {
	for _, c := range []struct {
		name, before, mistake, later, racing, want string
		outcome                                    undo.Outcome
	}{
		{"delete", "X1", "-X", "", "", "X1", undo.Restored},
		{"create", "", "X", "", "", "", undo.Deleted},
		{"range", "X1", "X2; -X; X", "", "", "X1", undo.Reverted},
		{"range that cancels out", "", "X; -X", "", "", "", undo.Unchanged},
		{"repaired by hand", "X1", "-X", "X1", "", "X1", undo.Unchanged},
		{"revoked later", "X1", "X", "-X", "", "", undo.Conflicted},
		{"granted and revoked later", "X", "-X", "X; -X", "", "", undo.Conflicted},
		{"renamed later", "", "X", "-X R", "", "R", undo.Conflicted},
		{"expired since", "XE", "-X", "", "", "", undo.Expired},
		{"mistaken extension", "XE", "X", "", "", "", undo.Deleted},
		{"mistaken expiration", "X", "XE", "", "", "X", undo.Restored},
		{"mistaken expiration, removed", "X", "XE", "~X", "", "X", undo.Restored},
		{"revoked concurrently", "X", "X1", "", "-X", "", undo.Conflicted},
		{"narrowed concurrently", "X", "X2", "", "X1", "X1", undo.Conflicted},
		{"granted and revoked concurrently", "X", "-X", "", "X; -X", "", undo.Conflicted},
		{"deleted while absent", "X", "-X", "-R -X -Y", "", "", undo.Conflicted},
		{"deleted concurrently while absent", "X", "-X", "", "-R -X", "", undo.Conflicted},
		{"leaver", "X Y", "all", "leaver", "", "Y", undo.Conflicted},
		{"concurrent leaver", "X Y", "all", "", "leaver", "Y", undo.Conflicted},
		{"leaver with a ban", "B G M", "-B -G", "leaver", "", "G", undo.Conflicted},
		{"leaver of a group", "G M", "-G -M", "leaver", "", "G", undo.Conflicted},
		{"repeated ban", "", "B", "B", "", "B", undo.Conflicted},
		{"concurrently repeated ban", "", "B", "", "B", "B", undo.Conflicted},
		{"repeated delete", "X", "all", "all", "", "", undo.Conflicted},
		{"revoked within the range of a delete by filter", "X Y", "all; -X", "", "", "Y", undo.Conflicted},
		{"grant repeated within the range", "", "X; X", "", "", "", undo.Deleted},
		{"lifting of a ban repeated within the range", "B", "-B; -B", "", "", "B", undo.Restored},
		{"repeated within the range", "X", "-X; -X", "", "", "", undo.Conflicted},
		{"perhaps revoked, then written again", "X", "-X; -X; X", "", "", "X", undo.Conflicted},
		{"perhaps revoked, then written on purpose", "X", "-X; -X; X", "X", "", "X", undo.Unchanged},
		{"perhaps revoked, then written and deleted", "X", "-X; -X; X; -X", "", "", "", undo.Conflicted},
		{"perhaps banned, then lifted", "X", "B; B; -B", "", "", "X", undo.Conflicted},
		{"repetition that restores the earlier state", "", "X; -X; -X; X", "", "", "", undo.Deleted},
		{"repeated, then deleted again", "", "X; X; -X", "", "", "", undo.Unchanged},
		{"repeated with a caveat, then deleted", "X1", "X2; X2; -X", "", "", "", undo.Conflicted},
		{"next page", "X Y", "page", "page", "", "X", undo.Restored},
		{"delete after the last page", "X Y", "page", "page; page", "", "", undo.Conflicted},
		{"replaced role", "X", "-X R", "", "", "X", undo.Restored},
		{"replaced role, revoked", "X", "-X R", "-R", "", "", undo.Conflicted},
		{"replaced role, revoked between parts", "X", "-X R", "", "|-R", "", undo.Conflicted},
		{"mistaken ban, lifted", "X", "-X B", "-B", "", "X", undo.Restored},
		{"ban that was lifted on purpose", "B X", "all", "-B", "", "X", undo.Restored},
		{"ban that is lifted concurrently", "B X", "all", "", "-B", "X", undo.Restored},
		{"skipped ban without effect", "B G", "all", "-B", "", "G", undo.Restored},
		{"member who left a banned group", "H M W", "-M -W", "-M", "", "H W", undo.Restored},
		{"kept grant", "Y", "B X -Y", "X", "", "X Y", undo.Restored},
		{"unrelated writes", "X", "-X", "", strings.Repeat("Y; -Y|", 50), "X", undo.Restored},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.write(c.before)
			mistake := w.write(c.mistake)
			w.now = w.now.Add(time.Hour)
			w.write(c.later)
			w.racing = strings.Split(c.racing, "|")
			for round := range 2 {
				counts, err := w.undo(mistake)
				w.must(err)
				if got := strings.Join(w.export(), " "); got != expand(c.want) || round == 0 && counts[c.outcome] != 1 {
					t.Fatalf("round %d: got %q and %v, want %q and outcome %d", round, got, counts, expand(c.want), c.outcome)
				}
			}
		})
	}
}

// A revision without effect may be a decision or a repetition, so the undo must be right for both.
func TestIneffectiveRevisionInRange(t *testing.T) {
	for name, c := range map[string]struct {
		before, mistake string
		filters         []store.Filter
	}{
		"banned if it is a repetition": {"H X M", "-M -X; -M", nil},
		"banned if it is a decision":   {"X", "-X B; B; -B", nil},
		"banned outside the filter":    {"H X", "-X M; M; -M", []store.Filter{{ResourceType: "doc"}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.write(c.before)
			selection := &undo.Selection{Ranges: []undo.Range{w.write(c.mistake)}, Filters: c.filters, IncludeLeavers: true}
			present := w.export()
			for !selection.Ineffective {
				plan, err := w.plan(*selection)
				w.must(err)
				w.run(plan)
				if got := w.export(); plan.Safe == nil || !slices.Equal(got, present) {
					t.Fatalf("got %q, want an unsafe plan that restores nothing", got)
				}
				selection = plan.Safe
			}
			plan, err := w.plan(*selection)
			w.must(err)
			w.run(plan)
			if got := strings.Join(w.export(), " "); got != expand(c.before) {
				t.Errorf("the safe selection %+v leaves %q", selection, got)
			}
		})
	}
}

// The part deletes Y, which the unselected second page had deleted. That decides nothing.
func TestWholeUndoAfterItsPart(t *testing.T) {
	w := newWorld(t)
	w.write("X Y")
	firstPage := w.write("page")
	w.write("page")
	ranges := []undo.Range{firstPage, w.write("Y")}
	for _, whole := range []bool{false, true} {
		plan, err := w.plan(undo.Selection{Ranges: ranges, Whole: whole})
		w.must(err)
		w.run(plan)
	}
	if got := strings.Join(w.export(), " "); got != expand("X Y") {
		t.Errorf("got %q, want both grants", got)
	}
}

func TestUnrecordedRevocations(t *testing.T) {
	for _, c := range []struct {
		mistake, later string
		refused        bool
	}{{"-X", "leaver", true}, {"B", "B", true}, {"-X", "", false}, {"Y", "leaver", false}} {
		w := newWorld(t)
		w.legacy = true
		w.write("X")
		mistake := w.write(c.mistake)
		if c.later != "" {
			w.write(c.later)
		}
		w.legacy = false
		if _, err := w.undo(mistake); errors.As(err, new(*undo.RefusedError)) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestBelowFloor(t *testing.T) {
	w := newWorld(t)
	mistake := w.write("X")
	w.apply(store.Transaction{Floor: w.write("Y; R").Last})
	if _, err := w.undo(mistake); !errors.As(err, new(*undo.RefusedError)) {
		t.Errorf("got %v, want a refusal", err)
	}
	if err := w.Write(t.Context(), store.Transaction{UnnamedSince: mistake.Last}); !errors.As(err, new(*store.OvertakenError)) {
		t.Errorf("got %v, want the precondition to fail", err)
	}
}

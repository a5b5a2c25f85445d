package undo_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/internal/undo"
	"github.com/pemba-authz/pemba/server/store"
)

const testSchema = `use expiration
use constraint
caveat level(n int) { n > 1 }
definition user {}
definition group { relation member: user }
definition doc {
	relation viewer: user | user with level | user with expiration | group#member
	relation banned: user
	relation reader: user
	permission blocked = banned
	permission view = (viewer + reader) - blocked
}
definition team {
	relation admin: user
	relation member: user
	relation owner: user
	constraint owned = at_least_one(owner)
	constraint single = at_most_one(owner)
	constraint one_role = exclusive(admin, member)
}`

// world is a store, and the undo.Target for it.
type world struct {
	*testing.T
	store       *store.Store
	now         time.Time
	beforeWrite func() // runs once, between planning a part and committing it
	afterPart   func()
}

func newWorld(t *testing.T) *world {
	s, err := store.Open(store.Config{InMemory: true, CacheBytes: -1})
	w := &world{T: t, store: s, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), afterPart: func() {}}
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

func (w *world) Write(_ context.Context, tx store.Transaction) (store.Revision, error) {
	if f := w.beforeWrite; f != nil {
		w.beforeWrite = nil
		f()
	}
	if tx.Metadata["undoes"] != nil && len(tx.Updates) > 1000 {
		w.Errorf("a part has %d updates", len(tx.Updates))
	}
	tx.Time = w.now
	_, err := w.store.Apply(w.store.Head()+1, &tx)
	return w.store.Head(), err
}

func (w *world) Split(ctx context.Context, updates iter.Seq[store.Update], write func(context.Context, []store.Update) error) error {
	return write(ctx, slices.Collect(updates))
}

func (w *world) Progress(undo.Counts, int) error {
	w.afterPart()
	return nil
}

func (w *world) apply(tx store.Transaction) {
	w.Helper()
	_, err := w.Write(w.Context(), tx)
	w.must(err)
}

// write applies transactions separated by ";". A "-" deletes, and a "~" removes after expiry.
func (w *world) write(script string) undo.Range {
	w.Helper()
	first := w.store.Head() + 1
	for line := range strings.SplitSeq(script, ";") {
		var tx store.Transaction
		for _, text := range strings.Fields(line) {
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
		for r, err := range src.Relationships(w.Context(), store.Filter{}, nil) {
			w.must(err)
			all = append(all, r.String())
		}
		return nil
	}))
	return all
}

func (w *world) undo(r undo.Range) (undo.Counts, error) {
	snap, err := w.store.Snapshot(0)
	w.must(err)
	defer snap.Close()
	s, err := snap.Schema()
	w.must(err)
	plan, err := undo.New(w.Context(), snap, undo.Selection{Ranges: []undo.Range{r}}, undo.Config{
		Schema: s, Now: func() time.Time { return w.now }, Pause: context.Context.Err, Allow: func(*engine.Relationship) error { return nil },
	})
	if err != nil {
		return undo.Counts{}, err
	}
	err = plan.Run(w.Context(), w)
	counts, _ := plan.Summary(0)
	return counts, err
}

func TestOutcomes(t *testing.T) {
	expand := strings.NewReplacer("X", "doc:a#viewer@user:ana", "R", "doc:a#reader@user:ana",
		"1", `[level:{"n":1}]`, "2", `[level:{"n":2}]`, "E", "[expiration:2030-01-01T00:30:00Z]").Replace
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
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.write(expand(c.before))
			mistake := w.write(expand(c.mistake))
			w.now = w.now.Add(time.Hour)
			w.write(expand(c.later))
			w.beforeWrite = func() { w.write(expand(c.racing)) }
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

// many repeats a text more often than fits a part, with numbers for N.
func many(text string) string {
	var b strings.Builder
	for i := range 1100 {
		b.WriteString(strings.ReplaceAll(text, "N", fmt.Sprint(i)) + " ")
	}
	return b.String()
}

func TestRefusedBeforeAnyWrite(t *testing.T) {
	for want, later := range map[string]func(*world){
		"too old":           func(w *world) { w.apply(store.Transaction{Floor: w.store.Head()}) },
		`"single" of team:`: func(w *world) { w.write("team:t#owner@user:bo") },
		"no longer allows": func(w *world) {
			w.apply(store.Transaction{Schema: new(strings.Replace(testSchema, "owner: user", "owner: group", 1))})
		},
	} {
		w := newWorld(t)
		w.write(many("doc:N#viewer@user:ana") + "team:t#owner@user:ana")
		mistake := w.write(many("-doc:N#viewer@user:ana") + "-team:t#owner@user:ana")
		later(w)
		head := w.store.Head()
		_, err := w.undo(mistake)
		if _, ok := errors.AsType[*undo.RefusedError](err); !ok || !strings.Contains(err.Error(), want) || w.store.Head() != head {
			t.Errorf("got %v after %d writes, want %q", err, w.store.Head()-head, want)
		}
	}
}

package replica

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// movable returns a schema in which doc has the relations, and then the rest.
func movable(rest string, relations ...string) string {
	text := "use expiration\nuse constraint\ncaveat few(n int) { n < 3 }\ndefinition user {}\ndefinition doc {\n"
	for _, r := range relations {
		text += "relation " + r + ": user | user:* | user with few | user with expiration | doc#" + strings.Join(relations, " | doc#") + "\n"
	}
	return text + rest + "\n}"
}

func renaming(t *testing.T, text string, renames ...string) store.Transaction {
	tx := schemaOf(text)
	for _, rename := range renames {
		m, err := store.ParseRename(rename)
		if err != nil {
			t.Fatal(err)
		}
		tx.Moves = append(tx.Moves, m)
	}
	return tx
}

func movingOld(limit int) store.Transaction {
	return store.Transaction{Moves: []store.Move{{Type: "doc", From: "old", To: "new"}}, MoveLimit: limit}
}

func storedTexts(t *testing.T, r *Replica) (all []string) {
	t.Helper()
	sn, err := r.Snapshot(t.Context(), Consistency{Mode: FullyConsistent})
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	for rel, err := range sn.Relationships(t.Context(), store.Filter{}, nil) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, rel.String())
	}
	return all
}

func TestMoves(t *testing.T) {
	const (
		from, to     = "doc:a#old@user:u", "doc:a#new@user:u"
		past, future = "[expiration:2001-01-01T00:00:00Z]", "[expiration:2201-01-01T00:00:00Z]"
		caveated     = `[few:{"n":1}]`
	)
	before, after := movable("", "old", "new", "other"), movable("permission old = new", "new", "other")
	rename := renaming(t, after, "doc#old=new")
	deleting, creating := movingOld(0), movingOld(0)
	deleting.Deletes = []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc", ResourceID: "b"}}}
	creating.Updates = []store.Update{{Op: store.Create, Relationship: relationship(t, to)}}
	r := open(t, Config{InMemory: true})
	for _, c := range []struct {
		name, stored  string
		tx            store.Transaction
		want, refusal string
	}{
		{"traits", from + caveated + " doc:b#old@user:u" + future, rename, to + caveated + " doc:b#new@user:u" + future, ""},
		{"subjects", "doc:a#old@doc:b#old doc:a#old@user:* doc:a#other@doc:b#old", rename, "doc:a#new@doc:b#new doc:a#new@user:* doc:a#other@doc:b#new", ""},
		{"subjects stay", "doc:a#old@doc:b#old", movingOld(0), "doc:a#new@doc:b#old", ""},
		{"two renames", "doc:a#old@doc:b#other", renaming(t, movable("", "new", "next"), "doc#old=new", "doc#other=next"), "doc:a#new@doc:b#next", ""},
		{"merged", from + caveated + " " + to + caveated, rename, to + caveated, ""},
		{"expired source", from + past + " doc:b#old@user:u" + past + " " + to, rename, to, ""},
		{"expired target", from + " " + to + past, rename, "", "differ in caveat or expiration"},
		{"expired target of a batch", from + " " + to + past, movingOld(1), "", "differ in caveat or expiration"},
		{"deletes come first", from + " doc:b#old@user:u", deleting, to, ""},
		{"updates come last", from, creating, "", "already exists"},
		{"conflict", from + caveated + " " + to, rename, "", "differ in caveat or expiration"},
		{"conflicting sources", from + future + " doc:a#other@user:u", renaming(t, movable("", "new"), "doc#old=new", "doc#other=new"), "", "differ in"},
		{"not allowed", from + caveated, renaming(t, movable("relation new: user"), "doc#old=new"), "", "does not allow the result for " + from},
		{"constraint", from + " doc:a#new@user:v", renaming(t, movable("relation new: user\nconstraint one = at_most_one(new)"), "doc#old=new"), "", "violated by doc:a"},
		{"swap", from, renaming(t, before, "doc#old=new", "doc#new=old"), "", "swaps and chains"},
		{"chain", from, renaming(t, after, "doc#old=new", "doc#new=other"), "", "swaps and chains"},
		{"twice", from, renaming(t, after, "doc#old=new", "doc#old=other"), "", "twice"},
		{"old relation remains", from, renaming(t, before, "doc#old=new"), "", "still has the relation"},
		{"old subject remains", from, renaming(t, movable("permission old = new\nrelation other: doc#old", "new"), "doc#old=new"), "", "still allows"},
		{"to a permission", from, renaming(t, movable("permission new = nil"), "doc#old=new"), "", "must be a relation"},
	} {
		t.Run(c.name, func(t *testing.T) {
			reset := touch(t, strings.Fields(c.stored)...)
			reset.Schema, reset.Deletes = &before, []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc"}}}
			propose(t, r, Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{{Key: store.MovesKey}}}})
			propose(t, r, Proposal{Tx: reset})
			want := strings.Fields(c.want)
			if c.refusal != "" {
				want = storedTexts(t, r)
			}
			if _, err := r.Propose(t.Context(), Proposal{Tx: c.tx}); (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("got %v, want %q", err, c.refusal)
			}
			if got := storedTexts(t, r); !slices.Equal(got, want) {
				t.Errorf("stored %q, want %q", got, want)
			}
			if err := r.Verify(t.Context(), nil); err != nil {
				t.Error(err)
			}
		})
	}
}

func fillOld(t *testing.T, r *Replica, n int) {
	var all []string
	for i := range n {
		all = append(all, fmt.Sprintf("doc:d%d#old@user:u", i))
	}
	for part := range slices.Chunk(all, 20_000) {
		propose(t, r, Proposal{Tx: touch(t, part...)})
	}
}

func TestMoves_InBatches(t *testing.T) {
	r := open(t, Config{InMemory: true})
	tx := schemaOf(movable("", "old", "new"))
	tx.Counters = []store.CounterUpdate{{Name: "new", Filter: &store.Filter{ResourceType: "doc", Relation: "new"}}}
	propose(t, r, Proposal{Tx: tx})
	fillOld(t, r, 5)
	for i, more := range []bool{true, true, false} {
		if got := propose(t, r, Proposal{Tx: movingOld(2)}); got.More != more || got.Deleted != 2 {
			t.Fatalf("batch %d: %+v", i, got)
		}
		if i == 0 {
			propose(t, r, Proposal{Tx: touch(t, "doc:a#old@user:u")}) // before the position of the move
		}
	}
	if c, _ := r.store.Counter("new"); c.Count != 6 {
		t.Errorf("counted %d in %q", c.Count, storedTexts(t, r))
	}
}

func TestMoves_Limit(t *testing.T) {
	testenv.Long(t, "renames 100,000 relationships")
	r := open(t, Config{InMemory: true})
	propose(t, r, Proposal{Tx: schemaOf(movable("", "old", "new"))})
	fillOld(t, r, store.MaxDelete+1)
	rename := Proposal{Tx: renaming(t, movable("", "new"), "doc#old=new")}
	if _, err := r.Propose(t.Context(), rename); !strings.Contains(fmt.Sprint(err), "`pemba relationship move doc#old new`, and then remove old") {
		t.Fatal(err)
	}
	propose(t, r, Proposal{Tx: movingOld(1)})
	if got := propose(t, r, rename); got.Created != store.MaxDelete || got.Deleted != store.MaxDelete {
		t.Errorf("%+v", got)
	}
}

func TestMoves_Encoding(t *testing.T) {
	for _, seen := range []*store.Revision{nil, new(store.Revision(0)), new(store.Revision(300))} {
		c := &command{kind: kindTransaction, tx: movingOld(7)}
		c.tx.SchemaSeen = seen
		data, err := c.encode()
		if err != nil || data[0] != 6 || data[1] != 15 || !strings.HasSuffix(string(c.asked(data)), "\x01\x03doc\x03old\x03new\x00\x07") {
			t.Fatalf("%q, %v", data, err)
		}
		if got, err := decodeCommand(data); err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%+v, %v", got, err)
		}
	}
}

func TestMoves_OvertakenDelete(t *testing.T) {
	r := open(t, Config{InMemory: true})
	p := Proposal{IdempotencyKey: "once", Tx: store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc"}}}}}
	p.Tx.NamesChecked = propose(t, r, Proposal{Tx: schemaOf(movable("", "old"))}).Revision
	renamed := propose(t, r, Proposal{Tx: renaming(t, movable("", "new"), "doc#old=new")})
	if _, err := r.Propose(t.Context(), p); !errors.As(err, new(*store.SchemaMovedError)) {
		t.Fatal(err)
	}
	p.Tx.NamesChecked = renamed.Revision
	propose(t, r, p)
	if p.Tx.NamesChecked = 0; !propose(t, r, p).Repeated {
		t.Error("NamesChecked made it a different write")
	}
}

// TestMoves_KilledLeader kills the leader at several stages of a rename, while a client
// revokes and checks access.
func TestMoves_KilledLeader(t *testing.T) {
	const docs, revoked = 100, 30
	for _, delay := range testenv.Size([]int{3}, []int{0, 1, 2, 3, 5, 8, 30}) {
		grouped(t, func(t *testing.T, g *group) {
			g.found(3)
			leader, via := g.leader(), g.follower()
			propose(t, via, Proposal{Tx: schemaOf(movable("permission view = old", "old"))})
			fillOld(t, via, docs)
			g.ether.slow(time.Millisecond)
			var clients sync.WaitGroup
			started := make(chan struct{})
			for i := range revoked {
				clients.Go(func() {
					pause(t.Context(), time.Duration(i)*time.Millisecond)
					if i == revoked/2 {
						close(started)
					}
					expectView(t, via, i, engine.Yes)
					revokeEither(t, via, i)
					for range 5 {
						expectView(t, via, i, engine.No)
						expectView(t, via, revoked+i, engine.Yes)
					}
				})
			}
			<-started
			rename := Proposal{Tx: renaming(t, movable("permission view = new", "new"), "doc#old=new"), IdempotencyKey: "rename"}
			clients.Go(func() {
				persist(t, func(ctx context.Context) error { _, err := via.Propose(ctx, rename); return err })
			})
			pause(t.Context(), time.Duration(delay)*time.Millisecond)
			g.kill(leader)
			clients.Wait()
			g.again(leader)
			g.same()
			for _, r := range g.nodes {
				for i := range revoked {
					expectView(t, r, i, engine.No)
				}
			}
			if all := storedTexts(t, via); len(all) != docs-revoked || strings.Contains(fmt.Sprint(all), "#old") {
				t.Errorf("killed after %d ms: %q", delay, all)
			}
		})
	}
}

// persist repeats a call through an election.
func persist(t *testing.T, call func(context.Context) error) {
	var err error
	for range 50 {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		err = call(ctx)
		cancel()
		if err == nil {
			return
		}
		pause(t.Context(), 100*time.Millisecond)
	}
	t.Error(err)
}

// revokeEither deletes by the old name, or by the new one if that fails.
func revokeEither(t *testing.T, r *Replica, doc int) {
	persist(t, func(ctx context.Context) (err error) {
		for _, name := range []string{"old", "new"} {
			tx := touch(t, fmt.Sprintf("doc:d%d#%s@user:u", doc, name))
			tx.Updates[0].Op = store.Delete
			if _, err = r.Propose(ctx, Proposal{Tx: tx}); err == nil {
				break
			}
		}
		return err
	})
}

func expectView(t *testing.T, r *Replica, doc int, want engine.State) {
	persist(t, func(ctx context.Context) error {
		sn, err := r.Snapshot(ctx, Consistency{Mode: FullyConsistent})
		if err != nil {
			return err
		}
		defer sn.Close()
		e, q := engine.Engine{Reader: sn, Now: time.Now()}, relationship(t, fmt.Sprintf("doc:d%d#view@user:u", doc))
		if e.Schema, err = sn.Schema(); err != nil {
			return err
		}
		if got, err := e.Check(t.Context(), q.Resource, q.Relation, q.Subject); err != nil || got.State != want {
			t.Errorf("%s at revision %d: %v, %v; want %v", q, sn.Revision(), got.State, err, want)
		}
		return nil
	})
}

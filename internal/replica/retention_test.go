package replica

import (
	"os"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/retention"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestRecordedRetention(t *testing.T) {
	const day = 24 * time.Hour
	type process struct {
		owner bool
		age   time.Duration
		runs  time.Duration
	}
	garble := func(name string) error { return os.WriteFile(name, []byte("age 1h\nrevisions 1"), 0o600) }
	long, late := process{true, 45 * day, 2 * day}, process{runs: 2 * day}
	for name, test := range map[string]struct {
		processes []process
		change    func(record string) error // after the first process
		pruned    bool
	}{
		"default":                  {[]process{{}, late, {runs: 6 * day}}, nil, true},
		"earlier default":          {[]process{{true, day, 0}, late}, nil, true},
		"visitor":                  {[]process{{true, 45 * day, 0}, late}, nil, false},
		"visitor after retention":  {[]process{long, {runs: 44 * day}}, nil, true},
		"explicit visitor":         {[]process{long, {age: day}}, nil, true},
		"visitor cannot lower":     {[]process{long, {age: 3 * day}, late}, nil, false},
		"visitor raises":           {[]process{{}, {age: 9 * day}, {runs: 8 * day}}, nil, false},
		"owner lowers":             {[]process{long, {true, 3 * day, 0}, late}, nil, true},
		"owner without a setting":  {[]process{long, {owner: true}}, nil, false},
		"unrecorded long":          {[]process{long, late, {age: 5 * day}, late}, os.Remove, false},
		"unrecorded default":       {[]process{{runs: time.Hour}, late, {}, {runs: 6 * day}}, os.Remove, true},
		"unrecorded, served":       {[]process{long, {owner: true}, late}, os.Remove, false},
		"unrecorded short, served": {[]process{{runs: time.Hour}, {true, 0, 8 * day}}, os.Remove, true},
		"unreadable":               {[]process{long, late, {owner: true}}, garble, false},
		"unreadable, and replaced": {[]process{long, {true, 3 * day, 0}, late}, garble, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir, c := t.TempDir(), newClock()
			for i, p := range test.processes {
				r := open(t, Config{Dir: dir, Now: c.now, MaxClockSkew: -1, OwnsRetention: p.owner, Store: store.Config{Retention: p.age}, unsynced: true})
				if i == 0 {
					propose(t, r, Proposal{Tx: schemaOf(testSchema)})
				}
				c.pass(p.runs)
				if err := r.MoveFloor(t.Context()); err != nil {
					t.Fatal(err)
				}
				if got, want := r.store.Floor() > 0, test.pruned && i == len(test.processes)-1; got != want {
					t.Errorf("process %d: pruned is %v, want %v", i, got, want)
				}
				err := r.Close()
				if err == nil && i == 0 && test.change != nil {
					err = test.change(retentionPath(dir))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestAdoptedRetention(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		start := func(name string, expect int, k retention.Limits) *Replica {
			c := g.config(name, expect, "n1:1", "n2:1", "n3:1")
			c.OwnsRetention, c.Store.Retention, c.Store.RetentionRevisions = true, k.Age, k.Revisions
			return g.open(c)
		}
		long, short := retention.Limits{Age: 1080 * time.Hour, Revisions: 9_000_000}, retention.Limits{Age: time.Hour, Revisions: 10}
		early := start("n2", 3, retention.Limits{})
		if age, _ := early.Retention(); age != 0 {
			t.Errorf("the node assumed %v before it knew its cluster", age)
		}
		want := map[*Replica]retention.Limits{start("n1", 3, long): long, early: long, start("n3", 3, short): short}
		g.leader()
		joiner := start("n4", 0, retention.Limits{})
		want[joiner] = long
		g.until("the node has joined", func() bool { return joiner.Serving() == nil })
		pause(t.Context(), 3*clocks.SampleEvery)
		for r, k := range want {
			if got, err := r.retention.Resolve(r.store); err != nil || got != k {
				t.Errorf("%s applies %v, %v; want %v", r.config.Name, got, err, k)
			}
			if got, err := retention.Read(retentionPath(r.config.Dir)); err != nil || got != k {
				t.Errorf("%s recorded %v, %v; want %v", r.config.Name, got, err, k)
			}
		}
	})
}

// A new member must not lengthen the history of a cluster that has the earlier default.
func TestJoinerTakesTheRetention(t *testing.T) {
	for _, want := range []time.Duration{retention.Short().Age, store.DefaultRetention} {
		t.Run(want.String(), func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				c := g.config("n1", 1, "n1:1")
				c.OwnsRetention = true
				if want != store.DefaultRetention {
					c.Store.Retention = want
				}
				founder := g.open(c)
				g.leader()
				joiner := g.open(g.config("n2", 0, "n1:1"))
				g.until("the node has joined", func() bool { return joiner.Serving() == nil })
				for _, r := range []*Replica{joiner, founder} {
					if got, err := r.retention.Resolve(r.store); err != nil || got.Age != want {
						t.Errorf("%s applies %v, %v", r.config.Name, got, err)
					}
				}
			})
		})
	}
}

package replica

import (
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/retention"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestLongRetention(t *testing.T) {
	long := retention.Limits{Age: 90 * 24 * time.Hour, Revisions: 50_000_000}
	for name, test := range map[string]struct {
		starts []Config
		want   retention.Limits
	}{
		"new":                {[]Config{{LongRetention: true}}, long},
		"recorded":           {[]Config{{LongRetention: true}, {}}, long},
		"explicit":           {[]Config{{LongRetention: true, Store: store.Config{Retention: time.Hour}}, {LongRetention: true}}, retention.Limits{Age: time.Hour, Revisions: long.Revisions}},
		"existing directory": {[]Config{{}, {LongRetention: true}}, retention.Default()},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			var got retention.Limits
			for _, c := range test.starts {
				c.Dir = dir
				c.OwnsRetention = true
				c.unsynced = true
				r := open(t, c)
				got.Age, got.Revisions = r.Retention()
				if err := r.Close(); err != nil {
					t.Fatal(err)
				}
			}
			if got != test.want {
				t.Errorf("the retention is %v, want %v", got, test.want)
			}
		})
	}
}

func TestLongRetentionInCluster(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for name, test := range map[string]struct {
		founders bool
		explicit time.Duration // of one founder
		want     time.Duration
	}{
		"founded":          {true, 0, 90 * 24 * time.Hour},
		"explicit founder": {true, week, week},
		"only a joiner":    {false, 0, store.DefaultRetention},
	} {
		t.Run(name, func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				start := func(name string, long bool, age time.Duration) *Replica {
					c := g.config(name, 3, "n1:1", "n2:1", "n3:1")
					c.OwnsRetention = true
					c.LongRetention = long
					c.Store.Retention = age
					return g.open(c)
				}
				all := []*Replica{start("n1", test.founders, 0), start("n2", test.founders, 0), start("n3", test.founders, test.explicit)}
				g.leader()
				joiner := start("n4", true, 0)
				g.until("the node has joined", func() bool { return joiner.Serving() == nil })
				for _, r := range append(all, joiner) {
					g.until(r.config.Name+" has the retention", func() bool {
						got, err := r.retention.Resolve(r.store)
						return err == nil && got.Age == test.want
					})
				}
			})
		})
	}
}

// TestUseLongRetentionInCluster stands for a restore, which reaches only one member.
func TestUseLongRetentionInCluster(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		var all []*Replica
		for _, name := range []string{"n1", "n2", "n3"} {
			all = append(all, g.open(g.config(name, 3, "n1:1", "n2:1", "n3:1")))
		}
		leader := g.leader()
		var follower *Replica
		for _, r := range all {
			g.until(r.config.Name+" serves", func() bool { return r.Serving() == nil })
			if r != leader {
				follower = r
			}
		}
		time.Sleep(time.Minute) // on the fake clock: the exchanges of the bootstrap have ended
		follower.UseLongRetention()
		g.until("the leader has the retention", func() bool {
			got, err := leader.retention.Resolve(leader.store)
			return err == nil && got == retention.Long()
		})
	})
}

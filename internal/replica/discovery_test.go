package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestStrangers starts a node whose directory belongs to another cluster than the
// members that it should join. The node must report this. Members of the same
// cluster must not be reported.
func TestStrangers(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		first := g.open(g.config("n1", 0))
		member := g.open(g.config("n2", 0, "n1:1"))
		g.until("it is a member", func() bool { return member.Serving() == nil })
		alone := g.open(g.config("n3", 0))
		propose(t, alone, Proposal{Tx: schemaOf(testSchema)})
		g.shut(alone)
		foreign := g.open(g.config("n3", 0, "n1:1", "n2:1"))
		for _, r := range []*Replica{first, member} {
			if found := r.discovery.foreignCluster(t.Context()); found != "" {
				t.Errorf("a stranger: %s", found)
			}
		}
		want := fmt.Sprintf("belongs to cluster %016x, and this node to %016x", first.timeline.Load().Cluster, foreign.timeline.Load().Cluster)
		if found := foreign.discovery.foreignCluster(t.Context()); !strings.HasSuffix(found, want) {
			t.Errorf("it says %q, not %q", found, want)
		}
		g.shut(foreign)
	})
}

// TestWarningLimiter checks that the first reason for waiting is logged at once, and a
// different one only after some time.
func TestWarningLimiter(t *testing.T) {
	var w warningLimiter
	now := time.Unix(1_800_000_000, 0)
	for i, step := range []struct {
		pass   time.Duration
		reason string
		news   bool
	}{
		{0, "", false},
		{time.Second, "one", true},
		{time.Second, "one", false},
		{time.Second, "two", false},
		{complainEvery - 3*time.Second, "two", false},
		{time.Second, "two", true},
		{time.Hour, "two", false},
		{0, "", false},
		{0, "one", true},
	} {
		now = now.Add(step.pass)
		if got := w.allow(step.reason, now); got != step.news {
			t.Errorf("step %d, %q: news is %v", i, step.reason, got)
		}
	}
}

// TestMoreThanExpected starts more nodes than the number that founds the cluster.
// The additional ones must join it, and must not found a second cluster.
func TestMoreThanExpected(t *testing.T) {
	for _, expect := range []int{1, 3} {
		t.Run(fmt.Sprint(expect), func(t *testing.T) {
			grouped(t, func(t *testing.T, g *group) {
				var names, join []string
				for i := range 2 * expect {
					names = append(names, fmt.Sprintf("n%d", i+1))
					join = append(join, names[i]+":1")
				}
				var all []*Replica
				var releases []func()
				for _, name := range names[:expect] {
					// No election can end while the disks hang. Pledges are still stored.
					disk := &brake{}
					c := g.config(name, expect, join[:max(expect, 2)]...)
					c.hold = disk.hold
					all = append(all, g.open(c))
					release := disk.hang()
					defer release()
					releases = append(releases, release)
				}
				g.until("they have agreed", func() bool {
					for _, r := range all {
						if r.discovery.pledge.Current() == nil {
							return false
						}
					}
					return true
				})
				late := append([]string{join[0]}, join[expect:]...)
				for _, name := range names[expect:] {
					all = append(all, g.open(g.config(name, expect, late...)))
				}
				for _, r := range all[expect:] {
					g.until("the others wait for the founders", func() bool {
						reason := r.discovery.noClusterReason.Load()
						return reason != nil && strings.Contains(*reason, "waiting for the cluster that n1:1 is joining")
					})
				}
				for _, release := range releases {
					release()
				}
				g.until("all are in a cluster", func() bool {
					for _, r := range all {
						if r.Serving() != nil || r.timeline.Load().Cluster == 0 {
							return false
						}
					}
					return true
				})
				for _, r := range all[1:] {
					if *r.timeline.Load() != *all[0].timeline.Load() {
						t.Errorf("%s is of cluster %x, and %s of %x", r.config.Name, r.timeline.Load().Cluster, all[0].config.Name, all[0].timeline.Load().Cluster)
					}
				}
			})
		})
	}
}

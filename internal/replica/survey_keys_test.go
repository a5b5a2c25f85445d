package replica

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// withKeys founds a cluster of three, and returns the keys of each member.
func (g *group) withKeys() (nodes []*Replica, keys []*atomic.Value) {
	for _, name := range []string{"n1", "n2", "n3"} {
		own := &atomic.Value{}
		own.Store("old")
		c := g.config(name, 3, "n1:1", "n2:1", "n3:1")
		c.Keys = func() []byte { return []byte(own.Load().(string)) }
		nodes = append(nodes, g.open(c))
		keys = append(keys, own)
	}
	for _, r := range nodes {
		g.until("it has a digest", func() bool { return r.keysDigest() != nil })
	}
	return nodes, keys
}

func wantKeyWarnings(t *testing.T, r *Replica, want ...string) {
	t.Helper()
	var got []string
	for _, m := range r.survey.askMembers(r.ctx, nil).Members {
		if m.KeysWarning != "" {
			got = append(got, m.Name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Fatalf("%s warns of %v, want %v", r.config.Name, got, want)
	}
}

func TestKeysDiffer(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		nodes, keys := g.withKeys()
		// Brief differences do not add up.
		for _, next := range []string{"a", "b", "c"} {
			keys[0].Store(next)
			pause(t.Context(), keysMayDiffer*2/3)
			for _, r := range nodes {
				wantKeyWarnings(t, r)
			}
			keys[1].Store(next)
			keys[2].Store(next)
			pause(t.Context(), 2*surveyEvery)
		}

		// Further changes do not hide a member that misses them all.
		for _, next := range []string{"d", "e", "f"} {
			keys[0].Store(next)
			keys[1].Store(next)
			pause(t.Context(), keysMayDiffer/2)
		}
		for _, r := range nodes {
			wantKeyWarnings(t, r, "n3")
		}

		// Nor does its restart.
		g.shut(nodes[2])
		pause(t.Context(), 5*time.Second)
		wantKeyWarnings(t, nodes[0])
		nodes[2] = g.again(nodes[2])
		g.until("it serves", func() bool { return nodes[2].Lagging(5*time.Second) == nil })
		wantKeyWarnings(t, nodes[2], "n3")

		keys[1].Store("g")
		wantKeyWarnings(t, nodes[0], "n1", "n2", "n3")
		keys[1].Store("f")
		keys[2].Store("f")
		wantKeyWarnings(t, nodes[0])
	})
}

func TestKeyGroupsAndUnknownKeys(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		nodes, _ := g.withKeys()
		join := func(name, group, keys string) {
			c := g.config(name, 0, "n1:1")
			c.NonVoter = true
			c.KeyGroup = group
			if keys != "" {
				c.Keys = func() []byte { return []byte(keys) }
			}
			r := g.open(c)
			g.until("it serves", func() bool { return r.Lagging(5*time.Second) == nil })
			pause(t.Context(), 2*keysMayDiffer)
		}
		join("unknown", "", "")
		join("edge1", "edge", "one")
		wantKeyWarnings(t, nodes[0])
		join("edge2", "edge", "another")
		wantKeyWarnings(t, nodes[0], "edge1", "edge2")
	})
}

func TestKeysDigestDependsOnSecret(t *testing.T) {
	var digests [][]byte
	for range 2 {
		grouped(t, func(t *testing.T, g *group) {
			nodes, _ := g.withKeys()
			digest := nodes[0].self().GetKeysDigest()
			if len(digest) == 0 || strings.Contains(string(digest), "old") {
				t.Errorf("the digest is %q", digest)
			}
			if slices.ContainsFunc(digests, func(d []byte) bool { return bytes.Equal(d, digest) }) {
				t.Error("two clusters with the same keys have the same digest")
			}
			digests = append(digests, digest)
		})
	}
}

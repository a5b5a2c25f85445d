package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/pemba-authz/pemba/server/replica/internal/timeline"
)

// current returns an error if the cluster has a newer history than this directory.
func (f *files) current(c *Config) error {
	if c.InMemory {
		return nil
	}
	ours, err := f.timeline()
	if err != nil {
		return err
	}
	return recordsOf(c.Dir).CheckEpoch(ours.Epoch)
}

// loadFormer reads the addresses of members that were left behind, and adds those
// of the configuration.
func (r *Replica) loadFormer() error {
	if r.config.InMemory {
		return nil
	}
	known, err := recordsOf(r.config.Dir).Former()
	if err != nil {
		return err
	}
	r.former = known
	if len(r.config.Former) == 0 {
		return nil
	}
	r.former, err = recordsOf(r.config.Dir).AddFormer(r.config.Former)
	return err
}

// askEveryone asks every known node, members or not, for its history, and tells it
// that of this node. It returns those with another history, and keeps them for the
// state of the cluster.
func (r *Replica) askEveryone(ctx context.Context) []Stranger {
	ours := *r.timeline.Load()
	if ours.Cluster == 0 {
		return nil
	}
	addresses := append(r.otherAddresses(ctx), r.former...)
	slices.Sort(addresses)
	others, _ := r.peers.ask(ctx, slices.Compact(addresses))
	var strangers []Stranger
	for _, o := range others {
		theirs := timeline.Of(o)
		if theirs == ours && r.up() == nil {
			r.timelines.compareLogs(ctx, o)
		}
		if theirs.Cluster == 0 || theirs == ours {
			continue
		}
		if theirs.Cluster == ours.Cluster && o.GetStopped() == "" {
			r.fence.RequestCheck() // it may elect a leader at any moment
		}
		strangers = append(strangers, Stranger{
			ID: o.GetId(), Name: o.GetName(), Address: o.GetAddress(), Cluster: theirs.Cluster, Epoch: theirs.Epoch,
			Leader: o.GetLeader(), Stopped: o.GetStopped() != "", History: theirs.ID, Superseded: ours.Replaces(theirs),
		})
	}
	slices.SortFunc(strangers, func(a, b Stranger) int { return cmp.Compare(a.ID, b.ID) })
	r.strangers.Store(&strangers)
	return strangers
}

package replica

import (
	"cmp"
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

// loadFormer reads the addresses of members that were left behind, and adds those
// of the configuration.
func (d *discovery) loadFormer() error {
	if d.config.InMemory {
		return nil
	}
	known, err := recordsOf(d.config.Dir).Former()
	if err != nil {
		return err
	}
	d.former = known
	if len(d.config.Former) == 0 {
		return nil
	}
	d.former, err = recordsOf(d.config.Dir).AddFormer(d.config.Former)
	return err
}

// askEveryone asks every known node, members or not, for its timeline, and tells it
// that of this node. It returns those with another timeline, and keeps them for the
// state of the cluster.
func (d *discovery) askEveryone(ctx context.Context) []Stranger {
	ours := *d.local.timeline.Load()
	if ours.Cluster == 0 {
		return nil
	}
	addresses := append(d.otherAddresses(ctx), d.former...)
	slices.Sort(addresses)
	others, _ := d.peers.ask(ctx, slices.Compact(addresses))
	var strangers []Stranger
	for _, o := range others {
		theirs := timeline.Of(o)
		if theirs == ours && d.life.up() == nil {
			d.timelines.compareLogs(ctx, o)
		}
		if theirs.Cluster == 0 || theirs == ours {
			continue
		}
		if theirs.Cluster == ours.Cluster && o.GetStopped() == "" {
			d.life.fence.RequestCheck() // it may elect a leader at any moment
		}
		strangers = append(strangers, Stranger{
			ID: o.GetId(), Name: o.GetName(), Address: o.GetAddress(), Cluster: theirs.Cluster, Epoch: theirs.Epoch,
			Leader: o.GetLeader(), Stopped: o.GetStopped() != "", Timeline: theirs.ID, Superseded: ours.Replaces(theirs),
		})
	}
	slices.SortFunc(strangers, func(a, b Stranger) int { return cmp.Compare(a.ID, b.ID) })
	d.strangers.Store(&strangers)
	return strangers
}

// lookForRivals runs before the node serves. A single voter needs no other node to
// acknowledge writes, so it first asks all that it knows of. It already answers them: of
// two that start together, at least one sees the other.
func (d *discovery) lookForRivals(ctx context.Context) error {
	if d.node.alone() {
		ctx, cancel := context.WithTimeout(ctx, 2*findTimeout)
		defer cancel()
		d.askEveryone(ctx)
	}
	return d.life.fence.Open(d.life.up)
}

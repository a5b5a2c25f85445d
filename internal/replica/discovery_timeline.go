package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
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

// knownAddresses returns the addresses of all known nodes, members or not.
func (d *discovery) knownAddresses(ctx context.Context) []string {
	addresses := append(d.otherAddresses(ctx), d.former...)
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// askEveryone asks every known node, members or not, for its timeline, and tells it
// that of this node. It returns those with another timeline, and keeps them for the
// state of the cluster.
func (d *discovery) askEveryone(ctx context.Context) []Stranger {
	ours := *d.local.timeline.Load()
	if ours.Cluster == 0 {
		return nil
	}
	others, _ := d.peers.ask(ctx, d.knownAddresses(ctx))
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

// yieldToPredecessor returns an error if this node has a tentative timeline, and the one that it
// would supersede has a quorum. It must run before the node tells anybody its timeline.
func (d *discovery) yieldToPredecessor(ctx context.Context) error {
	_, offline := d.config.Network.(*noNetwork)
	if offline || d.config.InMemory {
		return nil
	}
	records := recordsOf(d.config.Dir)
	tentative, err := records.Tentative()
	if err != nil || !tentative {
		return err
	}
	running := d.predecessors(ctx)
	if len(running) > 0 {
		// A minority may still name the leader that it has lost, and a majority may be starting.
		if err := d.awaitElection(ctx); err != nil {
			return err
		}
		running = d.predecessors(ctx)
	}
	if err := ctx.Err(); err != nil { // the silence of the others then proves nothing
		return err
	}
	if alive := timeline.WithQuorum(running); alive != nil {
		return records.Yield(alive.GetAddress())
	}
	return records.Confirm()
}

// predecessors returns the running nodes that would stop if they learned of this node's timeline.
func (d *discovery) predecessors(ctx context.Context) []*peerv1.StateResponse {
	return d.local.timeline.Load().Predecessors(d.peerStates(ctx, d.knownAddresses(ctx)))
}

// awaitElection waits for as long as other nodes may need to miss their leader and to campaign.
func (d *discovery) awaitElection(ctx context.Context) error {
	select {
	case <-time.After(4 * d.config.ElectionTimeout):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// HasPeers reports whether the directory knows nodes that must be able to reach this one: other
// members, those that a recovery or restore left behind, or a cluster that it has agreed to be in.
func (r *Replica) HasPeers() bool {
	members := r.node.servers()
	if len(members) == 0 {
		return r.discovery.pledge.Current() != nil
	}
	return !r.node.only() || len(r.discovery.former) > 0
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

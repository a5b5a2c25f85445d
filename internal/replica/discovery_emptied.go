package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

// A member that has lost its directory cannot tell that from a first start, and its settings may
// still say to found a cluster of one. But the other members keep sending raft's messages to its
// address.
//
// Invariants:
//   - A new cluster of one stops serving when another cluster has a member at its address, and
//     stays stopped. It keeps its data.
//   - No message of another cluster stops a node that is not new, or has other members: addresses
//     are reused.

// newClusterAge is how long a cluster counts as new even if it was written to, as it is at once by
// --bootstrap or by waiting clients. It allows for cached DNS records of the lost member.
const newClusterAge = time.Minute

// yieldIfEmptied is called with each raft message for another member, from the node at an address.
func (r *Replica) yieldIfEmptied(f *files, theirs timeline.Timeline, address raft.ServerAddress) {
	if theirs.Cluster == 0 || theirs.Cluster == r.timeline.Load().Cluster || r.Conflict() != nil {
		return
	}
	running := r.node.link.loop.Raft()
	if running == nil { // the sender repeats its message
		return
	}
	members := running.GetConfiguration().Configuration().Servers
	if len(members) != 1 || members[0].ID != r.id {
		return
	}
	justFounded := f.fresh && len(r.config.Join) == 0 && r.elapsed.Now() < newClusterAge
	if !justFounded {
		unwritten, err := r.unwritten(f.logs)
		if err != nil || !unwritten { // an unreadable log proves nothing
			return
		}
	}
	r.fence.NoteEmptied(string(address))
}

// awaitFormerCluster gives the members of a cluster that lists this node's address the time to
// reach it, before it serves a cluster that it has just founded.
func (d *discovery) awaitFormerCluster(ctx context.Context, f *files) error {
	if !d.config.ListenFirst || !f.fresh || !d.node.only() {
		return nil
	}
	return d.awaitElection(ctx)
}

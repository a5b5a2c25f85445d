package replica

import (
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

// forgetFormerMembers frees what this node has noted about nodes that are not members. Every
// replacement has a new id, so an autoscaled cluster would accumulate these entries. Those of a
// node that is about to join are noted again with its next message.
func (r *Replica) forgetFormerMembers() {
	n := r.node
	members := map[raft.ServerID]bool{}
	for _, s := range n.servers() {
		members[s.ID] = true
	}
	keepMembers(members, &n.link.places.mu, &n.link.places.known)
	keepMembers(members, &n.transfers.mu, &n.transfers.unreachable)
	keepMembers(members, &r.progress.mu, &r.progress.voters)
}

// keepMembers deletes all other entries from a map that mu guards.
func keepMembers[V any](members map[raft.ServerID]bool, mu *sync.Mutex, entries *map[raft.ServerID]V) {
	mu.Lock()
	defer mu.Unlock()
	maps.DeleteFunc(*entries, func(id raft.ServerID, _ V) bool { return !members[id] })
}

package replica

import (
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// A follower that serves checks applies a large change more slowly than an idle leader. Its
// consistent reads would wait longer and longer, and it would finally refuse all reads as stale.
// So a voter reports to the leader's gate when applying has fallen behind.
const (
	maxApplyLag = 500 * time.Millisecond
	lagLease    = 500 * time.Millisecond // longer than the interval of keepFresh on such a member

	// stuckApply is the time for one entry above which slower writes would not help.
	stuckApply = 5 * time.Second
)

// reportLag is called if this member lacks a revision maxApplyLag after the leader has applied it.
// A slow link or log, which has not even stored the entry, must not slow the cluster.
func (r *Replica) reportLag(rev store.Revision) {
	applying := r.Applying()
	if applying == 0 || applying > stuckApply || r.node.raft.LastIndex() < uint64(rev) {
		return
	}
	r.requestThrottle(true)
}

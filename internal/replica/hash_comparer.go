package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// StateHash returns the hashes of all members at one revision; 0 means the newest
// that all of them have, except members that are too far behind to compare. Differences
// are logged and counted. If no member has the revision yet, the error is a *ClusterError.
func (r *Replica) StateHash(ctx context.Context, rev store.Revision) ([]MemberHash, error) {
	return r.hashes.compare(ctx, rev)
}

// hashComparer compares the members' states by their hashes.
type hashComparer struct {
	config  *Config
	node    *node
	survey  *survey
	ownHash func(context.Context, store.Revision) (store.Hash, error)

	mismatches atomic.Uint64 // comparisons in which members had different hashes
}

// compare implements Replica.StateHash.
func (hc *hashComparer) compare(ctx context.Context, rev store.Revision) ([]MemberHash, error) {
	c, err := hc.survey.cluster(ctx)
	if err != nil {
		return nil, err
	}
	common, newest := comparableRevisions(hc.node.head(), c.Members)
	if rev > newest {
		return nil, replicaerr.Refuse(ClusterInvalid, "revision %d has not been written yet; the newest is %d", rev, newest)
	}
	rev = cmp.Or(rev, common)
	all := make([]MemberHash, len(c.Members))
	var asked sync.WaitGroup
	for i, m := range c.Members {
		asked.Go(func() {
			all[i] = MemberHash{ID: m.ID, Revision: rev}
			all[i].Hash, all[i].Err = hc.hashOf(ctx, &m, rev)
			if all[i].Err != nil && m.Reachable && !m.Stopped && m.Head < rev {
				all[i].Err = fmt.Errorf("it is behind, at revision %d: %w", m.Head, all[i].Err)
			}
		})
	}
	asked.Wait()
	hc.reportDifference(c.Members, all)
	return all, nil
}

// comparableRevisions returns the newest revision that all running members have, and the newest
// that any has. The first ignores a member that is empty or behind the history that the others
// retain, because it would prevent a comparison of those.
func comparableRevisions(own store.Revision, members []Member) (common, newest store.Revision) {
	var heads []store.Revision
	floor := store.Revision(1)
	newest = own
	for _, m := range members {
		if m.Reachable && !m.Stopped {
			heads = append(heads, m.Head)
			floor = max(floor, m.Floor)
			newest = max(newest, m.Head)
		}
	}
	common = newest
	for _, head := range append(heads, own) {
		if head >= floor {
			common = min(common, head)
		}
	}
	return common, newest
}

// reportDifference logs and counts a difference between the members' hashes. Missing
// hashes do not count.
func (hc *hashComparer) reportDifference(members []Member, hashes []MemberHash) {
	var told []string
	seen := map[store.Hash]bool{}
	for i, h := range hashes {
		if h.Err == nil {
			seen[h.Hash] = true
			told = append(told, fmt.Sprintf("%s (%s): %s", h.ID, members[i].Name, h.Hash))
		}
	}
	if len(seen) > 1 {
		hc.config.Logger.Error("members hold different states at the same revision", "revision", hashes[0].Revision, "hashes", told)
		hc.mismatches.Add(1)
	}
}

// hashTimeout is how long a member may take to reach a revision and return its
// hash.
const hashTimeout = 10 * time.Second

// hashOf asks a member for its hash.
func (hc *hashComparer) hashOf(ctx context.Context, m *Member, rev store.Revision) (h store.Hash, err error) {
	if m.Self {
		return hc.ownHash(ctx, rev)
	}
	if !m.Reachable {
		return h, errors.New(m.Reason)
	}
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	peer, err := hc.config.Network.Peer(m.Address)
	if err != nil {
		return h, err
	}
	answer, err := peer.StateHash(ctx, &peerv1.StateHashRequest{Revision: uint64(rev)})
	if err != nil {
		return h, replicaerr.OfCall(err, m.Address, hashTimeout)
	}
	if err := faultError(answer.GetFault()); err != nil {
		return h, err
	}
	d := newDecoder(answer.GetHash())
	h = store.Hash{d.Uint64(), d.Uint64()}
	return h, d.Err
}

// hash returns the hash of this node's state at a revision.
func (r *Replica) hash(ctx context.Context, rev store.Revision) (h store.Hash, err error) {
	if err := r.usable(); err != nil {
		return h, err
	}
	if err := r.reads.await(ctx, rev); err != nil {
		return h, err
	}
	sn, err := r.AnyClock().SnapshotAt(rev)
	if err != nil {
		return h, err
	}
	defer sn.Close()
	record, err := sn.OpenRecord(ctx, sn.Revision(), nil)
	if err != nil {
		return h, err
	}
	if record == nil {
		return h, replicaerr.Refuse(ClusterInvalid, "revision %d changed nothing; specify a revision returned by a write", rev)
	}
	return record.Hash, nil
}

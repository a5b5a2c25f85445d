package replica

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/replica/internal/verification"
	"github.com/pemba-authz/pemba/internal/store"
)

// The stored data is verified at intervals while the node serves requests.
const (
	defaultVerifyEvery = 24 * time.Hour
	defaultVerifyRate  = 16 << 20 // bytes per second
)

// verifyDefaults sets the defaults for the verification.
func (c *Config) verifyDefaults() {
	c.VerifyEvery = cmp.Or(c.VerifyEvery, defaultVerifyEvery)
	c.VerifyRate = cmp.Or(c.VerifyRate, defaultVerifyRate)
}

// markerPath names the file of the verification.Marker; "" in memory.
func (c *Config) markerPath() string {
	if c.InMemory {
		return ""
	}
	return filepath.Join(c.Dir, raftDir, "verified")
}

// Verification is the state of the verification of a node's stored data.
type Verification struct {
	Every time.Duration // time between two verifications; 0 for only on request

	Running  bool
	Progress float64 // of the current one, from 0 to 1, roughly

	Finished      time.Time     // end of the last successful one; zero for none
	Took          time.Duration // its duration
	Revision      store.Revision
	Hash          store.Hash // recomputed
	Relationships int64

	Damage string // the faults that were found; "" for none
	Passes uint64 // that have ended since the start, whatever their result
	Fault  string // why the last one could not be completed; "" if it was
}

// Verification returns the current state.
func (r *Replica) Verification() Verification { return Verification(r.verifier.Status()) }

// StartVerification starts a verification unless one is running. Verification
// returns its result. On a damaged node, the error is a *ClusterError, because its
// caches cannot be trusted either.
func (r *Replica) StartVerification() error {
	if !r.verifier.Start() {
		return replicaerr.Refuse(ClusterState, "this node was found damaged: restart it to repeat the verification, or keep its data directory and replace it")
	}
	return nil
}

// Verify verifies the stored data like store.Store.Verify. If a node that was found
// damaged turns out to be intact, it serves requests again.
func (r *Replica) Verify(ctx context.Context, progress func(done, total int64)) error {
	_, err := r.verifier.Verify(ctx, store.VerifyOptions{Progress: progress})
	return err
}

// Damaged returns an error if the stored data is damaged, and the node therefore
// serves no requests.
func (r *Replica) Damaged() error { return r.damage.Err() }

func (r *Replica) newVerifier() *verification.Verifier {
	c := &r.config
	return verification.New(verification.Config{
		Marker: r.damage, Every: c.VerifyEvery, Rate: c.VerifyRate, Now: c.Now, Started: c.Now(), Logger: c.Logger,
		Read: func(ctx context.Context, o store.VerifyOptions) (store.Verified, error) {
			found, err := r.store.VerifyWith(ctx, o)
			if err != nil {
				return found, err
			}
			return found, r.node.verifyFiles(ctx, o.Rest)
		},
		Rank: func() (rank, members int) {
			if r.timeline.Load().Cluster == 0 {
				return 0, 0
			}
			return rankAmong(r.node.servers(), r.id)
		},
		Outvoted: func(ctx context.Context, own store.Verified) (bool, error) {
			if len(r.node.servers()) < 2 {
				return false, nil
			}
			hashes, err := r.StateHash(ctx, own.Revision)
			return err == nil && outvoted(hashes, string(r.id), own.Hash), err
		},
		StepDown: r.membership.stepDownDamaged,
	})
}

// rankAmong returns the position of a member in the order of ids, and the number of members.
func rankAmong(servers []raft.Server, id raft.ServerID) (rank, members int) {
	servers = slices.Clone(servers) // the slice belongs to raft
	slices.SortFunc(servers, func(a, b raft.Server) int { return strings.Compare(string(a.ID), string(b.ID)) })
	rank = slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == id })
	return max(rank, 0), max(len(servers), 1)
}

// outvoted reports whether more than half of all members have the same state, and
// this one a different one.
func outvoted(hashes []MemberHash, self string, own store.Hash) bool {
	same := map[store.Hash]int{}
	for _, h := range hashes {
		if h.Err == nil && h.ID != self && h.Hash != own {
			same[h.Hash]++
			if 2*same[h.Hash] > len(hashes) {
				return true
			}
		}
	}
	return false
}

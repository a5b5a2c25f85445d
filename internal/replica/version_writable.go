package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
)

// requireWritable refuses a write unless the cluster has version minWritable. A single node raises
// its version itself.
func (r *Replica) requireWritable(ctx context.Context) error {
	need := r.config.minWritable
	if r.version() >= need {
		return nil
	}
	if err := r.reads.newest(ctx); err != nil {
		return err
	}
	switch version := r.version(); {
	case version >= need:
		return nil
	case r.config.versionLimit() < need:
		return needsVersion(need, version)
	case !r.node.established.Load():
		// Only the leader knows that no later entry of the log raises the version.
		return &UnavailableError{
			Msg:        fmt.Sprintf("this member is still at cluster version %d, and writes need %d; if that lasts, %s", version, need, howToRaise),
			RetryAfter: time.Second,
		}
	case len(r.node.servers()) > 1:
		return needsVersion(need, version)
	}
	_, err := r.propose(ctx, raiseTo(need))
	return err
}

const howToRaise = "run `pemba serve` of this release on every member, without --max-cluster-version"

func needsVersion(need, has int) error {
	return replicaerr.Refuse(ClusterState, "writes need cluster version %d, but the cluster has version %d: %s", need, has, howToRaise)
}

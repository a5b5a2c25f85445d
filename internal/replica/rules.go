package replica

import (
	"context"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
)

// requireVersion refuses a write below a version, unless this is a single node that may raise it.
func (r *Replica) requireVersion(ctx context.Context, need int) error {
	version := r.version()
	if version >= need {
		return nil
	}
	if !r.raisesAlone(need) {
		return needsVersion(need, version)
	}
	_, err := r.propose(ctx, raiseTo(need))
	return err
}

// raisesAlone reports whether this is a single node that may raise the version itself.
func (r *Replica) raisesAlone(version int) bool {
	return len(r.node.servers()) <= 1 && version <= r.config.versionLimit()
}

func needsVersion(need, has int) error {
	return replicaerr.Refuse(ClusterState, "this needs version %d of the cluster, which has version %d: upgrade all members first, and remove --max-cluster-version where it is set", need, has)
}

package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/store"
)

// Fill adds relationships to the directory of a stopped node without writing them to its
// log. fill calls store.Store.Fill or store.FirstLoad.Fill. The node must be new: it has been
// the only member of its cluster, and has not served anybody. After an error or a crash, the
// directory must be thrown away.
func Fill(ctx context.Context, c Config, fill func(*store.Store) error) error {
	found, err := Inspect(c.Dir)
	if err == nil && len(found.Members) != 1 {
		err = replicaerr.Refuse(ClusterState, "the directory %s does not belong to a standalone node", c.Dir)
	}
	if err == nil {
		c.RaftAddr = found.Members[0].Address
		c, err = c.withDefaults()
	}
	if err != nil {
		return fmt.Errorf("bulk loading the node: %w", err)
	}
	r := newReplica(c)
	defer r.cancel()
	f, err := r.boot(ctx)
	if err != nil {
		return fmt.Errorf("bulk loading the node: %w", err)
	}
	last, err := r.applyRest(ctx, f)
	if err == nil {
		err = fill(r.store)
	}
	if err == nil { // a member that joins must be sent the data, which the log does not have
		err = r.replaceLog(f, last+1, found.LastTerm)
	}
	return errors.Join(err, f.close(), r.store.Close())
}

package replica

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/server/store"
)

// confirmed returns a revision that includes everything that any member has shown
// to readers, once a majority has confirmed that this node leads. Another member
// may have applied more than this one, so the commit index counts.
func (r *Replica) confirmed(ctx context.Context) (store.Revision, error) {
	term := r.node.term.Load()
	if _, err := r.node.lead(); err != nil {
		return 0, err
	}
	last, err := r.node.effective(r.node.raft.CommitIndex())
	if err == nil {
		err = r.node.confirmTerm(ctx, term)
	}
	if err != nil {
		return 0, errNoLeader(err)
	}
	if _, err := r.headWaiters.wait(ctx, r.stop, r.machine.applied, store.Revision(last)); err != nil {
		return 0, err
	}
	return r.Head(), nil
}

// effective returns the last entry up to an index that the machine applies; 0 if a
// snapshot has replaced it, which only contains applied entries.
func (n *node) effective(index uint64) (uint64, error) {
	for ; index > 0; index-- {
		var l raft.Log
		err := n.files.logs.GetLog(index, &l)
		switch {
		case errors.Is(err, raft.ErrLogNotFound):
			return 0, nil
		case err != nil:
			return 0, err
		case l.Type == raft.LogCommand || l.Type == raft.LogConfiguration:
			return index, nil
		}
	}
	return 0, nil
}

// applied returns the last entry that is completely applied.
func (m *machine) applied() store.Revision {
	m.mu.Lock()
	defer m.mu.Unlock()
	return store.Revision(m.index.Load())
}

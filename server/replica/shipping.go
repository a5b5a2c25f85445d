package replica

import "github.com/pemba-authz/pemba/server/store"

// Shipping is store.Store.Shipping. It needs no quorum, because everything that a member has
// applied is committed. It fails if the member is stopped or damaged.
func (r *Replica) Shipping(sealed bool) (store.Shipping, error) {
	return r.store.Shipping(sealed), r.usable()
}

// Leading reports whether this member considers itself the leader.
func (r *Replica) Leading() bool { return r.node.established.Load() }

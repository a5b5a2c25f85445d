package replica

import "github.com/pemba-authz/pemba/internal/store"

// Shipping is store.Store.Shipping. It needs no quorum, because everything that a member has
// applied is committed. It fails if the member is stopped or damaged.
func (r *Replica) Shipping(sealed bool) (store.Shipping, error) {
	return r.store.Shipping(sealed), r.usable()
}

// Leading reports whether this member considers itself the leader.
func (r *Replica) Leading() bool { return r.node.established.Load() }

// ReportBackup sets the source of this member's BackupWarning, which must not block.
func (r *Replica) ReportBackup(warning func() string) { r.backup.Store(&warning) }

// MemberNames returns the sorted names of the members, as far as this one has learned them.
func (r *Replica) MemberNames() []string { return r.survey.sortedNames(r.config.Name) }

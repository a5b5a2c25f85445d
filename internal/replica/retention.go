package replica

import (
	"context"
	"path/filepath"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/retention"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

func retentionPath(dir string) string { return filepath.Join(dir, raftDir, "retention") }

func newRetention(c *Config) *retention.Policy {
	policy := retention.Config{
		Explicit: retention.Limits{Age: c.Store.Retention, Revisions: c.Store.RetentionRevisions},
		Replace:  c.OwnsRetention,
		Long:     c.LongRetention,
		Logger:   c.Logger,
	}
	if !c.InMemory {
		policy.Path = retentionPath(c.Dir)
	}
	return retention.New(policy)
}

func retentionOf(member *peerv1.StateResponse) retention.Limits {
	return retention.Limits{Age: time.Duration(member.GetRetentionNs()), Revisions: member.GetRetentionRevisions()}
}

// InheritRetention raises the retention to that recorded in dir, for a new directory that
// replaces it. An unreadable record is ignored, because dir may be damaged. So is a record of the
// defaults, which UseLongRetention would otherwise take for a setting.
func (c *Config) InheritRetention(dir string) {
	if recorded, err := retention.Read(retentionPath(dir)); err == nil && recorded != retention.Default() {
		c.Store.Retention = max(c.Store.Retention, recorded.Age)
		c.Store.RetentionRevisions = max(c.Store.RetentionRevisions, recorded.Revisions)
	}
}

// UseLongRetention gives a running node the defaults of Config.LongRetention, and records them.
// A limit that is configured, or recorded with another value than its default, stays. The other
// members adopt the result.
func (r *Replica) UseLongRetention() { r.retention.UseLong() }

// Retention returns the limits on the history that this node applies; 0 for one that is not
// determined yet.
func (r *Replica) Retention() (age time.Duration, revisions uint64) {
	limits := r.retention.Effective()
	return limits.Age, limits.Revisions
}

// MoveFloor raises the floor as far as the retention allows, which the leader
// otherwise does at intervals. It is for nodes that do not run long enough for
// that.
func (r *Replica) MoveFloor(ctx context.Context) error {
	return r.moveFloor(ctx, r.config.Now(), &retention.Pruner{})
}

// moveFloor raises the floor above revisions that the retention does not require.
func (r *Replica) moveFloor(ctx context.Context, now time.Time, pruner *retention.Pruner) error {
	at := retention.Times{Now: now, Confirmed: r.ConfirmedTime(now), Uptime: r.wall.Uptime}
	floor, err := pruner.NextFloor(r.retention, r.store, at)
	if err != nil || floor == 0 {
		return err
	}
	return r.proposeOwn(ctx, store.Transaction{Floor: floor})
}

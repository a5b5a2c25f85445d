package replica

import (
	"cmp"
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
		Short:    c.InMemory || c.shortRetention,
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

// InheritRetention sets the retention of a directory that is restored from a backup with the given
// limits (0 if unknown), and replaces dir. A setting that dir records comes before the backup's.
// A record of the defaults is only a lower bound, and must not become a setting, which would keep
// UseLongRetention from raising it. An unreadable record is ignored, because dir may be damaged.
func (c *Config) InheritRetention(dir string, age time.Duration, revisions uint64) {
	c.OwnsRetention = true
	recorded, _ := retention.Read(retentionPath(dir))
	c.shortRetention = recorded.Age == retention.Short().Age
	if recorded.Configured() {
		c.Store.Retention = max(c.Store.Retention, recorded.Age)
		c.Store.RetentionRevisions = max(c.Store.RetentionRevisions, recorded.Revisions)
	}
	if age >= recorded.Age {
		c.Store.Retention = cmp.Or(c.Store.Retention, age)
	}
	if revisions >= recorded.Revisions {
		c.Store.RetentionRevisions = cmp.Or(c.Store.RetentionRevisions, revisions)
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

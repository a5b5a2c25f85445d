package portal

import (
	"context"
	"time"
)

// choresEvery is how often the leader deletes expired records.
const choresEvery = time.Hour

// chores deletes expired audit records and sign-in attempts. It runs on the leader only.
func (p *Portal) chores() {
	tick := time.NewTicker(choresEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if p.replica.Status().Leader {
				p.deletionsDue.Store(true)
				p.retainAll(p.ctx)
				if err := p.Sweep(p.ctx); err != nil && p.ctx.Err() == nil {
					p.log.Warn("expired records could not be deleted yet", "error", err)
				}
			}
		case <-p.ctx.Done():
			return
		}
	}
}

// retainAll applies the retention policy of every company. Failures are tried again at
// the next run.
func (p *Portal) retainAll(ctx context.Context) {
	l, err := p.list(ctx)
	if err != nil {
		p.log.Warn("old records of audit logs were not removed", "error", err)
		return
	}
	var ids []string
	for id := range l.listIndex.companies {
		ids = append(ids, id)
	}
	l.close()
	for _, id := range ids {
		if err := p.retain(ctx, id); err != nil && ctx.Err() == nil {
			p.log.Warn("old records of an audit log were not removed", "company", id, "error", err)
		}
	}
}

// ConfirmedTime returns the time by which expired data may be deleted; see
// replica.Replica.ConfirmedTime.
func (p *Portal) ConfirmedTime(now time.Time) time.Time { return p.replica.ConfirmedTime(now) }

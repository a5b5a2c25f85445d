package retention

import (
	"math"

	"github.com/pemba-authz/pemba/internal/store"
)

// Resolve returns the limits to prune by. Releases before 0.4.0 recorded none: if
// they left history that a default would have removed, that limit was higher, and none applies.
func (p *Policy) Resolve(s *store.Store) (Limits, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	floor := s.Floor()
	var slack Limits
	if floor > 0 { // the first pruning is not delayed
		slack = Limits{pruneLag, pruneLagRevisions}
	}
	if p.effective.Age == 0 {
		expected, err := s.FloorFor(p.lastRun, shortAge+slack.Age, math.MaxUint64)
		if err != nil {
			return Limits{}, err
		}
		switch {
		case expected > floor:
			p.config.Logger.Warn("the directory has history beyond the default retention, and no recorded retention; it is kept until one is configured")
		case floor > 0 || p.metShort: // the cluster has the short default, and the others would adopt a longer one
			p.inferred.Age = shortAge
		default:
			// Without a record, a later start would find more history than shortAge explains.
			p.inferred.Age = store.DefaultRetention
			p.record(p.recorded.or(Limits{Age: p.inferred.Age}))
		}
	}
	if p.effective.Revisions == 0 && uint64(s.Head()-floor) <= store.DefaultRetentionRevisions+slack.Revisions {
		p.inferred.Revisions = store.DefaultRetentionRevisions
	}
	p.effective = p.effective.or(p.inferred).or(unlimited())
	return p.effective, nil
}

// recordInferred records inferred defaults once they are pruned by, so that a later delay in
// pruning is not mistaken for a longer retention.
func (p *Policy) recordInferred() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record(p.recorded.or(p.inferred))
}

package pgsource

import (
	"cmp"
	"context"
	"time"
)

// auditRetry is the pause after a periodic comparison that failed or was interrupted.
const auditRetry = time.Minute

// audit is the periodic comparison. It runs beside the rounds, and marks the rules that differ.
type audit struct {
	task
	notBefore time.Time
	repaired  time.Time

	// Its results, once the task has ended.
	found Verification
	err   error
	began bool
}

// startIfDue reports whether a comparison has started.
func (a *audit) startIfDue(ctx context.Context, f *Follower, rd *round) bool {
	if f.VerifyEvery == 0 || a.began || rd.next.Position.Time.Sub(rd.compared) < f.VerifyEvery || time.Now().Before(a.notBefore) {
		return false
	}
	f.Reporter.Note("comparing all relationships beside the rounds: --verify-every")
	s := f.fork()
	a.began = true
	a.start(ctx, 0, func(ctx context.Context) {
		a.found, a.err = s.Verify(ctx)
		outdated := a.found.differing
		if a.found.Kept != s.doc.Kept { // a bad row may have expired, which leaves no mark
			outdated = s.Rules
		}
		if a.err == nil && outdated != nil {
			a.err = s.connected(ctx, func() error { return s.markRules(ctx, outdated) })
		}
	})
	return true
}

func (a *audit) hasResult() bool { return a.began && a.ended() }

// conclude records the result of a comparison that has ended.
func (a *audit) conclude(f *Follower, rd *round) {
	if a.hasResult() {
		a.began = false
		if a.err != nil || a.found.Blocked != nil {
			a.notBefore = time.Now().Add(min(auditRetry, f.VerifyEvery))
			f.Reporter.Note("warning: the periodic comparison will be repeated: %v", cmp.Or(a.err, errAltered))
		} else {
			rd.compared = rd.next.Position.Time
			if a.found.unexplained > 0 {
				a.repaired = rd.compared
				f.Metrics.repaired.Add(float64(a.found.unexplained))
				f.Reporter.Note("warning: the periodic comparison repairs %d relationships that no trigger had marked, such as %s", a.found.unexplained, a.found.Examples[0])
			} else {
				f.Reporter.Note("the periodic comparison found no difference")
			}
		}
	}
	if a.repaired.After(rd.next.Repaired) {
		rd.next.Repaired = a.repaired
	}
}

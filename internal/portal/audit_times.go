package portal

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// The times in an audit log fall where a wrong clock was corrected, and the hashes forbid
// rewriting them. A search by time therefore works on runs in which they do not fall.

// auditRun is such a run of records.
type auditRun struct {
	first, next      uint64
	earliest, latest time.Time
}

// auditTimes has the runs of one log. Each record is read once per process.
type auditTimes struct {
	mu   sync.Mutex
	runs []auditRun
}

// auditRuns returns the runs of a chain, oldest first. They can extend beyond the view.
func (v *view) auditRuns(ctx context.Context, chain string) ([]auditRun, error) {
	stored, _ := v.portal.auditTimes.LoadOrStore(chain, &auditTimes{})
	t := stored.(*auditTimes)
	t.mu.Lock()
	defer t.mu.Unlock()
	after := ""
	if n := len(t.runs); n > 0 {
		after = auditKey(chain, t.runs[n-1].next-1)
	}
	for doc, err := range v.snap.Documents(ctx, chain+"/", after) {
		if err != nil {
			return nil, err
		}
		link, err := store.ParseLink(doc.Value)
		if err != nil {
			return nil, err
		}
		if n := len(t.runs); n == 0 || link.Time.Before(t.runs[n-1].latest) {
			t.runs = append(t.runs, auditRun{first: link.Number, earliest: link.Time})
		}
		run := &t.runs[len(t.runs)-1]
		run.next = link.Number + 1
		run.latest = link.Time
	}
	return slices.Clone(t.runs), nil
}

// locate finds the records between since and until. It sets f.first, and returns the number
// before which they begin, newest first; 0: with the newest.
func (f *auditFilter) locate(ctx context.Context, v *view) (uint64, error) {
	if f.since.IsZero() && f.until.IsZero() {
		return 0, nil
	}
	chain := auditChain(v.caller.Company)
	state, ok, err := v.snap.Chain(chain)
	if err != nil || !ok {
		return 0, err
	}
	runs, err := v.auditRuns(ctx, chain)
	if err != nil {
		return 0, err
	}
	seek := func(run auditRun, at time.Time) (uint64, error) {
		within := func(n uint64) uint64 { return min(max(n, state.First), state.Next) }
		e, err := v.firstRecordIn(chain, within(run.first), within(run.next), func(e *auditEntry) bool { return !e.Time.Before(at) })
		if e == nil {
			return within(run.next), err
		}
		return e.Number, err
	}
	f.first = state.Next
	if i := slices.IndexFunc(runs, func(run auditRun) bool { return !run.latest.Before(f.since) }); i >= 0 {
		f.first, err = seek(runs[i], f.since)
	}
	if err != nil || f.until.IsZero() {
		return 0, err
	}
	before := state.First
	for _, run := range slices.Backward(runs) {
		if run.earliest.Before(f.until) {
			before, err = seek(run, f.until)
			break
		}
	}
	f.skip("until", state.Next-before)
	return before, err
}

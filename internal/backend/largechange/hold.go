package largechange

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// A review reads one revision, and its delete commits at a later one. Some sequential order must
// explain the result, so a reviewed delete counts as having run at the revision of its review:
//
//   - It deletes no restriction that was written since. It looks for those in the change records, and
//     the store refuses the commit if one has arrived after that look.
//   - A write that names its relationships does the same in any order, so it can count as later.
//   - Another reviewed delete cannot: each may rely on a ban that the other removes. Such deletes commit
//     one at a time (fence.go), and each first compares again where the others have removed restrictions.

// hold ties a review to the transactions that carry it out.
type hold struct {
	review  *gain.Delete
	filters []store.Filter // of the delete; nil if it observes its late matches itself

	seen store.Revision // the review is known to hold here
	own  store.Revision // the last transaction of the delete
}

func newHold(review *gain.Delete, filters []store.Filter) *hold {
	return &hold{review: review, filters: filters, seen: review.Snap.Revision()}
}

const (
	// maxRecheck bounds the comparisons of a hold. A new review then costs little more.
	maxRecheck = 5 * time.Second

	// maxFencedRecheck is the same while other deletes wait.
	maxFencedRecheck = 200 * time.Millisecond
)

// catchUp advances seen to this node's newest revision, or returns ErrOutdated.
func (h *hold) catchUp(ctx context.Context, s *Runner, limit time.Duration) error {
	if s.Replica.Head() <= h.seen {
		return nil
	}
	snap, err := s.localSnapshot()
	if err != nil {
		return err
	}
	defer snap.Close()
	removed, err := h.removedSince(ctx, snap)
	if err != nil {
		return err
	}
	if len(removed) > 0 {
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		holds, _ := h.review.Holds(limited, snap, removed) // a new review reports what has failed
		if !holds {
			return errors.Join(ctx.Err(), ErrOutdated)
		}
	}
	h.seen = snap.Revision()
	return nil
}

// removedSince returns the restrictions that other deletes may have removed after a review. It fails if
// the delete has a restriction that its review has not seen.
func (h *hold) removedSince(ctx context.Context, snap *replica.Snapshot) (removed []engine.Relationship, _ error) {
	selector := store.Select(store.Filter{Namespace: h.review.Namespace})
	for record, err := range snap.Records(ctx, h.seen, backend.Pause) {
		if errtype.Is[*store.ExpiredRevisionError](err) {
			return nil, ErrOutdated
		} else if err != nil {
			return nil, err
		}
		if record.Expiry || record.Revision == h.own {
			continue
		}
		matters := h.review.ReliesOnOthers() && (record.Label.ID != 0 || len(record.Deletions()) > 0)
		for c := range record.Changes(selector) {
			r := &c.Relationship
			switch {
			case !h.review.Rules.Restricts(r):
			case c.Op != store.Delete && matchesAny(h.filters, r):
				return nil, ErrOutdated
			case c.Op == store.Delete && matters:
				removed = append(removed, r.Key())
			}
		}
		if err := record.Err(); err != nil {
			return nil, err
		}
	}
	return removed, nil
}

func matchesAny(filters []store.Filter, r *engine.Relationship) bool {
	return slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Matches(r) })
}

// commitHeld commits a transaction while a hold, which may be nil, is valid, and otherwise returns
// ErrOutdated. So it does if tx has its own UnnamedSince, and is overtaken. With an idempotency key, it
// returns the result of an earlier call instead, if there is one.
func (q *sequence) commitHeld(ctx context.Context, h *hold, tx store.Transaction, key string) (replica.Result, error) {
	for attempt := range backend.MaxAttempts {
		first, next, err := q.earlierResult(ctx, key, coveredFilters(&tx))
		if first != nil || err != nil {
			return orZero(first), err
		}
		result, err := q.tryHeld(ctx, h, tx, next)
		overtaken := errtype.Is[*store.OvertakenError](err)
		switch {
		case isOutdated(err) || (overtaken && tx.UnnamedSince != 0):
			return result, ErrOutdated
		case !overtaken && !lostFence(err) && !errtype.Is[*replica.RetryMismatchError](err): // a copy of the call was faster
			return result, err
		}
		if err := retry.Sleep(ctx, rand.N(time.Duration(attempt+1)*time.Millisecond)); err != nil {
			return result, err
		}
	}
	return replica.Result{}, ErrOutdated
}

func orZero(r *replica.Result) replica.Result {
	if r == nil {
		return replica.Result{}
	}
	return *r
}

func (q *sequence) tryHeld(ctx context.Context, h *hold, tx store.Transaction, key string) (result replica.Result, err error) {
	if h == nil {
		return q.proposeWithKey(ctx, tx, key)
	}
	if err := h.catchUp(ctx, q.Runner, maxRecheck); err != nil {
		return result, err
	}
	commit := func(conditions ...store.DocumentPrecondition) (err error) {
		if err := h.catchUp(ctx, q.Runner, maxFencedRecheck); err != nil {
			return err
		}
		if tx.UnnamedSince == 0 {
			tx.UnnamedSince = h.seen
		}
		if len(tx.Deletes) > 0 {
			tx.UnchangedMatches = h.review.Rules.Restricting(h.filters)
		}
		tx.DocumentPreconditions = slices.Concat(tx.DocumentPreconditions, conditions)
		result, err = q.proposeWithKey(ctx, tx, key)
		h.own = max(h.own, result.Revision)
		return err
	}
	if h.review.ReliesOnOthers() {
		err = q.withFence(ctx, commit)
	} else {
		err = commit()
	}
	return result, err
}

// earlierResult returns the result of a call with an idempotency key, or else the key for its next attempt.
//
// A conditional transaction differs from call to call, and the log also remembers refusals, so each
// attempt needs its own key. A number is used only after all lower ones were refused. Hence at most one
// attempt commits, even if copies of the call run on several members. None follows a final refusal.
func (q *sequence) earlierResult(ctx context.Context, key string, filters []store.Filter) (first *replica.Result, next string, _ error) {
	if key == "" {
		return nil, "", nil
	}
	caller := backend.CallerName(ctx)
	next = key
	for attempt := 2; q.Replica.HasResult(caller, next); attempt++ { // first, because a result never changes
		if refusal := q.Replica.RefusalOf(caller, next); q.isFinal(refusal) {
			return nil, "", refusal
		}
		result, committed := q.Replica.ResultOf(caller, next)
		if !committed {
			next = fmt.Sprintf("%s\x00attempt %d", key, attempt)
			continue
		}
		if !q.hasCovered(ctx, result.Revision, filters) {
			return nil, "", &replica.RetryMismatchError{Key: key}
		}
		return &result, "", nil
	}
	return nil, next, nil
}

// isFinal reports whether a refusal is the result of its call. It tells the caller that no copy of
// the call will be applied; see docs/reference/writes.md.
func (q *sequence) isFinal(refusal error) bool {
	if errtype.Is[*store.DeleteLimitError](refusal) {
		return q.atomic
	}
	return errtype.Is[*store.PreconditionError](refusal) || errtype.Is[*store.GuardError](refusal) ||
		errtype.Is[*store.ConstraintError](refusal) || errtype.Is[*store.ConstraintsError](refusal)
}

// hasCovered reports whether a revision was a delete by these filters, as far as the history knows.
func (s *Runner) hasCovered(ctx context.Context, rev store.Revision, filters []store.Filter) bool {
	snap, err := s.localSnapshot()
	if err != nil {
		return true
	}
	defer snap.Close()
	record, err := snap.OpenRecord(ctx, rev, backend.Pause)
	if record == nil || err != nil {
		return true
	}
	covered := map[string]bool{}
	for _, d := range record.Deletions() {
		covered[d.Filter.String()] = true
	}
	return !slices.ContainsFunc(filters, func(f store.Filter) bool { return !covered[f.String()] })
}

func coveredFilters(tx *store.Transaction) []store.Filter {
	filters := filtersOf(tx)
	for _, d := range tx.PartOf {
		filters = append(filters, d.Filter)
	}
	return filters
}

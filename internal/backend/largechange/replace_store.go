package largechange

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// A replacement in a store is one transaction, because the log cannot express that the matches of a
// store's filters are unchanged. The store only refuses it if a later revision has covered a tuple of
// the difference, by name or by filter:
//
//   - The difference therefore commutes with all writes in between: the result is that of running the
//     replacement first.
//   - Another replacement with the same filters covers the whole difference, so lists never mix.
//   - Writes to other tuples cause no retry.

// reviewEmpty reviews a replacement without tuples as the delete that it is. A list instead says what is
// to be, including its bans.
func (w *replacer) reviewEmpty(ctx context.Context, snap *replica.Snapshot) error {
	w.state.Verdict = nil
	w.hold = nil
	if w.received > 0 {
		return nil
	}
	all := w.Deleting(w.Filters...)
	if err := w.Target.admit(ctx, &all); err != nil {
		return err
	}
	review, err := w.newReview(ctx, w.Target, snap, w.Filters)
	if review == nil {
		return err
	}
	w.state.Verdict, err = review.Review(ctx)
	if err != nil {
		return err
	}
	w.hold = newHold(review, w.Filters)
	return w.state.Verdict.Refusal(w.Target.Store().PlainType)
}

// storeLabels identifies the input, so that an undo recognizes a job that repeats it. The removal of a
// user has no label, like a delete by filter, because its repetition may be a revocation.
func (w *replacer) storeLabels(ctx context.Context, op backend.Operation) backend.Labeler {
	if w.received > 0 {
		return backend.NewLabeler(op)
	}
	if slices.ContainsFunc(w.Filters, func(f store.Filter) bool { return f.Subject != nil && f.Subject.ID != "" }) {
		return backend.Labeler{}
	}
	op.Input += backend.CallerName(ctx) // all empty lists are equal, so another key's is no repetition
	return backend.NewLabeler(op)
}

// checkAtomic counts a changed condition twice, because it is a delete and a write.
func (w *replacer) checkAtomic(d *bulk.Difference) error {
	if limit := w.Replica.MaxAtomic(); d.Updates.Len()+int(d.Changed) > limit {
		return apiconv.Oversized("the difference exceeds the %d writes and deletes of one transaction "+
			"(--max-import-relationships), so nothing was written: narrow the filters, or delete by filter first", limit)
	}
	return nil
}

func (w *replacer) commitAtomic(ctx context.Context, all []store.Update) (replica.Result, error) {
	tx := w.transaction(all, true)
	tx.UnchangedMatches = nil
	result, err := w.commitHeld(ctx, w.hold, tx, w.Key)
	if !result.Repeated {
		w.committedAt = result.Revision
	}
	if isOutdated(err) {
		w.attempts++
		if err := retry.Sleep(ctx, rand.N(time.Duration(w.attempts)*time.Millisecond)); err != nil {
			return result, err
		}
	}
	return result, err
}

// EarlierResult returns that of a committed Replacement with a Key, or nil.
func (s *Runner) EarlierResult(ctx context.Context, key string) *replica.Result {
	q := sequence{Runner: s}
	first, _, _ := q.earlierResult(ctx, key, nil) // the commit reports a refusal
	return first
}

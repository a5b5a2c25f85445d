package largechange

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Deletion is one of Pemba's own deletes by filters.
type Deletion struct {
	Target Target
	Tx     store.Transaction // the filters; in the main schema, also preconditions and metadata

	Key      string                      // the idempotency key, or ""
	Digest   string                      // unless it is empty, only the matches of this plan are deleted
	Atomic   bool                        // it fails unless it fits one transaction, which only a person's bans may follow
	Progress func(backend.Written) error // may be nil
}

// Delete deletes all that the filters match, except for what its review keeps. Up to Limits.Delete
// relationships are one transaction. Only the first transaction has the preconditions. Without a digest,
// it also deletes the matches that are written meanwhile.
func (s *Runner) Delete(ctx context.Context, in Deletion) (backend.Written, error) {
	d := &reviewedDeleter{deleter: s.newDeleter(in.Target, in.Tx, in.Progress), Deletion: in}
	if in.Digest != "" {
		if err := refuseKeyWithDigest(in.Key); err != nil {
			return d.done, err
		}
		d.Key = ""
	}
	err := errNeedsReview
	if in.Digest == "" && in.Target.Store() == nil {
		err = s.tryUnreviewed(ctx, d.filters, func(ctx context.Context) error {
			if in.Atomic {
				return d.deleteAtOnce(ctx, in.Tx, in.Key)
			}
			return s.Run(ctx, Job{Produce: d.planAll, Contended: deleteContended})
		})
	}
	if errors.Is(err, errNeedsReview) {
		err = d.run(ctx)
	}
	return d.done, err
}

// Transact commits a transaction of the main schema. If it only deletes by filters, it is reviewed, and
// writes the bans that it keeps again. One with updates is a replacement, which says what is to be.
func (s *Runner) Transact(ctx context.Context, tx store.Transaction, key string) (result replica.Result, kept []engine.Relationship, err error) {
	write := func(ctx context.Context) (err error) {
		result, err = s.ProposeKeyed(ctx, tx, key)
		return err
	}
	if len(tx.Deletes) == 0 || len(tx.Updates) > 0 {
		err = write(ctx)
	} else {
		err = s.tryUnreviewed(ctx, filtersOf(&tx), write)
	}
	if !errors.Is(err, errNeedsReview) {
		return result, nil, err
	}
	in := Deletion{Target: s.MainSchema(), Tx: tx, Key: key, Atomic: true}
	d := &reviewedDeleter{deleter: s.newDeleter(in.Target, tx, nil), Deletion: in, indivisible: true}
	err = d.run(ctx)
	return d.last, d.done.Kept, err
}

func refuseKeyWithDigest(key string) error {
	return refuseOwnKey(key, "a delete or move with expected_digest", "the digest already limits what a retry writes")
}

// refuseOwnKey accepts only the idempotency keys that a client adds to every call.
func refuseOwnKey(key, call, because string) error {
	if key == "" || strings.HasPrefix(key, retry.AutomaticKeyPrefix) {
		return nil
	}
	return apiconv.Invalid("%s takes no idempotency key, because %s; omit the key", call, because)
}

// reviewedDeleter deletes in rounds. Each reviews one revision, and writes while that review holds. A
// repeated call would find other matches, so only the last transaction has its idempotency key.
type reviewedDeleter struct {
	*deleter
	Deletion
	indivisible bool // it is refused instead of ending incomplete

	rounds   int
	listedAt store.Revision               // by the latest round
	only     map[engine.Relationship]bool // unless it is nil, the keys that may be deleted
	lifting  *gain.Verdict                // of an earlier round, whose gain later ones no longer see
	repeated bool                         // an earlier call has done the work

	revocationKey string // for the first transaction, if that precedes the comparison; may be ""
}

// maxDeleteRounds is generous, because only a write that concerns its restrictions repeats a review.
const maxDeleteRounds = 20

func (d *reviewedDeleter) run(ctx context.Context) error {
	d.keyless = true
	d.atomic = d.Atomic
	revoked := d.findEarlierRevocation(ctx)
	job := Job{Produce: d.produce, Digest: d.Digest, Attempts: maxDeleteRounds, Contended: deleteContended}
	if err := d.Run(ctx, job); err != nil {
		return err
	}
	late, err := d.findLate(ctx)
	if late && err == nil {
		job.Digest = ""
		d.Key = ""
		err = d.Run(ctx, job)
	}
	if revoked != nil && err == nil {
		err = d.recall(ctx, *revoked)
	}
	if err != nil {
		return err
	}
	d.done.Kept = d.verdict.Bans()
	d.done.Next = ""
	return cmp.Or(d.lifting, d.verdict).Incomplete(namesIn(ctx, d.Target.Store()))
}

func (d *reviewedDeleter) produce(ctx context.Context) (*Plan, error) {
	snap, err := d.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	nothing := &Plan{Change: Change{Target: d.Target}}
	first, _, err := d.earlierResult(ctx, d.Key, d.filters)
	if err != nil {
		return nil, err
	}
	if first != nil {
		return nothing, d.repeat(ctx, *first)
	}
	if err := d.review(ctx, snap); err != nil {
		return nil, err
	}
	storeFinds := d.Target.Store() == nil && d.Digest == "" && !d.exceedsAtomic
	if storeFinds && (d.indivisible || !d.verdict.Limits()) {
		reviewed, err := d.rulesAt(snap)
		nothing.Finish = func(ctx context.Context) error {
			return d.deleteByFilters(d.assumingRules(ctx, reviewed, d.filters))
		}
		return nothing, err
	}
	return d.planListed(ctx, snap)
}

// repeat gives a repeated call the result of the first, which it reviews again for the bans that it kept.
func (d *reviewedDeleter) repeat(ctx context.Context, first replica.Result) error {
	d.repeated = true
	d.last = first
	d.done.Add(first, first.Deleted-d.expiredIn(ctx, first.Revision, first.Time, 0))
	verdict, err := d.ReviewBefore(ctx, first.Revision, d.Target.Store(), d.filters)
	if verdict.IsPersonal() {
		d.verdict = verdict
	}
	return err
}

// findEarlierRevocation returns the result of revokeFirst in an earlier run of the same call or command.
// If there is none, it sets the key by which later runs find that of this one.
func (d *reviewedDeleter) findEarlierRevocation(ctx context.Context) *replica.Result {
	id := cmp.Or(apiconv.Header(ctx, headers.ChangeID), d.Key)
	if id == "" {
		return nil
	}
	key := id + "\x00revocation"
	earlier, _, refusal := d.earlierResult(ctx, key, d.filters)
	if earlier == nil && refusal == nil {
		d.revocationKey = key
	}
	return earlier
}

// recall reports a gain by an earlier revocation, which the present state no longer shows.
func (d *reviewedDeleter) recall(ctx context.Context, revoked replica.Result) error {
	if apiconv.Header(ctx, headers.ChangeID) == "" { // each run of a command counts its own
		d.done.Count += uint64(revoked.Deleted)
		d.done.Deleted += uint64(revoked.Deleted)
	}
	verdict, err := d.ReviewBefore(ctx, revoked.Revision, d.Target.Store(), d.filters)
	if verdict.Lifts() {
		d.lifting = verdict
	}
	return err
}

// keyOfPart leaves an uncompared delete without a key, so that its repetition can complete it.
func (d *reviewedDeleter) keyOfPart(last bool) string {
	switch {
	case d.verdict.Postponed() && d.first == 0:
		return d.revocationKey
	case last && !d.verdict.Uncompared():
		return d.Key
	}
	return ""
}

// review sets the verdict and its hold, or refuses the delete.
func (d *reviewedDeleter) review(ctx context.Context, snap *replica.Snapshot) error {
	if d.verdict.MayLift() && d.done.Count > 0 {
		d.lifting = d.verdict
	}
	d.rounds++
	d.verdict = nil
	d.hold = nil
	review, err := d.newReview(ctx, d.Target, snap, d.filters)
	if review == nil {
		return err
	}
	review.Urgent = d.Digest == "" && !d.indivisible
	review.Contended = d.rounds > 1
	d.verdict, err = review.Review(ctx)
	if err == nil && d.verdict.Postponed() {
		err = d.revokeFirst(ctx, snap)
	}
	if err != nil {
		return err
	}
	if !d.verdict.Uncompared() { // that keeps restrictions by their kind, and so holds at any revision
		d.hold = newHold(review, d.filters)
	}
	if err := d.verdict.Indivisible(visibleTypes(ctx)); err != nil && d.indivisible {
		return err
	}
	return d.refusal(ctx, d.Target, snap, d.whole(), d.verdict)
}

// revokeFirst deletes what does not wait for a postponed comparison, and then makes that.
func (d *reviewedDeleter) revokeFirst(ctx context.Context, snap *replica.Snapshot) error {
	produce := func(ctx context.Context) (*Plan, error) { return d.planListed(ctx, snap) }
	if err := d.Run(ctx, Job{Produce: produce, Contended: deleteContended}); err != nil {
		return err
	}
	verdict, err := d.verdict.Complete(ctx, snap)
	d.verdict = verdict
	return err
}

// whole returns the rest of the delete as one transaction.
func (d *reviewedDeleter) whole() store.Transaction {
	tx := d.next
	tx.Deletes = d.Tx.Deletes
	return tx
}

func (d *reviewedDeleter) deleteByFilters(ctx context.Context) error {
	tx := d.whole()
	if !d.Atomic {
		tx.Deletes = filterDeletes(d.filters, d.Limits.Delete, false)
	}
	for _, r := range d.verdict.Bans() {
		tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: r})
	}
	result, err := d.commitHeld(ctx, d.hold, tx, d.Key)
	if errtype.Is[*store.DeleteLimitError](err) && !d.Atomic {
		d.exceedsAtomic = true
		d.rounds = 0 // nobody has interfered
		return ErrOutdated
	}
	if err != nil {
		return err
	}
	d.last = result
	return cmp.Or(d.committed(ctx, result, result.Deleted), d.Target.resume(ctx, d.operation()))
}

// planListed plans the matches that the verdict does not keep.
func (d *reviewedDeleter) planListed(ctx context.Context, snap *replica.Snapshot) (*Plan, error) {
	if err := d.validate(ctx, snap); err != nil {
		return nil, err
	}
	d.listedAt = snap.Revision()
	p := &Plan{Change: d.change()}
	if d.Digest != "" {
		p.Summary = bulk.NewSummary()
	}
	keeps := func(r *engine.Relationship) bool { return d.verdict.Keeps(r) || (d.only != nil && !d.only[r.Key()]) }
	if err := d.listAt(ctx, snap, &p.Change, p.Summary, keeps); err != nil {
		return nil, err
	}
	p.Atomic = d.Atomic || p.Updates.Len() <= min(d.Limits.Delete, d.Replica.MaxAtomic())
	if d.Atomic && d.Target.Store() != nil && p.Updates.Len() > d.Replica.MaxAtomic() {
		p.Close()
		return nil, &store.DeleteLimitError{Filter: d.filters[0], Limit: d.Replica.MaxAtomic()}
	}
	// The store finds what is written during a large delete of all matches, in a last round.
	endsByFilters := d.exceedsAtomic && !d.verdict.Limits()
	continues := endsByFilters || d.verdict.Postponed()
	p.Write = func(ctx context.Context, part []store.Update, last bool) error {
		last = last && !continues
		return d.deletePart(ctx, part, last, d.keyOfPart(last))
	}
	empty := p.Updates.Len() == 0
	p.Finish = func(ctx context.Context) error {
		if endsByFilters {
			d.exceedsAtomic = false
			d.rounds = 0
			return ErrOutdated
		}
		if empty { // the filters are recorded even without a match
			return p.Write(ctx, nil, true)
		}
		return nil
	}
	return p, nil
}

// validate finds what is wrong with the filters, such as the old name of a move. The listed deletes
// alone would miss that.
func (d *reviewedDeleter) validate(ctx context.Context, snap *replica.Snapshot) error {
	if d.exceedsAtomic { // the store has seen them
		return nil
	}
	tx := d.whole()
	if err := d.Target.admit(ctx, &tx); err != nil || d.Target.Store() != nil {
		return err
	}
	if d.Atomic {
		_, err := d.Replica.Validate(ctx, snap, tx)
		return err
	}
	_, err := d.validateDelete(ctx, snap, tx)
	return err
}

// findLate reports whether a store has matches that were created after the listing, and that count as
// earlier than the delete. It limits the next round to those. These writes count as later, and stay:
//
//   - those after the delete's last commit;
//   - the first with a restriction that the review has not seen, and all after it;
//   - all concurrent ones, if the delete was confirmed.
//
// An undo before the delete's first transaction always counts as earlier, because it could not yet see
// the filters, and may have restored matches.
func (d *reviewedDeleter) findLate(ctx context.Context) (bool, error) {
	if d.Target.Store() == nil || d.repeated {
		return false, nil
	}
	snap, err := d.localSnapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close()
	selector := store.Select(d.filters...)
	late := map[engine.Relationship]bool{}
	follows := d.Digest != "" // the writes from here on count as later than the delete
	for record, err := range snap.Records(ctx, d.listedAt, backend.Pause) {
		if err != nil {
			return errors.As(err, new(*store.ExpiredRevisionError)) && d.Digest == "", ctx.Err()
		}
		if record.Revision > d.done.Revision {
			break
		}
		isUndo := record.Revision < d.first && record.Metadata()[undoKey] != nil
		var created []engine.Relationship
		for c := range record.Changes(selector) {
			if c.Op == store.Create {
				created = append(created, c.Relationship.Key())
				follows = follows || (d.hold != nil && d.hold.review.Rules.Restricts(&c.Relationship))
			}
		}
		if isUndo || !follows {
			for _, r := range created {
				late[r] = true
			}
		}
		if err := record.Err(); err != nil {
			return false, err
		}
	}
	d.only = late
	return len(late) > 0, nil
}

package largechange

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// ToDelete converts a request to a transaction with one filter delete for each of apiconv.Spellings.
func (s *Runner) ToDelete(ctx context.Context, r *v1.DeleteRelationshipsRequest) (tx store.Transaction, err error) {
	if tx.Preconditions, err = apiconv.ToPreconditions(r.OptionalPreconditions, s.Limits.Preconditions); err != nil {
		return tx, err
	}
	if tx.Metadata, err = apiconv.ToMetadata(r.OptionalTransactionMetadata, s.Limits.Metadata); err != nil {
		return tx, err
	}
	filter, err := apiconv.ToFilter(r.RelationshipFilter)
	if err != nil {
		return tx, err
	}
	filters, err := apiconv.Spellings(ctx, filter)
	tx.Deletes = filterDeletes(filters, int(r.OptionalLimit), r.OptionalAllowPartialDeletions)
	return tx, err
}

func filterDeletes(filters []store.Filter, limit int, partial bool) []store.FilterDelete {
	deletes := make([]store.FilterDelete, len(filters))
	for i, f := range filters {
		deletes[i] = store.FilterDelete{Filter: f, Limit: limit, Partial: partial}
	}
	return deletes
}

// deleter deletes the matches of all its filters as one change. One filter after the other would
// be unsafe: the first may match a ban, and the second the grant that the ban overrides.
type deleter struct {
	sequence
	filters []store.Filter
	next    store.Transaction // what the next transaction has besides its deletes

	verdict *gain.Verdict // nil if all matches are deleted, or before the review

	callKey  string         // the call's idempotency key
	listedAt store.Revision // at which a repeated call lists the matches; otherwise 0, for the newest
	once     bool           // bans are kept or lifted, and the listed rest is one transaction, which has callKey

	literal bool // see DeleteLiterally
	atomic  bool // it fails unless all matches fit one transaction
	urgent  bool // a person's grants may go in a transaction of their own, before a slow comparison

	exceedsAtomic bool // the store has refused to delete all matches in one transaction
}

func (s *Runner) newDeleter(tx store.Transaction, progress func(backend.Written) error) *deleter {
	done := backend.Written{What: "deleted", Next: "repeat the call to delete the rest"}
	d := &deleter{sequence: sequence{Runner: s, done: done, progress: progress}, filters: filtersOf(&tx), next: tx}
	d.next.Deletes = nil
	return d
}

// DeleteAll deletes all that the filters of tx match, including concurrent writes. Up to
// Limits.Delete relationships are deleted atomically. Only the first transaction has the
// preconditions, and the last always has the filters.
func (s *Runner) DeleteAll(ctx context.Context, tx store.Transaction, progress func(backend.Written) error) (backend.Written, error) {
	d := s.newDeleter(tx, progress)
	d.urgent = len(tx.Preconditions) == 0 // they could not hold for the rest
	if err := d.review(ctx, tx, apiconv.Header(ctx, headers.IdempotencyKey)); err != nil {
		return d.done, err
	}
	if d.verdict.Limits() {
		return d.deleteListed(ctx, tx, "")
	}
	err := s.Run(ctx, Job{Produce: d.planAll, Contended: deleteContended})
	return d.done, err
}

// DeleteAtomic deletes the matches of tx in one transaction, which only a person's bans may follow. key
// is as in ConfirmedDelete.
func (s *Runner) DeleteAtomic(ctx context.Context, tx store.Transaction, key string) (backend.Written, error) {
	d := s.newDeleter(tx, nil)
	d.atomic = true
	d.urgent = true
	if err := d.review(ctx, tx, cmp.Or(key, apiconv.Header(ctx, headers.IdempotencyKey))); err != nil {
		return d.done, err
	}
	if d.verdict.Limits() {
		return d.deleteListed(ctx, tx, "")
	}
	err := d.deleteAtOnce(ctx, tx, key)
	return d.done, err
}

func (d *deleter) deleteAtOnce(ctx context.Context, tx store.Transaction, key string) error {
	result, err := d.ProposeOnce(ctx, tx, key)
	if err == nil {
		d.done.Add(result, result.Deleted)
	}
	return err
}

// planAll lists the matches only if their order matters. Otherwise the store finds them.
func (d *deleter) planAll(ctx context.Context) (*Plan, error) {
	if d.exceedsAtomic {
		return d.planRest(ctx)
	}
	return &Plan{Change: Change{Operation: d.operation()}, Batch: d.deleteBatch}, nil
}

func (d *deleter) deleteBatch(ctx context.Context) (more bool, err error) {
	if !d.exceedsAtomic {
		d.exceedsAtomic, err = d.deleteMatching(ctx, d.Limits.Delete, false)
		return d.exceedsAtomic, err
	}
	free, err := d.allowsAnyOrder(ctx)
	if !free {
		return false, cmp.Or(err, ErrOutdated)
	}
	size, err := d.nextPartSize(ctx, &d.sequence, d.change().PartSize)
	if err != nil {
		return false, err
	}
	return d.deleteMatching(ctx, size, true)
}

const deleteContended = "other clients keep writing relationships that match the filter; stop them, and repeat the delete"

// planRest lists the matches, and then deletes by the filters those that were written meanwhile.
func (d *deleter) planRest(ctx context.Context) (*Plan, error) {
	p := &Plan{Change: d.change()}
	p.Finish = func(ctx context.Context) error {
		more, err := d.deleteMatching(ctx, d.Limits.Delete, false)
		if more {
			return ErrOutdated
		}
		return err
	}
	if err := d.anchor(ctx, &p.Change); err != nil {
		return nil, err
	}
	snap, err := d.SnapshotForWrite(ctx, p.At)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return p, d.listAt(ctx, snap, &p.Change, nil)
}

// ConfirmedDelete is a delete of exactly the matches that a plan has counted.
type ConfirmedDelete struct {
	Digest   string
	Key      string                      // the idempotency key in the request, if it has a field for one
	Atomic   bool                        // it fails unless it fits one transaction
	Progress func(backend.Written) error // may be nil
}

// DeleteConfirmed is DeleteAll for the plan of PlanWrite.
func (s *Runner) DeleteConfirmed(ctx context.Context, tx store.Transaction, c ConfirmedDelete) (backend.Written, error) {
	if err := refuseOwnKey(cmp.Or(c.Key, apiconv.Header(ctx, headers.IdempotencyKey))); err != nil {
		return backend.Written{}, err
	}
	d := s.newDeleter(tx, c.Progress)
	d.atomic = c.Atomic
	if err := d.review(ctx, tx, ""); err != nil {
		return d.done, err
	}
	return d.deleteListed(ctx, tx, c.Digest)
}

// deleteListed deletes the present matches that the verdict does not keep. It ignores an idempotency
// key, because a repeated call would list others, except as the field once describes.
func (d *deleter) deleteListed(ctx context.Context, tx store.Transaction, digest string) (backend.Written, error) {
	if err := d.writeListed(ctx, tx, digest); err != nil {
		return d.done, err
	}
	d.done.Kept = d.verdict.Bans()
	d.done.Next = ""
	return d.done, d.verdict.Incomplete(visibleTypes(ctx))
}

func (d *deleter) writeListed(ctx context.Context, tx store.Transaction, digest string) error {
	d.keyless = true
	produce := func(ctx context.Context) (*Plan, error) { return d.planConfirmed(ctx, tx) }
	return d.Run(ctx, Job{Produce: produce, Digest: digest, Contended: deleteContended})
}

// refuseOwnKey accepts only the idempotency keys that a client adds to every call.
func refuseOwnKey(key string) error {
	if key == "" || strings.HasPrefix(key, retry.AutomaticKeyPrefix) {
		return nil
	}
	return apiconv.Invalid("a delete or move with expected_digest takes no idempotency key, because the digest already limits what a retry writes; omit the key")
}

func (d *deleter) planConfirmed(ctx context.Context, tx store.Transaction) (*Plan, error) {
	snap, err := d.SnapshotForWrite(ctx, d.listedAt)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	// The listed deletes alone would miss what is wrong with the filters, such as the old name of a move.
	if err := d.CheckWrite(ctx, &tx); err != nil {
		return nil, err
	}
	if d.atomic {
		_, err = d.Replica.Validate(ctx, snap, tx)
	} else {
		_, err = d.validateDelete(ctx, snap, tx)
	}
	if err != nil {
		return nil, err
	}
	p := &Plan{Change: d.change(), Summary: bulk.NewSummary()}
	p.Write = d.deletePart
	if err := d.listAt(ctx, snap, &p.Change, p.Summary); err != nil {
		return nil, err
	}
	p.Atomic = d.atomic || p.Updates.Len() <= min(d.Limits.Delete, d.Replica.MaxAtomic())
	d.once = p.Atomic && d.callKey != "" && d.verdict.IsPersonal()
	if p.Updates.Len() == 0 { // the filters are recorded even without a match
		p.Finish = func(ctx context.Context) error { return d.deletePart(ctx, nil, true) }
	}
	return p, nil
}

func (d *deleter) operation() backend.Operation {
	var texts []string
	for _, f := range d.filters {
		texts = append(texts, f.String())
	}
	return backend.Operation{Name: "delete", Input: strings.Join(texts, " and ")}
}

// change is for parts that a delete by the filters follows.
func (d *deleter) change() Change {
	write := func(ctx context.Context, part []store.Update, _ bool) error { return d.deletePart(ctx, part, false) }
	return Change{Operation: d.operation(), PartSize: min(d.Limits.Delete, DefaultPartSize), Write: write, sequence: &d.sequence, literal: d.literal}
}

// deleteMatching reports whether a filter has more than limit matches. Unless partial is set, it then deletes nothing.
func (d *deleter) deleteMatching(ctx context.Context, limit int, partial bool) (more bool, _ error) {
	tx := d.next
	tx.Deletes = filterDeletes(d.filters, limit, partial)
	result, err := d.propose(ctx, tx)
	if _, tooMany := errors.AsType[*store.DeleteLimitError](err); tooMany {
		return true, nil
	} else if err != nil {
		return false, err
	}
	d.next.Preconditions = nil
	return result.More, d.committed(ctx, result, result.Deleted)
}

func (d *deleter) deletePart(ctx context.Context, part []store.Update, last bool) error {
	tx := d.next
	now := d.Now()
	expired := 0
	for i := range part {
		if !part[i].Relationship.Trait.Alive(now) {
			expired++
		}
		part[i].Relationship.Trait = nil
	}
	tx.Updates = part
	tx.Bulk = true
	for _, f := range d.filters {
		tx.PartOf = append(tx.PartOf, store.Deletion{Filter: f, More: !last || d.verdict.Postponed()})
	}
	result, err := d.proposePart(ctx, tx)
	if err != nil {
		return err
	}
	d.next.Preconditions = nil
	if expired > 0 && result.Unchanged > 0 { // the leader may have removed them since they were listed
		expired = d.expiredIn(ctx, result.Revision, now, expired)
	}
	return d.committed(ctx, result, max(result.Deleted-expired, 0))
}

func (d *deleter) proposePart(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	if d.once {
		return d.ProposeOnce(ctx, tx, d.callKey)
	}
	return d.propose(ctx, tx)
}

// expiredIn counts the expired relationships that a revision has deleted. The part is committed,
// so if its record cannot be read, the call continues with the estimate.
func (d *deleter) expiredIn(ctx context.Context, rev store.Revision, now time.Time, estimate int) int {
	snap, err := d.Replica.AnyClock().SnapshotAt(d.Replica.Head())
	if err != nil {
		return estimate
	}
	defer snap.Close()
	record, err := snap.OpenRecord(ctx, rev, backend.Pause)
	if record == nil || err != nil {
		return estimate
	}
	expired := 0
	for change := range record.Changes(store.AllRelationships) {
		if !change.Before.Alive(now) {
			expired++
		}
	}
	if record.Err() != nil {
		return estimate
	}
	return expired
}

// allowsAnyOrder reports whether every possible match only grants, and no constraint requires it.
func (d *deleter) allowsAnyOrder(ctx context.Context) (bool, error) {
	state, err := d.NewestSuspension(ctx)
	if err != nil {
		return false, err
	}
	excluding := effect.Model{Schemas: []*schema.Schema{state.Original}}.Excluding()
	return !slices.ContainsFunc(state.Original.Relations(), func(r *schema.Relation) bool {
		return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool {
			k := effect.AllowedKind(r, a)
			return slices.ContainsFunc(d.filters, func(f store.Filter) bool {
				return backend.Reaches(&f, sourcestate.Kind(k)) && (excluding[k] || (f.Relation == "" && requiresRelationship(r.Type)))
			})
		})
	}), nil
}

// listAt sets the updates and the revision of a change, and adds them to a summary unless that is nil.
func (d *deleter) listAt(ctx context.Context, snap *replica.Snapshot, c *Change, summary *bulk.Summary) error {
	c.At = snap.Revision()
	c.Updates = d.NewSpool(store.Delete)
	count := d.summarizeDelete(summary)
	err := eachMatch(ctx, snap, d.filters, func(r engine.Relationship) error {
		if d.verdict.Keeps(&r) {
			return nil
		}
		if err := c.Updates.Add(store.Update{Op: store.Delete, Relationship: r}); err != nil || summary == nil {
			return err
		}
		return count(r)
	})
	if err != nil {
		c.Updates.Close()
	}
	return err
}

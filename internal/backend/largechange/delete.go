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
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// ToDelete converts a request to a transaction with one filter delete for each of apiconv.Spellings.
func (s *Runner) ToDelete(ctx context.Context, t Target, r *v1.DeleteRelationshipsRequest) (tx store.Transaction, err error) {
	if tx.Preconditions, err = apiconv.ToPreconditions(r.OptionalPreconditions, s.Limits.Preconditions); err != nil {
		return tx, err
	}
	if tx.Metadata, err = apiconv.ToMetadata(r.OptionalTransactionMetadata, s.Limits.Metadata); err != nil {
		return tx, err
	}
	filters, err := t.ToFilters(ctx, r.RelationshipFilter)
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

	literal       bool // see DeleteLiterally
	exceedsAtomic bool // the store has refused to delete all matches in one transaction

	// These are only for a reviewedDeleter.
	verdict *gain.Verdict // nil if all matches are deleted
	hold    *hold         // nil if the verdict holds at any revision
	first   store.Revision
	last    replica.Result
}

func (s *Runner) newDeleter(t Target, tx store.Transaction, progress func(backend.Written) error) *deleter {
	done := backend.Written{What: "deleted", Next: "repeat the call to delete the rest"}
	d := &deleter{sequence: sequence{Runner: s, target: t, done: done, progress: progress}, filters: filtersOf(&tx), next: tx}
	d.next.Deletes = nil
	return d
}

func (d *deleter) deleteAtOnce(ctx context.Context, tx store.Transaction, key string) error {
	result, err := d.ProposeKeyed(ctx, tx, key)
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
	return p, d.listAt(ctx, snap, &p.Change, nil, nil)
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
	write := func(ctx context.Context, part []store.Update, _ bool) error {
		return d.deletePart(ctx, part, false, "")
	}
	return Change{Operation: d.operation(), Target: d.target, PartSize: min(d.Limits.Delete, DefaultPartSize), Write: write, sequence: &d.sequence, literal: d.literal}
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

func (d *deleter) deletePart(ctx context.Context, part []store.Update, last bool, key string) error {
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
		tx.PartOf = append(tx.PartOf, store.Deletion{Filter: f, More: !last})
	}
	result, err := d.proposePart(ctx, tx, key)
	if err != nil {
		return err
	}
	d.next.Preconditions = nil
	d.first = cmp.Or(d.first, result.Revision)
	if expired > 0 && result.Unchanged > 0 { // the leader may have removed them since they were listed
		expired = d.expiredIn(ctx, result.Revision, now, expired)
	}
	return d.committed(ctx, result, max(result.Deleted-expired, 0))
}

// proposePart uses key, which may be "", only in a sequence without keys of its own.
func (d *deleter) proposePart(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	if !d.keyless {
		return d.propose(ctx, tx)
	}
	return d.commitHeld(ctx, d.hold, tx, key)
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

// listAt sets the updates and the revision of a change. It adds them to a summary, and omits what keeps
// selects, unless those are nil.
func (d *deleter) listAt(ctx context.Context, snap *replica.Snapshot, c *Change, summary *bulk.Summary, keeps func(*engine.Relationship) bool) error {
	c.At = snap.Revision()
	c.Updates = d.NewSpool(store.Delete)
	count := d.summarizeDelete(summary)
	inStore := d.target.Store() != nil
	err := eachMatch(ctx, snap, d.filters, func(r engine.Relationship) error {
		if keeps != nil && keeps(&r) {
			return nil
		}
		u := store.Update{Op: store.Delete, Relationship: r}
		if inStore {
			if err := d.checkOwner(&u); err != nil {
				return err
			}
		}
		if err := c.Updates.Add(u); err != nil || summary == nil {
			return err
		}
		return count(r)
	})
	if err != nil {
		c.Updates.Close()
	}
	return err
}

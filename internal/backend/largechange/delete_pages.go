package largechange

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// DeletePage deletes the next matches of a partial delete, in a safe order. The caller has asked
// for all of them, so a page exceeds the limit if its matches must be deleted together.
func (s *Runner) DeletePage(ctx context.Context, tx store.Transaction) (_ backend.Written, more bool, err error) {
	d := s.newDeleter(tx, nil)
	if free, err := d.allowsAnyOrder(ctx); err != nil {
		return d.done, false, err
	} else if free {
		more, err = d.deleteMatching(ctx, tx.Deletes[0].Limit, true)
		return d.done, more, err
	}
	// A review reads all matches, so it is made only as often as a plan is.
	if !d.pages.has(pageRequest(d.filters, tx.Deletes[0].Limit)) {
		if err := d.review(ctx, tx, apiconv.Header(ctx, headers.IdempotencyKey)); err != nil {
			return d.done, false, err
		}
	}
	if d.verdict.Limits() { // pages would never get past the kept matches
		done, err := d.deleteListed(ctx, tx, "", false)
		return done, false, err
	}
	more, err = d.deleteOrderedPage(ctx, tx.Deletes[0].Limit)
	return d.done, more, err
}

// deleteOrderedPage proposes two transactions. The first deletes the last page, and otherwise only
// ties the idempotency key to the request. The second is the next page of whichever plan this node
// has, so a repeated call must not propose it again.
func (d *deleter) deleteOrderedPage(ctx context.Context, limit int) (more bool, _ error) {
	more, err := d.deleteMatching(ctx, limit, false)
	if err != nil || !more {
		return false, err
	}
	key := d.key(ctx)
	if d.addEarlierResult(ctx, key) {
		return true, nil
	}
	more, err = d.deleteNextPage(ctx, limit)
	if _, reused := errors.AsType[*replica.RetryMismatchError](err); reused && d.addEarlierResult(ctx, key) {
		return true, nil // the earlier call was still running
	}
	return more, err
}

// addEarlierResult reports whether an earlier call has committed a page under the key.
func (d *deleter) addEarlierResult(ctx context.Context, key string) bool {
	if key == "" {
		return false
	}
	result, ok := d.Replica.ResultOf(backend.CallerName(ctx), key)
	if ok {
		// The first response did not count expired relationships either.
		d.done.Add(result, result.Deleted-d.expiredIn(ctx, result.Revision, result.Time, 0))
	}
	return ok
}

func (d *deleter) deleteNextPage(ctx context.Context, limit int) (more bool, _ error) {
	var part []store.Update
	var err error
	p := d.pages.take(pageRequest(d.filters, limit))
	if p != nil {
		part, err = d.resume(ctx, p)
		if err != nil || len(part) == 0 {
			d.pages.discard(p)
			p = nil
		}
	}
	if p == nil {
		p, err = d.planPages(ctx, limit)
		if err != nil {
			return false, err
		}
		if p.refusal != nil {
			p.Close()
			return false, d.deleteAtOnce(ctx, p.refusal)
		}
		part, err = p.Next()
	}
	if err == nil {
		err = d.deletePart(ctx, part, false)
	}
	if err != nil || p.Remaining <= limit || !d.pages.put(p, pagedBudget(d.Limits)) {
		d.pages.discard(p)
	}
	return true, err
}

func (d *deleter) planPages(ctx context.Context, limit int) (*pagedDelete, error) {
	snap, err := d.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	c := Change{Operation: d.operation(), PartSize: limit, paged: true}
	if err := d.listAt(ctx, snap, &c, nil); err != nil {
		return nil, err
	}
	plan, err := d.planChange(ctx, &c)
	if err != nil {
		return nil, err
	}
	p := &pagedDelete{changePlan: plan, request: pageRequest(d.filters, limit), listed: c.At}
	if plan.refusal != nil {
		return p, nil
	}
	memory, spooled, err := plan.Park()
	if err != nil {
		plan.Close()
		return nil, err
	}
	p.bytes = pagedDeleteBytes + memory + spooled/pagedDiskFactor
	return p, nil
}

// deleteAtOnce deletes by the filters, whose limit can exceed that of listed updates, as it does
// while the cluster version is held.
func (d *deleter) deleteAtOnce(ctx context.Context, refusal error) error {
	tooMany, err := d.deleteMatching(ctx, d.Limits.Delete, false)
	if tooMany {
		return reason.OrderRefusal("%v. A delete without optional_limit can suspend the affected permissions, with --suspend (the header %s: true)", refusal, headers.Suspend)
	}
	return err
}

// resume returns the next page of a plan, or none if the plan is outdated.
func (d *deleter) resume(ctx context.Context, p *pagedDelete) (part []store.Update, _ error) {
	if len(p.Suspended) > 0 && !backend.Unordered(ctx) { // another caller has waived the order
		return nil, nil
	}
	snap, err := d.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	valid, err := d.stillValid(ctx, p.changePlan)
	if !valid || !d.collectLate(ctx, snap, p) {
		return nil, err
	}
	for len(part) == 0 && p.Remaining > 0 {
		part, err = p.Next()
		if err == nil {
			part, err = stillStored(snap, part)
		}
		if err != nil {
			return nil, err
		}
	}
	if p.late != nil && !p.late.permit(p.Schemas[0], part) {
		return nil, nil
	}
	return part, nil
}

// stillStored returns the relationships of a page as they are now. Another member may have served
// the page, or a write may have renewed an expiration.
func stillStored(snap *replica.Snapshot, page []store.Update) ([]store.Update, error) {
	rest := page[:0]
	for _, u := range page {
		trait, stored, err := snap.Find(u.Relationship.Resource, u.Relationship.Relation, u.Relationship.Subject)
		if err != nil {
			return nil, err
		}
		if stored {
			u.Relationship.Trait = trait
			rest = append(rest, u)
		}
	}
	return rest, nil
}

// collectLate notes the matches that were written since the last page. It returns false if they are
// unknown, or so many that they pay for a new plan.
func (d *deleter) collectLate(ctx context.Context, snap *replica.Snapshot, p *pagedDelete) bool {
	selector := store.Select(d.filters...)
	for r, err := range snap.Records(ctx, p.listed, backend.Pause) {
		if err != nil {
			return false
		}
		if counts := r.Count(selector); counts[store.Create]+counts[store.Touch] == 0 {
			continue
		}
		if p.late == nil {
			p.late = newLateMatches(p.Schemas[0])
		}
		for c := range r.Changes(selector) {
			if c.Op != store.Delete {
				p.late.add(&c.Relationship)
			}
		}
		if p.late.objects() > p.Remaining {
			return false
		}
	}
	p.listed = snap.Revision()
	return true
}

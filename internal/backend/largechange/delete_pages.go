package largechange

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// deletePage deletes the next matches of a partial delete. As in SpiceDB, a page has as many as the limit
// says, because clients may take a short one for the last. Pages follow the safe order, but may
// separate what that would delete together, unless a constraint connects it.
func (d *deleter) deletePage(ctx context.Context, limit int) (more bool, _ error) {
	free, err := d.allowsAnyOrder(ctx)
	if err != nil {
		return false, err
	}
	if free {
		return d.deleteMatching(ctx, limit, true)
	}
	return d.deleteOrderedPage(ctx, limit)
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
		part, err = p.Next()
	}
	if err == nil {
		err = d.deletePart(ctx, part, false, "")
	}
	if err != nil || p.Remaining+len(p.surplus) <= limit || !d.pages.put(p, pagedBudget(d.Limits)) {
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
	state, err := d.SuspensionAt(snap)
	if err != nil {
		return nil, err
	}
	c := Change{Operation: d.operation(), PartSize: limit, paged: true, exact: !d.mayBeConstrained(state.Original), literal: true}
	if err := d.listAt(ctx, snap, &c, nil, nil); err != nil {
		return nil, err
	}
	plan, err := d.planChange(ctx, &c)
	if err != nil {
		return nil, err
	}
	p := &pagedDelete{changePlan: plan, request: pageRequest(d.filters, limit), listed: c.At}
	memory, spooled, err := plan.Park()
	if err != nil {
		plan.Close()
		return nil, err
	}
	p.bytes = pagedDeleteBytes + memory + spooled/pagedDiskFactor
	return p, nil
}

// mayBeConstrained reports whether a constraint can require a match.
func (d *deleter) mayBeConstrained(s *schema.Schema) bool {
	return slices.ContainsFunc(s.Types(), func(t *schema.Type) bool {
		selects := func(f store.Filter) bool { return f.ResourceType == "" || f.ResourceType == t.Name }
		return requiresRelationship(t) && slices.ContainsFunc(d.filters, selects)
	})
}

// resume returns the next page of a plan, or none if the plan is outdated.
func (d *deleter) resume(ctx context.Context, p *pagedDelete) (part []store.Update, _ error) {
	snap, err := d.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	valid, err := d.stillValid(ctx, p.changePlan)
	if !valid || !d.collectLate(ctx, snap, p) {
		return nil, err
	}
	part, err = p.nextStored(snap)
	if err != nil {
		return nil, err
	}
	if p.late != nil && !p.late.permit(p.Schemas[0], part) {
		return nil, nil
	}
	return part, nil
}

// nextStored returns the next page without the matches that others have deleted. An exact one is filled up.
func (p *pagedDelete) nextStored(snap *replica.Snapshot) ([]store.Update, error) {
	page, err := stillStored(snap, p.surplus)
	for err == nil && p.Remaining > 0 && (len(page) == 0 || (p.Exact && len(page) < p.PartSize)) {
		var part []store.Update
		part, err = p.Next()
		if err == nil {
			part, err = stillStored(snap, part)
		}
		page = append(page, part...)
	}
	p.surplus = nil
	if p.Exact && len(page) > p.PartSize {
		p.surplus = slices.Clone(page[p.PartSize:])
		page = page[:p.PartSize]
	}
	return page, err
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

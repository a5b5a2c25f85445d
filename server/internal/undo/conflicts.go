package undo

import (
	"cmp"
	"context"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/spool"
)

// trackUnchanged treats the ineffective updates of a revision as conflicts.
func (p *Plan) trackUnchanged(r *Record, by cause) {
	// Naming a relationship does not repeat a delete by filter, so it is a separate decision.
	repeats := p.namingActors[r.Actor] || p.actors[r.Actor] && len(r.Deletions()) > 0
	if p.selection.selectsRequests(r, repeats) {
		return
	}
	for key := range r.Unchanged(p.tracked) {
		p.keepState(r, by, append(p.config.Moves.Aliases(key), key)...)
	}
}

// keepState records that a revision named relationships without changing them.
func (p *Plan) keepState(r *Record, by cause, keys ...engine.Relationship) {
	for _, key := range keys {
		if e := p.findAt(key, r.Revision); e != nil && (e.have.stored || !p.isUndo(r)) {
			p.request(e, e.have, by)
			p.save(e)
		}
	}
}

// isUndo reports whether a revision was written by any run of this undo.
func (p *Plan) isUndo(r *Record) bool { return r.Metadata[metadataKey] == p.revisions }

// request records that an unselected revision asked for a state. The caller saves e.
func (p *Plan) request(e *entry, to state, by cause) {
	if !to.equal(e.want) && !e.moved {
		p.unsettled = p.unsettled || !e.other.exists() || !to.equal(e.have)
		e.other = later(e.other, by)
	}
	// If the mistake replaced one role by another, revoking the new one also revokes the old.
	if !e.want.stored && p.grants(&e.key, effect.Add) && (!to.stored || e.have.action(to, time.UnixMilli(by.millis))&effect.Remove != 0) {
		p.unsettled = true
		for replaced := range p.between(e.key.Resource, e.key.Subject.Object) {
			if replaced.want.stored {
				replaced.revoked = later(replaced.revoked, by)
				p.save(replaced)
			}
		}
	}
}

// grants reports whether an action on a relationship can grant access.
func (p *Plan) grants(r *engine.Relationship, a effect.Action) bool {
	k := effect.KindOf(r)
	return a&effect.Add != 0 && (p.granting[k] || !p.excluding[k]) || a&effect.Remove != 0 && p.excluding[k]
}

func (p *Plan) willGrant(e *entry, now time.Time) bool {
	return e.next(now).writes() && p.grants(&e.key, e.have.action(e.want, now))
}

// settle also skips the updates that would grant wrongly because of the conflicts, the exclusions
// and the filter.
func (p *Plan) settle(ctx context.Context, src Source) error {
	if !p.unsettled {
		return nil
	}
	p.unsettled = false
	now := p.config.Now()
	pending := false // a grant remains
	var by cause     // of a skipped revocation
	for e := range p.selected {
		if e.revoked.exists() && p.willGrant(e, now) {
			e.other = e.revoked
			p.save(e)
		}
		pending = pending || p.willGrant(e, now)
		if e.next(now).skips() && p.grants(&e.key, e.want.action(e.have, now)) {
			by = cmp.Or(e.other, by, p.exclusion())
		}
	}
	by = cmp.Or(by, p.omitted.by)
	for distance := 0; by.exists() && pending; distance++ {
		var err error
		pending, err = p.skipWrongGrants(ctx, src, distance, by, now)
		if err != nil {
			return err
		}
	}
	return p.Err()
}

// skipWrongGrants skips the grants within a distance of wrong gains, and reports whether the
// remaining ones must be compared again.
func (p *Plan) skipWrongGrants(ctx context.Context, src Source, distance int, by cause, now time.Time) (again bool, _ error) {
	p.comparisons++
	g := &gains{plan: p, objects: spool.NewTable(p.scratch), subjectTypes: map[string]bool{}}
	defer func() { _ = g.objects.Close() }() // its content is no longer needed
	if err := p.findGains(ctx, src, g, now); err != nil || len(g.subjectTypes) == 0 {
		return false, err
	}
	g.objects.Seal(p.pause)
	for e := range p.selected {
		if !p.willGrant(e, now) {
			continue
		}
		if !g.suspects(e, distance, now) {
			again = true
			continue
		}
		e.other = by
		p.save(e)
	}
	p.fail(g.objects.Err())
	return again, p.Err()
}

package undo

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
)

// isUndo reports whether a revision was written by any run of this undo.
func (p *Plan) isUndo(r *Record) bool { return r.Metadata[metadataKey] == p.revisions }

// supersedes reports whether a revision is an earlier undo of only some of the selected revisions.
// Without these, it would have written nothing. It needs a label, because any client can write metadata.
func (p *Plan) supersedes(r *Record) bool {
	if r.Label.ID == 0 || r.Revision > p.plannedAt || p.selection.Actor != "" || p.isUndo(r) {
		return false
	}
	text, _ := r.Metadata[metadataKey].(string)
	named := parseRevisions(text)
	return named != nil && slices.Equal(mergeRanges(append(named, p.selection.Ranges...)), p.selection.Ranges)
}

// decidesNothing reports whether a revision that is not omitted is only observed.
func (p *Plan) decidesNothing(r *Record) bool {
	return p.canceled.has(r.Revision) || p.supersedes(r) || p.repeatsWithoutEffect(r)
}

// repeatsWithoutEffect reports whether a revision is a later run of a selected replacement or cascade
// that changed nothing. It belongs to the mistake, whichever key ran it: a scheduled job repeats its
// input until somebody stops it. commands_reruns.go has the stricter rule for imports and deletes.
func (p *Plan) repeatsWithoutEffect(r *Record) bool {
	return (r.Len == 0 && r.Label.First && p.hasSelectedInput(r)) || p.reruns.has(r.Revision)
}

// hasSelectedInput reports whether a revision follows a selected replacement or cascade with the same
// input, which the label identifies.
func (p *Plan) hasSelectedInput(r *Record) bool {
	selected, found := p.commands.wanted[r.Label.ID]
	return found && r.Revision > selected && len(r.deletions()) > 0
}

// ignoresRequests reports whether the requests without effect of a revision belong to the mistake.
// A revision that changed nothing is not listed, so a range alone does not select it: it may be a
// revocation that the mistake had anticipated.
func (p *Plan) ignoresRequests(r *Record) bool {
	part, isPart := p.commands.find(r.Revision)
	if part.implied || p.isUndo(r) || p.repeatsWithoutEffect(r) {
		return true
	}
	s := &p.selection
	return s.covers(r) && (isPart || (s.Ineffective && p.actors[r.Actor]) || s.single[r.Revision] || s.selects(r))
}

// hasCovered reports whether any entry may be a conflict.
func (p *Plan) hasCovered() bool { return p.lastCover != 0 }

// noteCovered is the replay's covered.
func (p *Plan) noteCovered(e *entry, was state, by cause) {
	p.lastCover = max(p.lastCover, by.revision)
	if !e.other.exists() || !was.equal(e.have) {
		p.unsettled = true
	}
	if e.matches && !e.other.exists() && !was.equal(e.want) {
		p.Revised = true
	}
	if p.mayRepeat(by) {
		p.doubtful = true
	}
	if _, isPart := p.commands.find(by.revision); isPart {
		p.splitsCommand = true
	}
	// If the mistake replaced one role by another, revoking the new one also revokes the old.
	revokes := !e.have.stored || was.action(e.have, time.UnixMilli(by.millis))&effect.Remove != 0
	if e.want.stored || !revokes || !p.grants(&e.key, effect.Add) {
		return
	}
	for replaced := range p.between(e.key.Resource, e.key.Subject.Object) {
		if replaced.want.stored {
			replaced.revoked = later(replaced.revoked, by)
			p.save(replaced)
			p.unsettled = true
		}
	}
}

// mayRepeat reports whether a cause may be a repetition of the mistake: it lies in the selection,
// and its actor has made a selected change. Anybody else's request is a decision.
func (p *Plan) mayRepeat(by cause) bool {
	author := p.author(by)
	return p.actors[author.actor] && p.selection.includes(by.revision, author)
}

// isUndecided is the replay's undecided.
func (p *Plan) isUndecided(by cause) bool { return p.mayRepeat(by) || p.reverted.has(by.revision) }

// restrictUndecided keeps an undecided revision from protecting mistaken access. If a possible
// repetition was a decision, it would have had an effect without the mistake, and the range would select it.
func (p *Plan) restrictUndecided() {
	if !p.doubtful && len(p.reverted.ranges) == 0 {
		return
	}
	now := p.config.Now()
	var relation []byte // the entries of each are adjacent
	replaced := false
	for e := range p.selected {
		undecided := e.next(now) == Conflicted && !e.moved && !e.disputed && p.isUndecided(e.other)
		if !undecided || p.grants(&e.key, e.have.action(e.want, now)) {
			continue
		}
		if prefix := relationKey(e.key); !bytes.Equal(prefix, relation) {
			relation = prefix
			replaced = p.revertedBlocksGrant(relation, now)
		}
		if !replaced {
			e.other = cause{}
			p.save(e)
		}
	}
}

// revertedBlocksGrant reports whether a reverted revision keeps a grant from being restored in one
// relation of a resource. Deleting the administrator who replaced that one could leave none.
func (p *Plan) revertedBlocksGrant(relation []byte, now time.Time) bool {
	for e := range p.scan(relation, "") {
		if p.reverted.has(e.other.revision) && !e.have.alive(now) && e.want.alive(now) && p.grants(&e.key, effect.Add) {
			return true
		}
	}
	return false
}

// grants reports whether an action on a relationship can grant access.
func (p *Plan) grants(r *engine.Relationship, a effect.Action) bool {
	k := effect.KindOf(r)
	return (a&effect.Add != 0 && (p.granting[k] || !p.excluding[k])) || (a&effect.Remove != 0 && p.excluding[k])
}

func (p *Plan) willGrant(e *entry, now time.Time) bool {
	return e.next(now).writes() && p.grants(&e.key, e.have.action(e.want, now))
}

// settle skips the roles whose replacements were revoked, the grants of leavers and on orphans, and
// all grants of an unsafe partial undo.
func (p *Plan) settle(ctx context.Context, src Source) error {
	if !p.unsettled {
		return nil
	}
	p.unsettled = false
	now := p.config.Now()
	p.skipLeavers(src, now)
	grants := false
	for e := range p.selected {
		if e.revoked.exists() && p.willGrant(e, now) {
			e.other = e.revoked
			p.trimmed = true
			p.Revised = true
			p.save(e)
		}
		p.withholds = p.withholds || p.skipsRestriction(e, now)
		grants = grants || p.willGrant(e, now)
	}
	if err := p.checkRemainders(); err != nil || !grants {
		return err
	}
	err := p.checkSafety(ctx, src, now)
	if err == nil && p.Unsafe == nil && p.skipOrphans(ctx, src, now) { // an unsafe plan has the better advice
		err = p.checkSafety(ctx, src, now)
	}
	if err != nil || p.Unsafe == nil {
		return err
	}
	p.Revised = true
	p.skipUnsafe(func(e *entry) bool { return p.willGrant(e, now) })
	return nil
}

// withhold turns an update into a conflict, although no later command has covered it.
func (p *Plan) withhold(e *entry, by cause, now time.Time) {
	e.other = by
	p.withholds = p.withholds || p.skipsRestriction(e, now)
	p.trimmed = true
	p.Revised = true
	p.save(e)
}

// SkipAll makes an unsafe plan write nothing, for when its revocations alone violate a constraint.
func (p *Plan) SkipAll() {
	now := p.config.Now()
	p.skipUnsafe(func(e *entry) bool { return e.next(now).writes() })
}

func (p *Plan) skipUnsafe(skips func(*entry) bool) {
	for e := range p.selected {
		if skips(e) {
			e.other = p.first
			e.unsafe = true
			p.trimmed = true
			p.save(e)
		}
	}
}

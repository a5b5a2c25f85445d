package undo

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/effect"
)

// The revisions of a standing undo leave the history before those that overlapped it. The joint undo
// then cannot be computed, so the record also names the overlapping revisions.

// maxOverlaps bounds the ranges of each list in a record. The last one spans all that remain.
const maxOverlaps = 500

// overlapsOf returns the revisions that last covered some entries, in the form of Selection.Revisions.
func (p *Plan) overlapsOf(matches func(*entry) bool) string {
	var causes related
	causes.add(p.causesOf(func(e *entry) bool { return !e.unsafe && matches(e) }))
	s := Selection{Ranges: causes.ranges}
	if len(s.Ranges) > maxOverlaps {
		s.Ranges[maxOverlaps-1].Last = s.Ranges[len(s.Ranges)-1].Last
		s.Ranges = s.Ranges[:maxOverlaps]
	}
	return s.Revisions()
}

func (p *Plan) skipsBan(e *entry) bool {
	now := p.config.Now()
	return e.next(now) == Conflicted && e.have.action(e.want, now)&effect.Add != 0 && p.excluding[effect.KindOf(&e.key)]
}

// checkExpired sets Expired, and refuses to grant access where an unknown ban is missing.
func (p *Plan) checkExpired() error {
	own := related{p.commands.extend(p.selection.Ranges)}
	isSelected := func(r Range) bool { return own.next(r.First) <= r.Last }
	for _, u := range p.standing {
		if !u.expired || !slices.ContainsFunc(u.overlaps, isSelected) {
			continue
		}
		p.Expired = appendUndo(p.Expired, u)
		if !p.selection.Force && slices.ContainsFunc(u.blockers, isSelected) && len(p.granted()) > 0 {
			return refuse("the undo could restore a grant without its ban: the undo of revision %.200s skipped a ban because of the selected change, "+
				"and that revision is no longer retained; review the gains with --dry-run --force, write the missing bans, and pass --force", u.revisions)
		}
	}
	return nil
}

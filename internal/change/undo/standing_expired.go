package undo

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
)

// The revisions of a standing undo leave the history before those that overlapped it. The joint undo
// then cannot be computed, so the record also names the overlapping revisions and the skipped bans.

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

// maxBanBytes bounds the skipped bans in a record.
const maxBanBytes = 16 << 10

// skippedBans returns nil if they are too many.
func (p *Plan) skippedBans() (keys [][]byte) {
	size := 0
	for e := range p.selected {
		if e.unsafe || !p.skipsBan(e) {
			continue
		}
		key := entryKey(e.key)
		size += len(key)
		if size > maxBanBytes {
			return nil
		}
		keys = append(keys, key)
	}
	return keys
}

// mayNeed reports whether one of skippedBans could limit the plan's grants, and would be missing. One
// with a caveat or an expiration may be narrower than it was, so it counts as missing.
func (p *Plan) mayNeed(src Source, bans [][]byte) bool {
	planned := p.newView(src, p.config.Now())
	relevant := p.newReach(planned, maxRelevant)
	relevant.addGranted(p)
	if len(bans) == 0 {
		return len(relevant.objects) > 0
	}
	relevant.descend()
	return slices.ContainsFunc(bans, func(key []byte) bool {
		ban := splitEntryKey(key)
		trait, stored, err := planned.Find(ban.Resource, ban.Relation, ban.Subject)
		p.fail(err)
		return (!stored || trait != nil) && (relevant.hasAll() || relevant.known[ban.Resource])
	})
}

// checkExpired sets Expired, and refuses to grant access where a skipped ban may be missing.
func (p *Plan) checkExpired(src Source) error {
	own := related{p.commands.extend(p.selection.Ranges)}
	isSelected := func(r Range) bool { return own.next(r.First) <= r.Last }
	for _, u := range p.standing {
		if !u.expired || !slices.ContainsFunc(u.overlaps, isSelected) {
			continue
		}
		p.Expired = appendUndo(p.Expired, u)
		if !p.selection.Force && slices.ContainsFunc(u.blockers, isSelected) && p.mayNeed(src, u.bans) {
			return refuse("the undo could restore a grant without its ban: the undo of revision %.200s skipped a ban because of the selected change, "+
				"and that revision is no longer retained; review the gains with --dry-run --force, write the missing bans, and pass --force", u.revisions)
		}
	}
	return nil
}

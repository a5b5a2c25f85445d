package undo

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// A later command decides what it covers only as long as it stands. Suppose that it deleted a
// document, whose ban the mistake had already removed. If it is then undone, or never finishes, the
// document keeps its grants, so nobody has decided to lift that ban.
//
//   - A cascade or replacement whose changes were all undone, without a filter, actor or exclusion, is
//     *canceled*. Neither it nor its undo decides anything, so an earlier deployment is undone whole.
//   - Another kind of command whose changes were all undone is *reverted*. Neither it nor its undo
//     prevents an update that only restricts access. They still prevent grants, because that undo may
//     have spared a revocation.
//   - Any other that an undo names, that undo itself, and an unfinished command are *uncertain*. They
//     remain conflicts, but the plan must also be safe without them.
//   - So is the delete of a resource that was already gone, or had lost its links. Had it still had
//     them, a cascade would have deleted the grants that its bans restrict.
//
// Finding them reads the head of every later record, so retractions_search.go first rules out the
// usual conflicts.

// retractions has the undos and the commands that follow the beginning of a selection.
type retractions struct {
	seen      store.Revision
	undos     map[string]*laterUndo        // by their metadata
	open      map[uint64]*labeledRun       // unfinished commands, by label
	finished  [][]Range                    // the revisions of each finished one that has several
	original  map[changeKey]store.Revision // the end of the last run that changed something
	repeated  map[store.Revision][]Range   // such a revision and the ends of its repetitions
	redundant []Range                      // the deletes of resources that were already gone
	uncertain related                      // includes the reverted revisions
}

type laterUndo struct {
	named   related
	own     []Range
	changes int
	label   uint64 // of its last revision
}

func newRetractions(after store.Revision) retractions {
	return retractions{
		seen: after, undos: map[string]*laterUndo{}, open: map[uint64]*labeledRun{},
		original: map[changeKey]store.Revision{}, repeated: map[store.Revision][]Range{},
	}
}

// readUndos passes the records that t has not seen to add, except those of this undo.
func (p *Plan) readUndos(ctx context.Context, src Source, t *retractions) error {
	for reader, err := range src.Records(ctx, t.seen, p.config.Pause) {
		if err != nil {
			return err
		}
		r := &Record{RecordReader: reader}
		if revisions, _ := reader.Metadata()[metadataKey].(string); revisions != p.revisions {
			t.add(r, revisions)
		}
		if p.deletesMissingResource(r) {
			t.redundant = append(t.redundant, Range{r.Revision, r.Revision})
		}
		if err := reader.Err(); err != nil {
			return err
		}
		t.seen = reader.Revision
	}
	return nil
}

// deletesMissingResource reports whether a revision covers whole resources that may have been gone: it
// has changed nothing, repeats the mistake, or deletes a parent whose links the mistake may have
// removed. A ban that is lifted by its name, relation or subject, or by a new list, is a decision.
func (p *Plan) deletesMissingResource(r *Record) bool {
	var resources, parents, subjects bool
	for _, d := range r.deletions() {
		if f := d.Filter; f.Relation == "" && f.Subject == nil && p.kinds[f.ResourceType] != nil {
			resources = true
			parents = parents || p.hasSubjectType(f.ResourceType)
		}
		subjects = subjects || d.Filter.Subject != nil
	}
	replaces := r.Label.ID != 0 && !subjects // a cascade has a label too
	return (resources && (r.Len == 0 || p.hasSelectedInput(r))) || (parents && !replaces)
}

// readRetractions brings p.retractions up to date.
func (p *Plan) readRetractions(ctx context.Context, src Source) error {
	t := &p.retractions
	if t.undos == nil {
		*t = newRetractions(p.first.revision)
	}
	if err := p.readUndos(ctx, src, t); err != nil {
		return err
	}
	uncertain := append(slices.Concat(t.unfinished()...), t.redundant...)
	for _, u := range t.undos {
		uncertain = append(uncertain, slices.Concat(u.named.ranges, u.own, t.partsOf(u.named).ranges)...)
	}
	t.uncertain = related{mergeRanges(uncertain)}
	return nil
}

// add takes records in ascending order. undoes is empty unless the record is an undo.
func (t *retractions) add(r *Record, undoes string) {
	revision := Range{r.Revision, r.Revision}
	if named := parseRevisions(undoes); named != nil {
		u := t.undos[undoes]
		if u == nil {
			u = &laterUndo{named: related{named}}
			t.undos[undoes] = u
		}
		u.own = append(u.own, revision)
		u.changes += r.Len
		u.label = r.Label.ID
	}
	l := r.label()
	if l.ID == 0 && l.ChangeID == 0 {
		return
	}
	run := cmp.Or(t.open[l.ID], &labeledRun{})
	run.append(r.RecordReader, l)
	if l.More {
		t.open[l.ID] = run
		return
	}
	delete(t.open, l.ID)
	t.finish(run, r.Revision)
}

// finish follows the rule of commands_repeated.go.
func (t *retractions) finish(run *labeledRun, end store.Revision) {
	if len(run.parts) > 1 {
		t.finished = append(t.finished, run.revisions())
	}
	if run.key != 0 && run.changed {
		t.original[run.key] = end
	} else if original := t.original[run.key]; original != 0 {
		t.repeated[original] = append(t.repeated[original], Range{original, original}, Range{end, end})
	}
}

func (t *retractions) unfinished() (all [][]Range) {
	for _, run := range t.open {
		all = append(all, run.revisions())
	}
	return all
}

// partsOf returns the revisions of those commands of several transactions that are named in part.
func (t *retractions) partsOf(named related) (parts related) {
	groups := slices.Concat(t.finished, t.unfinished(), slices.Collect(maps.Values(t.repeated)))
	for found := named; len(found.ranges) > 0; { // labels and change IDs lead to each other
		var next []Range
		for i, revisions := range groups {
			if found.hasAny(revisions) {
				next = append(next, revisions...)
				groups[i] = nil
			}
		}
		parts.add(nil, next...)
		found = related{mergeRanges(next)}
	}
	return parts
}

func (u *laterUndo) namesAny(revisions []Range) bool { return u.named.hasAny(revisions) }

func (t *retractions) isUndone(u *laterUndo) bool {
	for _, other := range t.undos {
		if other.namesAny(u.own) {
			return true
		}
	}
	return false
}

func (t *retractions) isRedo(u *laterUndo) bool {
	for _, other := range t.undos {
		if u.namesAny(other.own) {
			return true
		}
	}
	return false
}

// reversals are the revisions whose changes have all been undone, and their undos.
type reversals struct {
	reverted related
	canceled related
}

func (v *reversals) hasReversed(rev store.Revision) bool {
	return v.reverted.has(rev) || v.canceled.has(rev)
}

// reversal is what one undo has reversed.
type reversal struct {
	revisions []store.Revision
	replaces  bool // any is of a cascade or a replacement
	unlabeled bool // any is a small write or a delete by filter
}

// findReversals returns none if they would resolve no conflict.
func (p *Plan) findReversals(ctx context.Context, src Source) (v reversals, _ error) {
	if !p.hasCovered() {
		return reversals{}, nil
	}
	now := p.config.Now()
	causes := p.causesOf(func(e *entry) bool {
		return p.skipsRestriction(e, now) || (e.next(now) == Conflicted && p.labeled[e.other.revision])
	})
	if found, err := p.searchRetractions(ctx, src, causes); !found {
		return reversals{}, err
	}
	for named, u := range p.retractions.undos {
		r, err := p.reversedBy(ctx, src, named, u)
		if err != nil {
			return reversals{}, err
		}
		switch {
		case len(r.revisions) == 0:
		case !r.replaces:
			v.reverted.add(r.revisions, u.own...)
		case !r.unlabeled && p.unrestricted(named, u) != nil:
			v.canceled.add(r.revisions, u.own...)
		}
	}
	if !slices.ContainsFunc(causes, v.hasReversed) {
		return reversals{}, nil
	}
	return v, nil
}

// unrestricted returns the selection of an undo without a filter, actor or exclusion, or else nil. It
// relies on the label, because any client can write the metadata of an undo.
func (p *Plan) unrestricted(revisions string, u *laterUndo) *Selection {
	for _, whole := range []bool{false, true} {
		s := &Selection{Ranges: u.named.ranges, Whole: whole}
		if p.config.LabelOf != nil && p.config.LabelOf(s.identity(revisions)) == u.label {
			return s
		}
	}
	return nil
}

// reversedBy is empty unless an undo has reversed all changes of the commands that it names. Unless it
// has inherited bans, each of its own changes reverses one, so their numbers show that. For a cascade or
// replacement, a record may show instead that it has skipped only what later commands had decided.
func (p *Plan) reversedBy(ctx context.Context, src Source, named string, u *laterUndo) (v reversal, _ error) {
	t := &p.retractions
	if u.named.ranges[0].First <= p.first.revision || t.isUndone(u) {
		return reversal{}, nil
	}
	record, err := p.finishedRecord(ctx, src, named, u)
	if err != nil {
		return reversal{}, err
	}
	parts := t.partsOf(u.named)
	all := related{mergeRanges(slices.Concat(u.named.ranges, parts.ranges))}
	remaining := u.changes
	for r, err := range all.records(ctx, src, p.config, p.first.revision, u.own[0].First-1) {
		if err != nil {
			return reversal{}, err
		}
		if r.Expiry || (r.Len == 0 && !parts.has(r.Revision)) {
			continue
		}
		remaining -= r.Len
		if (record == nil && remaining < 0) || (record != nil && r.Len > 0 && !record.omits(NewRecord(r, p.config.Namespace))) {
			return reversal{}, nil
		}
		v.revisions = append(v.revisions, r.Revision)
		v.replaces = v.replaces || (r.Label.ID != 0 && len(r.Deletions()) > 0)
		v.unlabeled = v.unlabeled || r.Label.ID == 0
		if err := r.Err(); err != nil {
			return reversal{}, err
		}
	}
	inherits := slices.ContainsFunc(p.standing, func(s *standingUndo) bool { return s.revisions == named && s.inherits })
	if (remaining != 0 || inherits) && (record == nil || !v.replaces) {
		return reversal{}, nil
	}
	return v, nil
}

// skipsRestriction reports whether a conflict prevents an update that can restrict access.
func (p *Plan) skipsRestriction(e *entry, now time.Time) bool {
	return e.next(now) == Conflicted && p.grants(&e.key, e.want.action(e.have, now))
}

// dropUncertain makes a whole undo write the restrictions that only uncertain revisions prevent. It
// reports whether there are any.
func (p *Plan) dropUncertain(ctx context.Context, src Source, whole *replay, now time.Time) (dropped bool, _ error) {
	causes := whole.causesOf(func(e *entry) bool { return p.skipsRestriction(e, now) })
	if found, err := p.searchRetractions(ctx, src, causes); !found {
		return false, err
	}
	for e := range whole.selected {
		if p.skipsRestriction(e, now) && p.retractions.uncertain.has(e.other.revision) {
			e.other = cause{}
			whole.save(e)
			dropped = true
		}
	}
	return dropped, whole.Err()
}

// parseRevisions is the inverse of Selection.Revisions. It returns nil for any other text.
func parseRevisions(text string) (ranges []Range) {
	if text == "" {
		return nil
	}
	for item := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(item, "..")
		if !isRange {
			to = from
		}
		first, errFirst := strconv.ParseUint(from, 10, 64)
		last, errLast := strconv.ParseUint(to, 10, 64)
		if errFirst != nil || errLast != nil || first == 0 || last < first {
			return nil
		}
		ranges = append(ranges, Range{store.Revision(first), store.Revision(last)})
	}
	return mergeRanges(ranges)
}

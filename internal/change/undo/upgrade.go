package undo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/store"
)

// Below cluster version 10, nothing links the transactions of an import, a replacement or a cascade.
// Selection.Whole cannot find them, and a partial undo may restore grants without their bans. So it is
// refused where the selection separates a large transaction from its actor's next one, or next large one.
const (
	maxOrdinaryChanges = 1000 // of a write, by default
	maxPartInterval    = time.Minute
	maxPartDistance    = 10_000 // revisions
)

func (p *Plan) checkUnlinked(ctx context.Context, src Source) error {
	s := &p.selection
	floor, _, err := src.Retained()
	if err != nil || s.Ranges[0].First > p.config.Unlabeled {
		return err
	}
	var nearby []Range
	for _, r := range s.Ranges {
		nearby = append(nearby, Range{r.First - min(r.First-1, maxPartDistance), r.Last + maxPartDistance})
	}
	latest := map[string]largeTransaction{} // by actor
	for r, err := range (&related{mergeRanges(nearby)}).records(ctx, src, p.config, floor, p.config.Unlabeled) {
		if err != nil {
			return err
		}
		before := latest[r.Actor]
		isLarge := r.Len > maxOrdinaryChanges
		if r.Len == 0 || r.Expiry || (!isLarge && !before.isLast) || len(r.Deletions()) > 0 { // filters link a delete
			continue
		}
		by := authorOf(r)
		if r.Time.Sub(before.time) < maxPartInterval && s.includes(before.revision, by) != s.includes(r.Revision, by) {
			return refuse("revisions %d and %d may belong to one change, but were written below cluster version 10, which did not record that; "+
				"list them with \"pemba relationship changes\", and undo all revisions of the change without --whole", before.revision, r.Revision)
		}
		before.isLast = false
		if isLarge {
			before = largeTransaction{revision: r.Revision, time: r.Time, isLast: true}
		}
		latest[r.Actor] = before
	}
	return nil
}

type largeTransaction struct {
	revision store.Revision
	time     time.Time
	isLast   bool // its actor has written nothing since
}

// checkLegacy refuses what is unsafe without the requests that cluster version 7 records.
func (p *Plan) checkLegacy() error {
	if !p.Unrecorded {
		return nil
	}
	now := p.config.Now()
	p.Unrecorded = false
	for e := range p.selected {
		p.Unrecorded = p.Unrecorded || p.willGrant(e, now)
	}
	if p.Unrecorded && !p.selection.Force {
		return refuse("the undo could reverse a later revocation, because writes without effect are not recorded below cluster version 7; "+
			"pass --force, and then repeat the revocations and bans made since revision %d", p.selection.Ranges[0].First)
	}
	return nil
}

// Up to 0.12.0, the transactions of an import into a store had no label. Bans came first, so undoing
// only some can lift them. The records show nothing but how the import was cut: one caller only created
// tuples, and each transaction ended where the next tuples no longer fitted. Two imports in a row can
// look like one, so the plan refuses a part, and leaves it to the caller to select the rest.
const (
	importPartSize    = 1000
	maxOrdinaryTuples = 100             // of a Write, by default
	maxSmallInterval  = 2 * time.Second // beside a part that is as small as a Write
	maxListedBytes    = 600             // of the revisions in a refusal, which must fit into a header
)

// checkUnlabeledImports refuses a selection that has only a part of such an import. With Force it accepts
// that, or with Whole too, it selects the rest.
func (p *Plan) checkUnlabeledImports(ctx context.Context, src Source) error {
	s := &p.selection
	if p.config.Namespace == "" || (s.Force && !s.Whole) {
		return nil
	}
	var imports []*unlabeledImport
	err := fromFloor(func() (err error) {
		imports, err = p.findUnlabeledImports(ctx, src)
		return err
	})
	if err != nil {
		return err
	}
	for _, m := range imports {
		parts := m.allParts()
		isSelected := func(w plainWrite) bool { return w.changes > 0 && s.includes(w.revision, m.by) }
		isLeftOut := func(w plainWrite) bool { return w.changes > 0 && !s.includes(w.revision, m.by) }
		if !slices.ContainsFunc(parts, isSelected) || !slices.ContainsFunc(parts, isLeftOut) {
			continue
		}
		if !s.Force {
			return m.refusal(p.config.StoreID)
		}
		if slices.ContainsFunc(parts, func(w plainWrite) bool { return w.isLarge() && isSelected(w) }) {
			s.Ranges = mergeRanges(append(rangesOf(parts), s.Ranges...))
			for _, w := range parts {
				s.single[w.revision] = true
			}
		}
	}
	return nil
}

// plainWrite is a revision without a label that only creates tuples of the store.
type plainWrite struct {
	revision  store.Revision
	time      time.Time
	size      int  // includes the tuples that were already stored
	changes   int  // does not
	bytes     int  // of the tuples with conditions, roughly
	tangled   int  // the tuples that an import may have had to write together with others
	restricts bool // any tuple can restrict access
}

func (w plainWrite) isHeavy() bool { return w.bytes > bulk.PartBytes/2 }

func (w plainWrite) isLarge() bool { return w.size > maxOrdinaryTuples || w.isHeavy() }

// continues reports whether one import could have ended a transaction before w, and not taken more into it.
func (w plainWrite) continues(before plainWrite, within time.Duration) bool {
	wasFull := before.size >= importPartSize || before.isHeavy()
	return w.time.Sub(before.time) < within && (wasFull || before.size+w.tangled > importPartSize)
}

func rangesOf(writes []plainWrite) (ranges []Range) {
	for _, w := range writes {
		ranges = append(ranges, Range{w.revision, w.revision})
	}
	return mergeRanges(ranges)
}

// unlabeledImport has the revisions that are probably one import.
type unlabeledImport struct {
	by    author
	parts []plainWrite

	// A small last part looks like any Write that the caller sent at that time. It is taken to be the
	// largest of those, if there is only one of that size.
	end  plainWrite
	tied bool
}

func (m *unlabeledImport) last() plainWrite { return m.parts[len(m.parts)-1] }

func (m *unlabeledImport) hasSmallEnd() bool { return m.end.size > 0 && !m.tied }

func (m *unlabeledImport) allParts() []plainWrite {
	if m.hasSmallEnd() {
		return append(slices.Clone(m.parts), m.end)
	}
	return m.parts
}

func (m *unlabeledImport) refusal(storeID string) error {
	parts := m.allParts()
	selection := (&Selection{Ranges: rangesOf(parts)}).Revisions()
	if len(selection) > maxListedBytes {
		named := parts[slices.IndexFunc(parts, func(w plainWrite) bool { return w.isLarge() && w.changes > 0 })]
		selection = fmt.Sprint(named.revision, " --whole --force")
	} else if slices.ContainsFunc(parts, func(w plainWrite) bool { return w.changes == 0 }) {
		selection += " --ineffective" // a repeated import must not conflict with its first run
	}
	doubt := ""
	if m.end.size > 0 {
		doubt = fmt.Sprintf(" Check its end with \"pemba relationship changes\": a last part of up to %d tuples looks like an ordinary write.", maxOrdinaryTuples)
	}
	return refuse("%d revisions from %d to %d look like one import by Pemba 0.12.0 or earlier, which did not link them, and undoing only some could lift bans.%s "+
		"If they are separate changes, select yours with --force and without --whole. To undo them all, run: pemba relationship undo %s --store %s",
		len(parts), parts[0].revision, parts[len(parts)-1].revision, doubt, selection, storeID)
}

// importFinder takes records in ascending order.
type importFinder struct {
	plan    *Plan
	tangled map[effect.Kind]bool
	callers map[importCaller]*callerWrites
	imports []*unlabeledImport

	began, now time.Time // of the first record, and of the latest
	until      time.Time // no later record can belong to an import that the selection touches
}

// importCaller is what the transactions of a call have in common.
type importCaller struct {
	author
	changeID uint64
}

type callerWrites struct {
	latest *unlabeledImport // nil before the first
	small  plainWrite       // the last since then
}

// findUnlabeledImports returns at least those that have a selected revision.
func (p *Plan) findUnlabeledImports(ctx context.Context, src Source) ([]*unlabeledImport, error) {
	floor, _, err := src.Retained()
	if err != nil {
		return nil, err
	}
	tangled := p.tangledKinds()
	first := p.FirstRevision()
	for distance := store.Revision(seekDistance); ; distance *= 4 {
		after := max(floor, first-min(first, distance))
		f := &importFinder{plan: p, tangled: tangled, callers: map[importCaller]*callerWrites{}}
		if err := f.read(ctx, src, after, first); err != nil {
			return nil, err
		}
		if after == floor || f.hasBeginnings() {
			err := f.read(ctx, src, first, src.Revision())
			return f.imports, err
		}
	}
}

// tangledKinds returns those whose additions have no safe order among themselves.
func (p *Plan) tangledKinds() map[effect.Kind]bool {
	var classes []effect.Class
	for k := range p.excluding {
		classes = append(classes, effect.Class{Kind: k, Action: effect.Add})
	}
	tangled := map[effect.Kind]bool{}
	for _, phase := range (effect.Model{Schemas: p.config.Schemas}).Order(classes) {
		for _, c := range phase.Classes {
			tangled[c.Kind] = !phase.Free
		}
	}
	return tangled
}

// hasBeginnings reports whether no import that is still running can have begun before the first record.
func (f *importFinder) hasBeginnings() bool {
	earliest := f.now
	for _, m := range f.imports {
		if f.now.Sub(m.last().time) < maxPartInterval && m.parts[0].time.Before(earliest) {
			earliest = m.parts[0].time
		}
	}
	return earliest.Sub(f.began) >= maxPartInterval
}

// read takes the records in (after, last], as far as they can matter.
func (f *importFinder) read(ctx context.Context, src Source, after, last store.Revision) error {
	p := f.plan
	lastSelected := p.selection.Ranges[len(p.selection.Ranges)-1].Last
	for r, err := range (&related{[]Range{{after + 1, last}}}).records(ctx, src, p.config, after, last) {
		if err != nil {
			return err
		}
		if r.Revision > lastSelected && r.Time.After(f.until) {
			break
		}
		if f.began.IsZero() {
			f.began = r.Time
		}
		f.now = r.Time
		if r.Revision <= lastSelected {
			f.waitFor(maxSmallInterval)
		}
		if w := f.plainWrite(r); w.size > 0 {
			m := f.add(importCaller{authorOf(r), r.Label.ChangeID}, w)
			if m != nil && m.parts[0].revision <= lastSelected {
				f.waitFor(maxPartInterval)
			}
		}
		if err := r.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (f *importFinder) waitFor(d time.Duration) {
	if until := f.now.Add(d); until.After(f.until) {
		f.until = until
	}
}

// plainWrite has no size for any other revision.
func (f *importFinder) plainWrite(r *store.RecordReader) plainWrite {
	if r.Label.ID != 0 || r.Schema { // the revision of an imported model cannot be undone
		return plainWrite{}
	}
	tuples := store.Select(store.Filter{Namespace: f.plan.config.Namespace})
	w := plainWrite{revision: r.Revision, time: r.Time}
	for c := range r.Changes(tuples) {
		if c.Op != store.Create {
			return plainWrite{}
		}
		kind := effect.KindOf(&c.Relationship)
		w.changes++
		w.restricts = w.restricts || f.plan.excluding[kind]
		if f.tangled[kind] {
			w.tangled++
		}
		if c.Relationship.Trait != nil {
			w.bytes += len(c.Relationship.String())
		}
	}
	if w.changes < r.Len || len(r.Deletions()) > 0 { // it is another store's, or a replacement
		return plainWrite{}
	}
	w.size = w.changes
	for range r.Unchanged(tuples) {
		w.size++
	}
	return w
}

// add returns the import of a large write, and nil for a small one.
func (f *importFinder) add(by importCaller, w plainWrite) *unlabeledImport {
	caller := f.callers[by]
	if caller == nil {
		caller = &callerWrites{}
		f.callers[by] = caller
	}
	if !w.isLarge() {
		caller.small = w
		if m := caller.latest; m != nil && w.size >= m.end.size && w.continues(m.last(), maxSmallInterval) {
			m.tied = w.size == m.end.size
			m.end = w
		}
		return nil
	}
	// A few bans are a part by themselves if a large group follows. Small groups fill a part exactly instead.
	if caller.small.restricts && w.tangled != importPartSize && w.continues(caller.small, maxSmallInterval) {
		f.addPart(caller, by.author, caller.small)
	}
	f.addPart(caller, by.author, w)
	return caller.latest
}

func (f *importFinder) addPart(caller *callerWrites, by author, w plainWrite) {
	m := caller.latest
	interval := maxPartInterval
	if m != nil && m.hasSmallEnd() { // after a pause, that was the end, and this is another import
		interval = maxSmallInterval
	}
	if m == nil || !w.continues(m.last(), interval) {
		m = &unlabeledImport{by: by}
		f.imports = append(f.imports, m)
	}
	m.parts = append(m.parts, w)
	m.end = plainWrite{}
	*caller = callerWrites{latest: m}
}

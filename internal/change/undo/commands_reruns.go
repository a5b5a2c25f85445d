package undo

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// A scheduled job runs its import or delete until somebody stops it. If those reruns were decisions,
// the undo that the first run printed could never change anything. So a later run belongs to the
// mistake if all of these hold:
//
//   - The selection is one whole command. Among several, one may have been repeated on purpose.
//   - Both runs have a change ID, as those of the command line do. An application's revocation stays.
//   - It has the same actor, covers exactly the same, and has changed nothing.
//   - The command deletes nothing by name.

// coverage identifies what a run has requested.
type coverage struct {
	actor string
	hash  uint64 // of its filters, or else of the relationships that it names
}

// findReruns sets p.reruns.
func (p *Plan) findReruns(ctx context.Context, src Source) error {
	selected := p.onlyCommand()
	if selected == nil {
		return nil
	}
	later, err := p.ineffectiveRunsAfter(ctx, src, selected.parts[len(selected.parts)-1])
	if err != nil || len(later) == 0 {
		return err
	}
	want, repeatable, err := p.coverageOf(ctx, src, selected)
	if err != nil || !repeatable {
		return err
	}
	var revisions []Range
	for _, run := range later {
		got, _, err := p.coverageOf(ctx, src, run)
		if err != nil {
			return err
		}
		if got == want {
			revisions = append(revisions, run.revisions()...)
		}
	}
	p.reruns.add(nil, revisions...)
	return nil
}

// onlyCommand returns the run that has made all selected changes, if it has a change ID, or else nil.
func (p *Plan) onlyCommand() *labeledRun {
	if !p.selection.Whole || len(p.selection.Filters) > 0 {
		return nil
	}
	for _, run := range slices.Concat(p.commands.identified, p.commands.unlabeled) {
		changes := 0
		for _, part := range run.parts {
			changes += part.changes
		}
		if changes == p.changes {
			return run
		}
	}
	return nil
}

// ineffectiveRunsAfter returns the possible reruns. Each covers all entries, so any one leads to them.
func (p *Plan) ineffectiveRunsAfter(ctx context.Context, src Source, last part) ([]*labeledRun, error) {
	var candidates related
	for e := range p.selected {
		revisions, known := src.RequestsFor(last.revision, slices.Values([]engine.Relationship{e.key}), nil)
		candidates.add(revisions, Range{last.revision, known})
		break
	}
	found := newCommands()
	for r, err := range candidates.records(ctx, src, p.config, last.revision, src.Revision()) {
		if err != nil {
			return nil, err
		}
		if r.Len == 0 && r.Label.ChangeID != 0 {
			found.add(&Record{RecordReader: r})
		}
		if err := r.Err(); err != nil {
			return nil, err
		}
	}
	err := fromFloor(func() error { return found.read(ctx, src, p.config) })
	return slices.DeleteFunc(slices.Concat(found.identified, found.unlabeled), func(run *labeledRun) bool { return run.changed }), err
}

func (p *Plan) coverageOf(ctx context.Context, src Source, run *labeledRun) (c coverage, repeatable bool, _ error) {
	c.actor = run.parts[0].author.actor
	all := store.Select(store.Filter{Namespace: p.config.Namespace})
	revisions := related{mergeRanges(run.revisions())}
	for r, err := range revisions.records(ctx, src, p.config, run.parts[0].revision-1, src.Revision()) {
		if err != nil {
			return c, false, err
		}
		if len(r.Deletions()) > 0 {
			c.hash = run.label.ID
			return c, true, r.Err()
		}
		for change := range r.Changes(all) {
			if change.Op == store.Delete {
				return c, false, nil
			}
			c.hash += maphash.Comparable(changeSeed, change.Relationship.Key())
		}
		for key := range r.Unchanged(all) {
			c.hash += maphash.Comparable(changeSeed, key)
		}
		if err := r.Err(); err != nil {
			return c, false, err
		}
	}
	return c, true, nil
}

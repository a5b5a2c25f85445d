package undo

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
)

// A label ends a run with its last transaction. If the client never learned of that one, it repeats
// the command, and only the client knows that this is no new decision. It says so with a change ID.
//
// A run that changes nothing therefore belongs to its actor's previous run with that ID. One that
// changes anything has found other data, and begins a new command: the earlier one may have been a
// rightful revocation, which the undo of this one must keep.

// changeKey identifies an actor and a change ID. The zero value means none.
type changeKey uint64

var changeSeed = maphash.MakeSeed()

func changeKeyOf(r *store.RecordReader) changeKey {
	if r.Label.ChangeID == 0 {
		return 0
	}
	return changeKey(maphash.String(changeSeed, r.Actor) ^ r.Label.ChangeID)
}

// runsWith returns the runs that have a revision with one of some change IDs, oldest first. Unless
// actor is nil, that revision must be by it.
func runsWith(ctx context.Context, src Source, config *Config, ids map[uint64]bool, actor *string) ([]*labeledRun, error) {
	floor, _, err := src.Retained()
	if err != nil {
		return nil, err
	}
	var candidates related
	if len(ids) > maxWantedCommands {
		candidates.addAll()
	} else {
		revisions, known := src.RevisionsLabeled(floor, slices.Collect(maps.Keys(ids)))
		candidates.add(revisions, Range{floor, known})
	}
	found := newCommands()
	for r, err := range candidates.records(ctx, src, config, floor, src.Revision()) {
		if err != nil {
			return nil, err
		}
		if ids[r.Label.ChangeID] && (actor == nil || *actor == r.Actor) {
			found.add(&Record{RecordReader: r})
		}
		if err := r.Err(); err != nil {
			return nil, err
		}
	}
	if err := found.read(ctx, src, config); err != nil {
		return nil, err
	}
	runs := slices.Concat(found.identified, found.unlabeled)
	slices.SortFunc(runs, func(a, b *labeledRun) int { return compareParts(a.parts[0], b.parts[0]) })
	return runs, nil
}

// joinRepetitions extends the parts that read has found.
func (c *commands) joinRepetitions(ctx context.Context, src Source, config *Config) error {
	ids := map[uint64]bool{}
	named := map[store.Revision]bool{} // the first revision of each run
	for _, run := range slices.Concat(c.identified, c.unlabeled) {
		ids[run.changeID] = true
		named[run.parts[0].revision] = true
	}
	if len(ids) == 0 {
		return nil
	}
	runs, err := runsWith(ctx, src, config, ids, nil)
	if err != nil {
		return err
	}
	var joined []part // none is implied, so only a wider selection includes them
	for _, series := range seriesOf(runs) {
		if len(series) == 1 || !slices.ContainsFunc(series, func(run *labeledRun) bool { return named[run.parts[0].revision] }) {
			continue
		}
		for _, run := range series {
			if run.truncated {
				c.truncated = run.parts[0].revision
			}
			if _, known := c.find(run.parts[0].revision); !known {
				joined = append(joined, run.parts...)
			}
		}
	}
	c.parts = append(c.parts, joined...)
	slices.SortFunc(c.parts, compareParts)
	return nil
}

// seriesOf groups each run with its repetitions.
func seriesOf(runs []*labeledRun) (all [][]*labeledRun) {
	latest := map[changeKey]int{}
	for _, run := range runs {
		if i, found := latest[run.key]; found && !run.changed {
			all[i] = append(all[i], run)
		} else {
			latest[run.key] = len(all)
			all = append(all, []*labeledRun{run})
		}
	}
	return all
}

// EndUnfinished ends the interrupted commands that the plan has undone except for excluded subjects.
// Otherwise their next run would continue them, and its undo would restore those subjects too. Call
// it after the last update.
func (p *Plan) EndUnfinished(ctx context.Context, t Target) error {
	if !p.Excludes() || len(p.selection.Filters) > 0 || p.OtherRevisions > 0 || p.Unsafe != nil {
		return nil
	}
	for _, id := range p.commands.unfinished {
		if err := t.Record(ctx, store.Transaction{Label: store.Label{ID: id, First: true}}); err != nil {
			return err
		}
	}
	return nil
}

// Run is a run of a command that has changed something, with its repetitions.
type Run struct {
	Range
	Unfinished bool
	label      store.Label // of its last revision
}

// continuedKey is in the metadata of the empty revision that Run.End returns.
const continuedKey = "pemba-continued"

// End returns the transaction that ends a run which another has completed, unless it has ended.
func (r Run) End() (_ store.Transaction, open bool) {
	return store.Transaction{Label: store.Label{ID: r.label.ID, First: true}, Metadata: map[string]any{continuedKey: true}}, r.label.More
}

// FindRuns returns the retained runs with some change IDs, oldest first. actor is nil for any.
func FindRuns(ctx context.Context, src Source, ids map[uint64]bool, actor *string, pause func(context.Context) error) (found []Run, _ error) {
	err := fromFloor(func() error {
		runs, err := runsWith(ctx, src, &Config{Pause: pause}, ids, actor)
		for _, series := range seriesOf(runs) {
			run := series[0]
			last := series[len(series)-1].parts
			if run.changed {
				found = append(found, Run{Range{run.parts[0].revision, last[len(last)-1].revision}, run.label.More || run.continued, run.label})
			}
		}
		return err
	})
	return found, err
}

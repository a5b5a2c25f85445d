package graphindex

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/graph"
)

// Step is one revision of a series.
type Step struct {
	At      graph.Stamp
	Floor   uint64
	Changes int
}

// series has the views of the revisions that were applied together, as one version.
type series struct {
	revisions []uint64 // those with changes
	views     *graph.Series
}

// ApplySeries is Apply for consecutive revisions, with the changes of all in their order. It may retain changes.
func (x *Index) ApplySeries(steps []Step, changes []graph.Change) {
	if !x.Enabled() {
		return
	}
	x.writing.Lock()
	defer x.writing.Unlock()
	defer x.reschedule()
	if newest := x.newest(); newest == nil || newest.from <= x.head.Revision {
		x.apply(steps, func() []graph.Change { return changes })
		return
	}
	// The log is being replayed up to the file, whose revision must be compared.
	for i, step := range steps {
		own := changes[:step.Changes]
		changes = changes[step.Changes:]
		x.apply(steps[i:i+1], func() []graph.Change { return own })
	}
}

// successor returns the version after steps, of which at least one has changes.
func (v *version) successor(steps []Step, changes []graph.Change) *version {
	next := &version{file: v.file, changes: len(changes)}
	if len(steps) == 1 {
		next.from = steps[0].At.Revision
		next.view = v.view.Apply(changes)
		return next
	}
	revisions := make([]uint64, 0, len(steps))
	ends := make([]int, 0, len(steps))
	end := 0
	for _, step := range steps {
		if step.Changes == 0 {
			continue
		}
		end += step.Changes
		ends = append(ends, end)
		revisions = append(revisions, step.At.Revision)
		next.from = step.At.Revision
	}
	next.series = &series{revisions: revisions, views: v.view.ApplySeries(changes, ends)}
	next.view = next.series.views.Last()
	return next
}

// first returns the oldest revision whose view the version has, or can derive from its series.
func (v *version) first() uint64 {
	if v.series == nil {
		return v.from
	}
	return v.series.revisions[0]
}

// holdWithin is hold for a revision inside the series of a version.
func (s *Source) holdWithin(v *version) {
	step, found := slices.BinarySearch(v.series.revisions, s.revision)
	if !found {
		step--
	}
	within := &version{from: s.revision, file: v.file}
	if err := graph.Guard(func() { within.view = v.series.views.After(step) }); err != nil {
		s.failed.Store(true)
		s.index.diagnose(v.file, err)
		v.file.release()
		return
	}
	s.hold(within)
}

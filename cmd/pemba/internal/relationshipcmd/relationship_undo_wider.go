package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// A conflict names only the last revision that decided a relationship, so each run of a job hides the
// one before. To print a command that works, the selection is extended and planned until it does.
// The console does the same in api/undoConflicts.ts.

// Beyond either limit, a range takes the place of single revisions.
const (
	maxAddedRevisions = 30
	wideningPatience  = 10 * time.Second
)

// maxSafeSteps bounds the safe selections that are unsafe in turn. The server widens one thing at a time.
const maxSafeSteps = 10

var errTooManyConflicts = errors.New("too many revisions conflict; if they are mistakes too, " +
	"select their range with --ineffective and a --filter")

// widerUndo is a selection that also undoes conflicting revisions.
type widerUndo struct {
	selection *pembav1.UndoSelection
	summary   *pembav1.UndoSummary // of its plan
	overrides []override

	original *pembav1.UndoSummary // of the plan that is being widened
	skipped  map[string]bool      // the conflicts that it lists, by conflictKey

	actors    []string // whose conflicting revisions are added
	added     []uint64
	safeSteps int

	// These have the revisions that deleted a whole subject, of all plans so far. None may be added.
	kept     map[uint64]*pembav1.SubjectDeletion
	accepted map[uint64]bool // those that belong to the commands that the user has selected
}

func newWiderUndo(selection *pembav1.UndoSelection, s *pembav1.UndoSummary) *widerUndo {
	w := &widerUndo{
		selection: proto.CloneOf(selection), summary: s, original: s, skipped: map[string]bool{},
		kept: map[uint64]*pembav1.SubjectDeletion{}, accepted: map[uint64]bool{},
	}
	for _, c := range s.GetConflicts() {
		w.skipped[conflictKey(c)] = true
	}
	w.acceptDeletions()
	w.keepDeletions()
	return w
}

func (w *widerUndo) acceptDeletions() {
	for _, d := range w.summary.GetSubjectDeletions() {
		if d.Selected {
			w.accepted[d.Revision] = true
			delete(w.kept, d.Revision)
		}
	}
}

// keepDeletions notes the subject deletions of the latest plan, and reports whether it undoes any of them.
func (w *widerUndo) keepDeletions() (undoes bool) {
	for _, d := range w.summary.GetSubjectDeletions() {
		if !w.accepted[d.Revision] {
			w.kept[d.Revision] = d
			undoes = undoes || d.Selected
		}
	}
	return undoes
}

// override describes revisions with the same conflicts, or, without revisions, a part of a range.
type override struct {
	revisions []uint64
	text      string
}

// widen reports whether it has found a selection that helps. It overrides as few actors as it can, so
// that undoing a job keeps the revocations of others.
func (u *undoRun) widen(ctx context.Context, w *widerUndo) (found bool, err error) {
	began := time.Now()
	for {
		isSafeStep := w.takeSafeSelection()
		changed := isSafeStep || w.addConflicts() || (!w.improves() && w.addActor())
		if !changed {
			break
		}
		if len(w.added) > maxAddedRevisions || (len(w.added) > 0 && time.Since(began) > wideningPatience) {
			return u.widenToRange(ctx, w)
		}
		w.summary, err = u.summaryOf(ctx, w.selection)
		if err != nil {
			return false, err
		}
		if isSafeStep { // the server has added only the rest of the selected commands
			w.acceptDeletions()
		}
		if w.keepDeletions() {
			return false, nil
		}
	}
	slices.SortFunc(w.selection.Revisions, compareRanges)
	return w.improves(), nil
}

func compareRanges(a, b *pembav1.RevisionRange) int { return cmp.Compare(a.First, b.First) }

func (u *undoRun) summaryOf(ctx context.Context, s *pembav1.UndoSelection) (*pembav1.UndoSummary, error) {
	plan, err := u.client.Changes.PlanUndo(ctx, &pembav1.PlanUndoRequest{Selection: s, StoreId: u.storeID})
	return plan.GetSummary(), err
}

// improves reports whether the plan is safe, and undoes something that the original one skips.
func (w *widerUndo) improves() bool {
	if w.summary.GetUnsafe() != nil {
		return false
	}
	remaining := w.summary.GetConflicted()
	for _, c := range w.summary.GetConflicts() {
		if !w.blocksOriginal(c) {
			remaining--
		}
	}
	return remaining < w.original.GetConflicted() || (w.original.GetUnsafe() != nil && undoUpdates(w.summary) > 0)
}

// blocksOriginal reports whether a conflict is known to concern the original selection. A revision that
// conflicts only with an added one, as an offboarding may, has no part in the mistake.
func (w *widerUndo) blocksOriginal(c *pembav1.UndoConflict) bool {
	hasUnlisted := w.original.GetConflicted() > uint64(len(w.original.GetConflicts()))
	return w.skipped[conflictKey(c)] || (hasUnlisted && w.unrelated() == 0)
}

func conflictKey(c *pembav1.UndoConflict) string {
	return cli.RelationshipFrom(c.Relationship).Key().String()
}

// exceedsMistake reports whether the added revisions have changed other relationships too. Any of those
// changes may be an offboarding: a new membership can be a ban.
func (w *widerUndo) exceedsMistake() bool { return len(w.added) > 0 && w.unrelated() > 0 }

// unrelated counts the relationships that only the added revisions have changed.
func (w *widerUndo) unrelated() uint64 {
	before := selectedRelationships(w.original)
	return max(selectedRelationships(w.summary), before) - before
}

// selectedRelationships counts those that the selected revisions have changed, whatever their outcome.
func selectedRelationships(s *pembav1.UndoSummary) uint64 {
	all := undoUpdates(s) + s.GetUnchanged() + s.GetExpired() + s.GetConflicted() + s.GetExcluded()
	return all - min(all, s.GetInheritedBans())
}

// takeSafeSelection, like the methods that add, reports whether the selection has changed.
func (w *widerUndo) takeSafeSelection() bool {
	safe := w.summary.GetUnsafe().GetSafeSelection()
	if safe == nil || w.safeSteps == maxSafeSteps {
		return false
	}
	w.safeSteps++
	if safe.Ineffective {
		w.addIneffective()
	}
	w.selection = proto.CloneOf(safe)
	return true
}

func (w *widerUndo) addIneffective() {
	if !w.selection.Ineffective {
		w.selection.Ineffective = true
		w.overrides = append(w.overrides, override{text: "the same actors' revisions in the range that changed nothing"})
	}
}

// selectable returns the conflicts whose revisions can still be added, the largest group first.
func (w *widerUndo) selectable() []conflictGroup {
	return slices.DeleteFunc(groupConflicts(w.summary), func(g conflictGroup) bool {
		c := g[0]
		isLaterChange := !c.Unsafe && !c.Leaver && c.Revision != 0
		if !isLaterChange || w.kept[c.Revision] != nil {
			return true
		}
		otherActor := w.selection.Actor != "" && c.Actor != w.selection.Actor
		return otherActor || slices.Contains(w.added, c.Revision) || !slices.ContainsFunc(g, w.blocksOriginal)
	})
}

func (w *widerUndo) addActor() bool {
	groups := w.selectable()
	if len(groups) == 0 {
		return false
	}
	w.actors = append(w.actors, groups[0][0].Actor)
	return w.addConflicts()
}

func (w *widerUndo) addConflicts() (changed bool) {
	for _, g := range w.selectable() {
		if !slices.Contains(w.actors, g[0].Actor) {
			continue
		}
		if g[0].Ineffective && !w.selection.Ineffective {
			w.addIneffective()
			return true
		}
		w.addRevision(g)
		changed = true
	}
	return changed
}

// addRevision joins no ranges, because a range does not select a revision that changed nothing.
func (w *widerUndo) addRevision(g conflictGroup) {
	c := g[0]
	w.added = append(w.added, c.Revision)
	w.selection.Revisions = append(w.selection.Revisions, &pembav1.RevisionRange{First: c.Revision, Last: c.Revision})
	text := fmt.Sprintf("%s, for %s: %s", byActor(c.Actor), g.count(w.summary), cli.RelationshipFrom(c.Relationship))
	if len(g) > 1 {
		text += ", …"
	}
	i := slices.IndexFunc(w.overrides, func(o override) bool { return o.text == text })
	if i < 0 {
		i = len(w.overrides)
		w.overrides = append(w.overrides, override{text: text})
	}
	w.overrides[i].revisions = append(w.overrides[i].revisions, c.Revision)
}

// widenToRange selects all that one actor wrote from the mistake to the last conflict. It fails if that
// includes changes to other relationships, which may be rightful revocations.
func (u *undoRun) widenToRange(ctx context.Context, w *widerUndo) (found bool, _ error) {
	actor := w.actors[0]
	own := proto.CloneOf(&u.selection)
	own.Actor = actor
	// --actor must not drop the mistake itself. A selection without changes is refused.
	ofActor, err := u.summaryOf(ctx, own)
	if err != nil && cli.ExitCode(err) != cli.ExitRefused {
		return false, err
	}
	if ofActor.GetRevisions() != w.original.GetRevisions() {
		return false, errTooManyConflicts
	}
	all := &pembav1.RevisionRange{First: slices.MinFunc(w.selection.Revisions, compareRanges).First}
	for _, r := range w.selection.Revisions {
		all.Last = max(all.Last, r.Last)
	}
	w.selection.Revisions = []*pembav1.RevisionRange{all}
	w.selection.Actor = actor
	w.selection.Ineffective = true
	w.overrides = []override{{text: fmt.Sprintf("every revision from %d to %d%s", all.First, all.Last, byActor(actor))}}
	w.summary, err = u.summaryOf(ctx, w.selection)
	if err != nil || w.keepDeletions() {
		return false, err
	}
	if !w.improves() || w.unrelated() > 0 {
		return false, errTooManyConflicts
	}
	return true, nil
}

package relationshipcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// shownRanges is the number of ranges above which --whole stands for those in the middle.
const shownRanges = 3

// lookupTimeout is short, because an undo can look up a change ID itself.
const lookupTimeout = 2 * time.Second

// unseenRevisions are those of a change that the responses to this run have not reported.
type unseenRevisions struct {
	found      []*pembav1.RevisionRange // from which --whole finds the others
	pending    []string                 // the change IDs whose revisions may yet appear
	changed    bool                     // any run is known to have changed something
	unchanged  bool                     // no run has, according to the server
	unfinished bool                     // any has stopped before its last transaction
	separate   uint64                   // of an earlier run that is a change of its own; 0 for none
}

func (u *unseenRevisions) mayExist() bool { return len(u.found)+len(u.pending) > 0 }

// findUnseen makes no call for a first run whose revisions and effect are known.
func (r *changeRun) findUnseen(ctx context.Context, w *written) (u unseenRevisions) {
	known := len(w.revisions) > 0
	if len(r.change.ids) == 0 || (!r.change.repeats && ((known && !w.uncounted) || !w.mayHaveWritten())) {
		return u
	}
	ids := r.change.texts()
	found, err := r.findOwnRuns(ctx, ids...)
	runs := found.GetRuns()
	u.unfinished = slices.ContainsFunc(runs, (*pembav1.ChangeRun).GetUnfinished)
	u.changed = len(runs) > 0
	u.unchanged = w.uncounted && err == nil && !u.changed
	switch {
	case !known && w.unanswered && r.change.completedErr != nil: // the ID could select an earlier change
	case !known && (err != nil || (w.unanswered && (r.change.repeats || len(runs) == 0))):
		u.pending = ids
		if w.unanswered && r.change.completed != 0 {
			u.pending[len(ids)-1] += fmt.Sprint("@", r.change.completed)
		}
	default:
		earlier, latest := splitLatestChange(runs)
		if len(earlier) > 0 {
			u.separate = earlier[len(earlier)-1].FirstRevision
		}
		u.found = firstRevisions(slices.DeleteFunc(latest, func(run *pembav1.ChangeRun) bool { return known && run.FirstRevision >= w.first() }))
	}
	return u
}

// splitLatestChange returns as latest the last run, and the unfinished ones that it has completed. The
// server does not link those of an import with another --batch.
func splitLatestChange(runs []*pembav1.ChangeRun) (earlier, latest []*pembav1.ChangeRun) {
	i := max(len(runs)-1, 0)
	for i > 0 && runs[i-1].Unfinished {
		i--
	}
	return runs[:i], runs[i:]
}

func firstRevisions(runs []*pembav1.ChangeRun) (all []*pembav1.RevisionRange) {
	for _, run := range runs {
		all = append(all, &pembav1.RevisionRange{First: run.FirstRevision, Last: run.FirstRevision})
	}
	return all
}

// onlyRepeats reports whether all that the command has changed was changed by an earlier, completed run.
func (r *changeRun) onlyRepeats() bool {
	found := r.unseen.found
	return r.change.repeats && len(found) > 0 && found[len(found)-1].First <= r.change.completed
}

// noteUndo prints the command that reverts the whole change. After a failure, one more transaction
// may have committed. If that has deleted bans, an undo without it would restore only the grants, so
// the command needs a cluster that can find it.
func (r *changeRun) noteUndo(ctx context.Context, w *written, failure error) {
	if (len(w.revisions) == 0 && !w.unanswered && !r.unseen.mayExist()) || r.noUndo {
		return
	}
	if failure == nil && r.unseen.unchanged {
		return
	}
	name := r.name
	if failure != nil {
		name = "unfinished " + name
	}
	switch found := r.unseen.found; {
	case !r.change.repeats || len(found) == 0:
	case failure == nil && r.onlyRepeats():
		r.app.Note("note: this %s changed nothing; it repeats the run of revision %d", name, found[0].First)
		name = "earlier " + name
	case !w.unnumbered:
		r.app.Note("note: this %s repeats the run of revision %d, so one undo reverts both", name, found[0].First)
	}
	if r.unseen.separate != 0 {
		r.app.Note("note: the same command had run at revision %d, but the relationships have changed since, so the undo leaves that run out", r.unseen.separate)
	}
	target := r.app.TargetFlags()
	if r.inStore() {
		target = strings.TrimSpace("--store " + r.flags.storeID + " " + target)
	}
	options := target
	// The reverse of a change without a safe order has none either. An undo cannot suspend a store.
	if cli.Suspends(ctx) && r.flags.storeID == "" {
		options = "--suspend " + target
	}
	switch {
	case len(r.unseen.pending) > 0:
		r.app.Note("to revert the %s: pemba relationship undo --change-id %s %s", name, strings.Join(r.unseen.pending, ","), options)
	case len(r.unseen.found) > 0, w.linked && len(w.revisions) > 0:
		ranges := w.revisions
		if len(ranges)-w.resumed > shownRanges {
			ranges = slices.Concat(ranges[:w.resumed+1], ranges[len(ranges)-1:])
		}
		r.app.Note("to revert the %s: pemba relationship undo %s --whole %s", name, rangesText(slices.Concat(r.unseen.found, ranges)...), options)
	case len(w.revisions) == 0:
		r.app.Note("no revision was reported; to see whether the %s has written one that you can undo: pemba relationship changes %s", r.name, target)
	case failure == nil:
		r.app.Note("to revert the %s: pemba relationship undo %s %s", name, rangesText(w.revisions...), options)
	default:
		r.app.Note("to revert the %s, undo all its revisions together; this lists them: pemba relationship changes --from %d --limit 0 %s", name, w.first(), target)
	}
}

// noteEarlierRun is for a run that --count refuses because nothing is left. If an unreported run has
// deleted the matches, this is the only chance to print its undo.
func (r *changeRun) noteEarlierRun(ctx context.Context, op operation) {
	command, err := op.identity()
	if err != nil {
		return
	}
	r.identify(ctx, command)
	nothing := &written{}
	r.unseen = r.findUnseen(ctx, nothing)
	r.noteUndo(ctx, nothing, nil)
}

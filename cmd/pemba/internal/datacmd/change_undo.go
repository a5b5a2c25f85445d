package datacmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// noUndo is the changeRun.undoFlags of a change for which no command is printed.
const noUndo = "-"

// shownRanges is the number of ranges above which --whole stands for those in the middle.
const shownRanges = 3

// lookupTimeout is short, because an undo can look up a change ID itself.
const lookupTimeout = 2 * time.Second

// unseenRevisions are those of a change that the responses to this run have not reported.
type unseenRevisions struct {
	found   []*pembav1.RevisionRange // from which --whole finds the others
	pending []string                 // the change IDs whose revisions may yet appear
}

func (u *unseenRevisions) mayExist() bool { return len(u.found)+len(u.pending) > 0 }

// findUnseen makes no call for a first run whose revisions are known.
func (r *changeRun) findUnseen(ctx context.Context, w *written) (u unseenRevisions) {
	known := len(w.revisions) > 0
	if !r.change.repeats && (known || !w.mayHaveWritten()) {
		return u
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	for _, id := range slices.Backward(r.change.ids) {
		found, err := r.findChange(ctx, id)
		switch first := found.GetFirstRevision(); {
		case cli.IsCode(err, codes.Unimplemented), err == nil && !found.Linked, err != nil && w.unlinked:
			return unseenRevisions{}
		case err != nil, first == 0 && !known && w.unanswered:
			u.pending = append(u.pending, id.String())
		case first != 0 && (!known || first < w.first()):
			u.found = append(u.found, &pembav1.RevisionRange{First: first, Last: first})
		}
	}
	return u
}

// noteUndo prints the command that reverts the whole change. After a failure, one more transaction
// may have committed. If that has deleted bans, an undo without it would restore only the grants, so
// the command needs a cluster that can find it.
func (r *changeRun) noteUndo(ctx context.Context, w *written, failure error) {
	if len(w.revisions) == 0 && !w.unanswered && !r.unseen.mayExist() || r.undoFlags == noUndo {
		return
	}
	name := r.name
	if failure != nil {
		name = "unfinished " + name
	} else if r.change.repeats && len(r.unseen.found) > 0 && !w.unnumbered {
		r.app.Note("note: this %s repeats the run of revision %d, so one undo reverts both", name, r.unseen.found[0].First)
	}
	target := strings.TrimSpace(r.undoFlags + " " + r.app.TargetFlags())
	options := target
	// The reverse of a change without a safe order has none either. An undo cannot suspend a store.
	if cli.Suspends(ctx) && r.flags.storeID == "" {
		options = "--suspend " + target
	}
	switch {
	case r.unseen.mayExist(), w.linked && len(w.revisions) > 0:
		r.app.Note("to revert the %s: pemba relationship undo %s %s", name, wholeSelection(w, r.unseen), options)
	case len(w.revisions) == 0:
		r.app.Note("no revision was reported; to see whether the %s has written one that you can undo: pemba relationship changes %s", r.name, target)
	case failure == nil:
		r.app.Note("to revert the %s: pemba relationship undo %s %s", name, rangesText(w.revisions...), options)
	default:
		r.app.Note("to revert the %s, undo all its revisions together; this lists them: pemba relationship changes --from %d --limit 0 %s", name, w.first(), target)
	}
}

func wholeSelection(w *written, unseen unseenRevisions) string {
	ranges := w.revisions
	if len(ranges)-w.resumed > shownRanges {
		ranges = slices.Concat(ranges[:w.resumed+1], ranges[len(ranges)-1:])
	}
	ranges = slices.Concat(unseen.found, ranges)
	var words phrases
	words.add(len(ranges) > 0, rangesText(ranges...)+" --whole")
	words.add(len(unseen.pending) > 0, "--change-id "+strings.Join(unseen.pending, ","))
	return strings.Join(words, " ")
}

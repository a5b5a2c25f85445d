package relationshipcmd

import (
	"context"
	"strconv"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// written is what the calls of one command have done.
type written struct {
	revisions []*pembav1.RevisionRange // without those that other clients wrote between them
	linked    bool                     // see pembav1.ChangePlan
	resumed   int                      // the leading ranges, of an earlier call that may not have linked them

	unanswered bool // the write may have committed a transaction without reporting it
	unnumbered bool // it has reported one, but not its number
	uncounted  bool // the responses do not show whether its revisions have changed anything

	// incomplete, unless it is nil, fails the command after its result is printed; see cli.Incomplete.
	incomplete error

	// before returns the proposal of what was written, if it is known. It may be nil.
	before func(context.Context) *proposal
	gains  *string // see changeRun.gains; nil until it is known
}

// planned takes each plan. The one that began the change remains its description.
func (w *written) planned(p *proposal) {
	w.linked = p.plan.GetLinked()
	if w.before != nil && len(w.revisions) > 0 {
		return
	}
	w.before = func(context.Context) *proposal { return p }
	w.gains = nil
}

func (w *written) proposal(ctx context.Context) *proposal {
	if w.before == nil {
		return nil
	}
	return w.before(ctx)
}

// add takes revisions in ascending order, and ignores 0.
func (w *written) add(revision uint64) {
	switch last := len(w.revisions) - 1; {
	case revision == 0:
	case last >= 0 && w.revisions[last].Last+1 >= revision:
		w.revisions[last].Last = max(w.revisions[last].Last, revision)
	default:
		w.revisions = append(w.revisions, &pembav1.RevisionRange{First: revision, Last: revision})
	}
}

// addToken adds the revision of a token, and returns it as cli.Client.Number does.
func (w *written) addToken(ctx context.Context, cl *cli.Client, token string) string {
	number := cl.Number(ctx, token)
	if revision, err := strconv.ParseUint(number, 10, 64); err == nil {
		w.add(revision)
	} else {
		w.unnumbered = true
	}
	return number
}

// addBulk takes each response of WriteBulk.
func (w *written) addBulk(r *pembav1.WriteBulkResponse) {
	w.linked = r.Linked
	w.uncounted = r.Linked && r.GetDeleted() == 0 // Written includes touches without effect
	if r.Written > 0 {
		w.add(r.Revision)
	}
}

func (w *written) mayHaveWritten() bool { return len(w.revisions) > 0 || w.unanswered || w.unnumbered }

// first returns 0 if nothing was written.
func (w *written) first() uint64 {
	if len(w.revisions) == 0 {
		return 0
	}
	return w.revisions[0].First
}

// notePartial describes a change that has failed after it may have written. Its repetition compares
// only the rest, so it would not warn of a ban that is already gone.
func (r *changeRun) notePartial(ctx context.Context, w *written) {
	ctx, cancel := cli.AfterInterruption(ctx)
	defer cancel()
	p := w.proposal(ctx)
	if p != nil && p.deletes != nil && p.plan.GetDeletesMayGrant() {
		r.app.Note("warning: the unfinished %s removes exclusions, so it may have given access; pemba access diff can compare two revisions", r.name)
	}
	if r.flags.digest != "" && len(w.revisions) > 0 {
		r.app.Note("note: the rest of the %s has a new digest, which --dry-run prints", r.name)
	}
}

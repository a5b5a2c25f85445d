package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// These keep a conflict on one screen. JSON has all that the server lists.
const (
	shownCauses    = 3
	shownConflicts = 3 // of each cause
)

// conflictGroup has the listed conflicts with one cause. It is never empty.
type conflictGroup []*pembav1.UndoConflict

// groupConflicts returns the largest group first.
func groupConflicts(s *pembav1.UndoSummary) (groups []conflictGroup) {
	places := map[string]int{}
	for _, c := range s.GetConflicts() {
		cause := conflictCause(c)
		if _, seen := places[cause]; !seen {
			places[cause] = len(groups)
			groups = append(groups, nil)
		}
		groups[places[cause]] = append(groups[places[cause]], c)
	}
	slices.SortStableFunc(groups, func(a, b conflictGroup) int { return cmp.Compare(len(b), len(a)) })
	return groups
}

// count is a lower bound if the server has not listed all conflicts of s.
func (g conflictGroup) count(s *pembav1.UndoSummary) string {
	count := humanize.Count(len(g), "relationship")
	if s.GetConflicted() > uint64(len(s.GetConflicts())) {
		return "at least " + count
	}
	return count
}

func conflictLines(s *pembav1.UndoSummary) string {
	var b strings.Builder
	groups := groupConflicts(s)
	more := s.GetConflicted()
	for _, g := range groups[:min(len(groups), shownCauses)] {
		fmt.Fprintf(&b, "\n  %s %s:", g.count(s), conflictCause(g[0]))
		for _, c := range g[:min(len(g), shownConflicts)] {
			fmt.Fprintf(&b, "\n    skip   %s", cli.RelationshipFrom(c.Relationship))
			more--
		}
	}
	if more == 0 {
		return b.String()
	}
	fmt.Fprintf(&b, "\n  and %d more", more)
	if others := len(groups) - shownCauses; others > 0 {
		fmt.Fprintf(&b, ", including those of %s", humanize.Count(others, "other revision"))
	}
	fmt.Fprintf(&b, "; -o json lists %d", len(s.GetConflicts()))
	return b.String()
}

// conflictCause follows a count. It says "decided" because the revision may have changed nothing.
func conflictCause(c *pembav1.UndoConflict) string {
	switch {
	case c.Unsafe:
		return "withheld because this part of the change is unsafe"
	case c.Leaver:
		return "of subjects who may have left"
	case c.Revision == 0:
		return "that could grant too much, given the excluded subjects; write any ban yourself"
	case c.Ineffective:
		return fmt.Sprintf("covered without a change at revision %d%s", c.Revision, byActor(c.Actor))
	}
	return fmt.Sprintf("decided later, at revision %d%s", c.Revision, byActor(c.Actor))
}

func byActor(actor string) string {
	if actor == "" {
		return ""
	}
	return " by " + actor
}

// conflictError returns the error that sets the exit code, if anything is skipped. It ends with what to do next.
func (u *undoRun) conflictError(ctx context.Context, s *pembav1.UndoSummary, verb string) error {
	if s.GetConflicted() == 0 {
		return nil
	}
	count := humanize.Count(s.GetConflicted(), "relationship")
	problem := fmt.Sprintf("later changes to %s %s kept; if they are right, no other undo is needed", count, verb)
	if slices.ContainsFunc(s.GetConflicts(), func(c *pembav1.UndoConflict) bool { return c.Revision == 0 || c.Leaver }) {
		problem = fmt.Sprintf("the changes to %s %s not undone", count, verb)
	}
	if unsafe := u.unsafeData(s); unsafe != nil {
		problem = unsafe.explain()
	}
	return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("%s%s%s", problem, u.leaverLines(s), u.nextStep(ctx, s))}
}

func (j *unsafeJSON) explain() string {
	gain := "grant access outside the scope of this key"
	if j.Resource != "" {
		gain = fmt.Sprintf("give %s the permission %s on %s", j.Subject, j.Permission, j.Resource)
	}
	text := "this part of the change grants nothing, because it would " + gain +
		", which neither the present state nor the undo of the whole change does"
	if j.SafeCommand == "" {
		text += "; write the skipped relationships that restrict access yourself, also those of earlier undos, " +
			"and repeat the undo"
	}
	return text
}

// nextStep returns lines that each begin with a line break.
func (u *undoRun) nextStep(ctx context.Context, s *pembav1.UndoSummary) string {
	wider := newWiderUndo(&u.selection, s)
	found, err := u.widen(ctx, wider)
	kept := deletionLines(wider.kept)
	switch {
	case errors.Is(err, errTooManyConflicts) && kept != "": // its advice, a range, could include them
		return kept
	case err != nil:
		return fmt.Sprintf("%s\na wider undo could not be planned: %v", kept, err)
	case !found:
		return kept
	case kept != "" && len(wider.added) > 0: // revisions beside an offboarding may be revocations too
		return kept
	}
	return kept + u.suggestion(ctx, wider)
}

// deletionLines says what these revisions did, because the list of changes omits those without effect.
func deletionLines(kept map[uint64]*pembav1.SubjectDeletion) string {
	if len(kept) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("\nthese may be offboardings, so undoing them is not suggested:")
	for _, revision := range slices.Sorted(maps.Keys(kept))[:min(len(kept), shownCauses)] {
		d := kept[revision]
		subject := cmp.Or(d.Subject, "a subject outside the scope of this key")
		if d.Others {
			subject += " and others"
		}
		fmt.Fprintf(&b, "\n    revision %d%s deleted the relationships of %s", revision, byActor(d.Actor), subject)
	}
	if more := len(kept) - shownCauses; more > 0 {
		b.WriteString("\n    and " + humanize.Count(more, "other revision"))
	}
	b.WriteString("\nif one of them was a mistake too, such as a retry, add its revision to the selection and repeat the undo")
	return b.String()
}

func (u *undoRun) suggestion(ctx context.Context, wider *widerUndo) string {
	if wider.exceedsMistake() {
		return "\nno wider undo is suggested, because one of these may be an offboarding, and they changed other relationships too:" +
			overrideLines(wider.overrides) + "\nadd only the mistakes among them to your selection, or limit it with a --filter"
	}
	command := phrases{u.command(wider.selection)}
	command.add(cli.Suspends(ctx), "--suspend")
	command.add(cli.Unordered(ctx), "--unordered")
	text := "\nwith a wider undo: " + undoCounts(wider.summary, "to be ")
	advice := "undo the whole change instead"
	if len(wider.overrides) > 0 {
		text += "; it overrides these, including any revocation:" + overrideLines(wider.overrides)
		advice = "if those are mistakes too, run"
	}
	return fmt.Sprintf("%s\n%s: %s", text, advice, strings.Join(command, " "))
}

// overrideLines begins with the rarest, so that the runs of a job do not hide a single revocation.
func overrideLines(all []override) string {
	var b strings.Builder
	slices.SortStableFunc(all, func(a, b override) int { return cmp.Compare(len(a.revisions), len(b.revisions)) })
	more := 0
	for i, o := range all {
		switch n := len(o.revisions); {
		case n == 0:
			b.WriteString("\n    " + o.text)
		case i >= shownCauses:
			more += n
		case n == 1:
			fmt.Fprintf(&b, "\n    revision %d%s", o.revisions[0], o.text)
		default:
			fmt.Fprintf(&b, "\n    %d revisions from %d to %d%s", n, slices.Min(o.revisions), slices.Max(o.revisions), o.text)
		}
	}
	if more > 0 {
		b.WriteString("\n    and " + humanize.Count(more, "other revision"))
	}
	return b.String()
}

package datacmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/moment"
	"github.com/pemba-authz/pemba/internal/plural"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/backup"
)

// undoRun is one run of "relationship undo".
type undoRun struct {
	app         *cli.App
	selection   pembav1.UndoSelection
	filter      string
	store       storeFlag
	dryRun, yes bool
	comparison  comparison
}

func relationshipUndoCommand(a *cli.App) *cobra.Command {
	u := &undoRun{app: a}
	c := &cobra.Command{
		Use:   "undo REVISION[..REVISION]…",
		Short: "Revert the changes of revisions, keeping later ones",
		Long: `Returns each relationship to its state before the first selected revision that changed it.
The command shows who gains or loses access, and asks for confirmation. Ranges are inclusive,
and their bounds can also be times. "pemba relationship changes" lists the revisions.
A long comparison stops after a few seconds; --dry-run completes it.

A relationship is skipped and listed if a later write contradicts the undo, even one that had
no effect, such as the delete of an absent relationship. The exit code is then 6.

An undo cannot know of a revocation that was refused or never sent because its relationship was
missing. It warns of subjects who have lost other relationships since; see --exclude-subject.

More than 1000 updates take several transactions. If interrupted, repeat the command.`,
		Example: "  pemba relationship undo 1234 --dry-run\n  pemba relationship undo 1234..1240 --actor shop --yes\n  pemba relationship undo 30m..20m --filter group:eng",
		Args:    cli.MinArgs(1, "REVISION or FIRST..LAST"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := u.checkFlags(c); err != nil {
				return err
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error { return u.run(c.Context(), cl, args) })
		},
	}
	c.Flags().StringVar(&u.selection.Actor, "actor", "", "undo only the revisions of this key or person")
	c.Flags().StringVar(&u.filter, "filter", "", "undo only changes to matching relationships, such as document:plan or @user:ana")
	c.Flags().StringArrayVar(&u.selection.ExcludedSubjects, "exclude-subject", nil, "restore no grant and lift no ban of this subject, as TYPE:ID (repeatable)")
	c.Flags().BoolVar(&u.dryRun, "dry-run", false, "show who would gain or lose access, and write nothing")
	c.Flags().BoolVar(&u.yes, "yes", false, "undo without comparison or confirmation")
	c.Flags().BoolVar(&u.selection.Force, "force", false, "undo even if revocations below cluster version 7 may have left no record")
	u.store.declare(c)
	u.comparison.flags(c)
	cli.SuspendFlag(c)
	cli.RefuseRepeated(c, "actor", "filter")
	return c
}

// checkFlags refuses flags that seem to narrow the undo, but would not.
func (u *undoRun) checkFlags(c *cobra.Command) (err error) {
	for _, name := range comparisonFlags {
		if c.Flags().Changed(name) && !u.dryRun {
			return cli.Usagef("--%s applies only to the comparison of --dry-run; to undo part of a revision, use --filter", name)
		}
	}
	u.selection.Filter, err = u.store.filter(u.filter)
	return cmp.Or(err, checkPrefix(u.filter))
}

func (u *undoRun) run(ctx context.Context, cl *cli.Client, args []string) error {
	for text := range strings.SplitSeq(strings.Join(args, ","), ",") {
		r, err := revisionRange(ctx, cl, text)
		if err != nil {
			return err
		}
		u.selection.Revisions = append(u.selection.Revisions, r)
	}
	id, err := u.store.id(ctx, cl)
	if err != nil {
		return err
	}
	u.comparison.storeID = id
	ctx = withEncodedIDs(ctx, u.selection.Filter, id != "")
	var header metadata.MD
	plan, err := cl.Changes.PlanUndo(ctx, &pembav1.PlanUndoRequest{Selection: &u.selection, StoreId: id}, grpc.Header(&header))
	if cli.ExitCode(err) == cli.ExitRefused { // as when nothing matches
		return errors.Join(err, checkMatchable(ctx, cl, id, "", u.selection.Filter, "@"))
	}
	if err := cmp.Or(err, confirmedStore(id, plan), confirmedEncodedIDs(ctx, header)); err != nil {
		return err
	}
	s := plan.GetSummary()
	if u.ignoredExclusion(s) {
		return cli.Refusedf("--exclude-subject requires a server of 0.5.0 or later: upgrade it, or revoke the subject's access after the undo")
	}
	if u.dryRun || !u.yes && undoUpdates(s) > 0 {
		err = u.preview(ctx, cl, plan)
	}
	u.noteOmittedBans(s)
	u.noteRevocations(plan) // also if --fail-on applies
	if err != nil {
		return err
	}
	if undoUpdates(s) > 0 && !plan.GetRequestsRecorded() {
		if !u.selection.Force {
			return cli.Refusedf("the undo could reverse a later revocation, because this server does not record writes without effect; upgrade it to 0.4.0, or pass --force")
		}
		u.app.Note("warning: the change was made %s ago. Below cluster version 7, a write without effect leaves no record, so repeat the revocations and bans since then after the undo.",
			max(0, time.Since(plan.GetChangedAt().AsTime())).Round(time.Second))
	}
	if u.dryRun {
		u.app.Note("dry run: nothing was undone")
		return undoConflicts(s, "would be")
	}
	if !u.yes && undoUpdates(s) > 0 {
		if err := u.confirm(ctx); err != nil {
			return err
		}
	}
	if err := u.write(ctx, cl, id, s); err != nil {
		if id == "" {
			u.app.NoteSuspension(ctx, cl)
		}
		return err
	}
	return u.app.CheckChange(ctx, cl, cli.Change{StoreID: id, Large: undoUpdates(s) > maxUpdates})
}

// noteOmittedBans explains a conflict with a revision that is itself selected.
func (u *undoRun) noteOmittedBans(s *pembav1.UndoSummary) {
	selected := func(c *pembav1.UndoConflict) bool {
		return slices.ContainsFunc(u.selection.Revisions, func(r *pembav1.RevisionRange) bool { return r.First <= c.Revision && c.Revision <= r.Last })
	}
	if u.filter != "" && slices.ContainsFunc(s.GetConflicts(), selected) {
		u.app.Note("note: a grant is also skipped if the selected revisions lifted a ban on it that --filter leaves out; restore that ban first, or widen the filter")
	}
}

// revisionRange resolves REVISION or FIRST..LAST.
func revisionRange(ctx context.Context, cl *cli.Client, text string) (*pembav1.RevisionRange, error) {
	from, to, isRange := strings.Cut(text, "..")
	if from == "" || isRange && to == "" {
		return nil, cli.Usagef("%q: specify a revision such as 1234, or a range such as 1234..1240", text)
	}
	if m, err := moment.Parse(from); err == nil && !isRange && m.Revision == 0 && m.Token == "" {
		return nil, cli.Usagef("%q is a time: specify a range such as 30m..20m, or a revision from \"pemba relationship changes\"", text)
	}
	first, err := cl.Resolve(ctx, "revision", from)
	if err != nil {
		return nil, err
	}
	last, err := cl.Resolve(ctx, "revision", to)
	if err != nil {
		return nil, err
	}
	r := &pembav1.RevisionRange{First: first.GetRevision(), Last: cmp.Or(last, first).GetRevision()}
	if isRange && first.GetAsOf() != nil && first.GetTime().AsTime().Before(first.GetAsOf().AsTime()) {
		r.First++ // it was written before the range
	}
	if r.First > r.Last {
		return nil, cli.Usagef("the range %q contains no revision; the older bound comes first", text)
	}
	return r, nil
}

func rangesText(ranges ...*pembav1.RevisionRange) string {
	parts := make([]string, len(ranges))
	for i, r := range ranges {
		if parts[i] = fmt.Sprint(r.First); r.Last > r.First {
			parts[i] += fmt.Sprint("..", r.Last)
		}
	}
	return strings.Join(parts, ",")
}

func undoUpdates(s *pembav1.UndoSummary) uint64 {
	return s.GetRestored() + s.GetReverted() + s.GetDeleted()
}

// preview prints the plan and its comparison. Only in a dry run is that the command's output.
func (u *undoRun) preview(ctx context.Context, cl *cli.Client, plan *pembav1.PlanUndoResponse) error {
	a := u.app
	s := plan.GetSummary()
	a.Note("undo of %s: %s%s%s", plural.Count(int64(s.GetRevisions()), "revision"), undoCounts(s, "to be "), updateLines(plan.GetExamples(), undoUpdates(s)), conflictLines(s))
	r := &pembav1.CompareAccessRequest{
		Consistency: cli.ConsistencyAt(plan.GetReadAt().GetToken()), After: &pembav1.CompareAccessRequest_Undo{Undo: &u.selection},
	}
	if u.dryRun {
		u.comparison.leavers = leaversData(s)
		_, err := u.comparison.run(ctx, a, cl, r)
		return err
	}
	began := time.Now()
	_, err := u.comparison.guard(ctx, a, cl, r, func(*pembav1.AccessSummary) bool { return time.Since(began) > comparisonPatience })
	if err != nil {
		return fmt.Errorf("%w; nothing was undone (--yes skips the comparison)", err)
	}
	return nil
}

func (u *undoRun) confirm(ctx context.Context) error {
	a := u.app
	if !cli.IsTerminal(a.Stdin) || !cli.IsTerminal(a.Stderr) {
		return cli.Usagef("nothing was undone: confirm with --yes")
	}
	a.Note("Undo? [y/N]")
	answer, err := cli.UntilDone(ctx, func() (string, error) { return bufio.NewReader(a.Stdin).ReadString('\n') })
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !strings.EqualFold(strings.TrimSpace(answer), "y") {
		return errors.New("nothing was undone")
	}
	return nil
}

func (u *undoRun) write(ctx context.Context, cl *cli.Client, storeID string, planned *pembav1.UndoSummary) error {
	total := undoUpdates(planned)
	stream, err := cl.Changes.Undo(ctx, &pembav1.UndoRequest{Selection: &u.selection, StoreId: storeID})
	if err != nil {
		return err
	}
	bar := u.app.Progress(int64(total), "undoing")
	defer bar.Finish()
	var last *pembav1.UndoResponse
	for {
		r, err := stream.Recv()
		if err == nil {
			header, _ := stream.Header()        // a response has arrived, so it cannot fail
			if ignoredEncodedIDs(ctx, header) { // another member than the one that planned
				return errors.New("the undo is incomplete, because a member before 0.5.0 has skipped the encoded ids (=_…): repeat the command on an upgraded member")
			}
			if u.ignoredExclusion(r.Summary) {
				return errors.New("a member before 0.5.0 has ignored --exclude-subject: revoke the access of those subjects again, and repeat the command on an upgraded member")
			}
			err = confirmedStore(storeID, r)
		}
		switch {
		case err == nil:
			last = r
			bar.Set(int64(undoUpdates(r.Summary)), int64(undoUpdates(r.Summary)+r.Remaining))
		case last.GetComplete():
			bar.Finish()
			if last.Summary.GetPossibleLeaverCount() > planned.GetPossibleLeaverCount() { // someone left meanwhile
				u.noteLeavers(last.Summary)
			}
			return cmp.Or(printUndone(u.app, last), undoConflicts(last.Summary, "were"))
		case last == nil && cli.ExitCode(err) == cli.ExitRefused:
			return err
		default:
			if last == nil && cli.IsCode(err, codes.DeadlineExceeded) {
				err = fmt.Errorf("%w; if it again confirms nothing, raise the timeout or narrow the undo with --filter", err)
			}
			return fmt.Errorf("the undo is incomplete, with %d of %d updates confirmed; repeat the command for revision %s to finish it: %w",
				undoUpdates(last.GetSummary()), total, rangesText(u.selection.Revisions...), err)
		}
	}
}

func undoConflicts(s *pembav1.UndoSummary, verb string) error {
	if s.GetConflicted() == 0 {
		return nil
	}
	count := plural.Count(int64(s.GetConflicted()), "relationship")
	err := fmt.Errorf("later changes to %s %s kept", count, verb)
	if slices.ContainsFunc(s.GetConflicts(), func(c *pembav1.UndoConflict) bool { return c.Revision == 0 }) {
		err = fmt.Errorf("the changes to %s %s not undone", count, verb)
	}
	return &cli.CodedError{Code: cli.ExitConflict, Err: err}
}

func undoCounts(s *pembav1.UndoSummary, tense string) string {
	var p phrases
	p.count(s.GetRestored(), tense+"restored")
	p.count(s.GetReverted(), tense+"reverted")
	p.count(s.GetDeleted(), tense+"deleted")
	p.count(s.GetConflicted(), tense+"skipped")
	p.count(s.GetExcluded(), "excluded")
	p.count(s.GetUnchanged(), "already undone")
	p.count(s.GetExpired(), "expired")
	return p.String()
}

func conflictLines(s *pembav1.UndoSummary) string {
	var b strings.Builder
	for _, c := range s.GetConflicts() {
		if c.Revision == 0 {
			fmt.Fprintf(&b, "\n    skip   %s: it could grant too much, given the excluded subjects; if it is a ban, write it yourself", cli.RelationshipFrom(c.Relationship))
			continue
		}
		fmt.Fprintf(&b, "\n    skip   %s: changed at revision %d", cli.RelationshipFrom(c.Relationship), c.Revision)
		if c.Actor != "" {
			b.WriteString(" by " + c.Actor)
		}
	}
	if more := s.GetConflicted() - uint64(len(s.GetConflicts())); more > 0 {
		fmt.Fprintf(&b, "\n    and %d more; list them with --dry-run and --filter", more)
	}
	return b.String()
}

// undoneJSON is the result of an undo.
type undoneJSON struct {
	FirstRevision uint64         `json:"first_revision,omitempty"`
	Revision      uint64         `json:"revision,omitempty"` // the last one written
	Restored      uint64         `json:"restored"`
	Reverted      uint64         `json:"reverted"`
	Deleted       uint64         `json:"deleted"`
	Unchanged     uint64         `json:"unchanged"`
	Expired       uint64         `json:"expired"`
	Conflicted    uint64         `json:"conflicted"`
	Conflicts     []conflictJSON `json:"conflicts,omitempty"`
	Excluded      uint64         `json:"excluded,omitempty"`
	leaversJSON
}

type conflictJSON struct {
	Relationship backup.Relationship `json:"relationship"`
	Revision     uint64              `json:"revision"` // 0 if the cause is an excluded subject
	Time         string              `json:"time,omitempty"`
	Actor        string              `json:"actor,omitempty"`
}

func printUndone(a *cli.App, r *pembav1.UndoResponse) error {
	s := r.Summary
	d := undoneJSON{
		FirstRevision: r.FirstRevision, Revision: r.LastRevision, Restored: s.Restored, Reverted: s.Reverted, Deleted: s.Deleted,
		Unchanged: s.Unchanged, Expired: s.Expired, Conflicted: s.Conflicted, Excluded: s.GetExcluded(), leaversJSON: leaversData(s),
	}
	for _, c := range s.Conflicts {
		conflict := conflictJSON{Relationship: backup.RelationshipData(cli.RelationshipFrom(c.Relationship)), Revision: c.Revision, Actor: c.Actor}
		if c.Time != nil {
			conflict.Time = moment.Format(c.Time.AsTime())
		}
		d.Conflicts = append(d.Conflicts, conflict)
	}
	written := "nothing written"
	if d.Revision > 0 {
		written = "revision " + rangesText(&pembav1.RevisionRange{First: d.FirstRevision, Last: d.Revision})
	}
	if d.Conflicted > 0 && (a.Format == "table" || a.Format == "csv") {
		a.Note("conflicts:%s", conflictLines(s))
	}
	return a.One([]string{"revision", "restored", "reverted", "deleted", "unchanged", "expired", "conflicted"}, cli.Item{
		Text:  written + ": " + undoCounts(s, "") + conflictLines(s),
		Cells: strings.Fields(fmt.Sprint(d.Revision, d.Restored, d.Reverted, d.Deleted, d.Unchanged, d.Expired, d.Conflicted)),
		Value: d,
	})
}

package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// undoRun is "relationship undo".
type undoRun struct {
	*changeRun
	selection pembav1.UndoSelection
	changeIDs []string
	filter    string
	store     storeFlag
	storeID   string

	planned *pembav1.UndoSummary
	result  *pembav1.UndoResponse
}

func relationshipUndoCommand(a *cli.App) *cobra.Command {
	u := &undoRun{changeRun: &changeRun{app: a, flags: &changeFlags{}, name: "undo", done: "undone", plansFirst: true}}
	c := &cobra.Command{
		Use:   "undo REVISION[..REVISION]…",
		Short: "Revert the changes of revisions, keeping later ones",
		Long: `Writes the state that would exist if the selected revisions had never been written.
The command shows who gains or loses access, and asks for confirmation. Ranges are inclusive,
and their bounds can also be times. "pemba relationship changes" lists the revisions.
A long comparison stops after a few seconds; --dry-run completes it.

A relationship is skipped if a later command has decided it, even without effect, such
as the delete of an absent relationship. If you select a part of a change, and it would allow what
neither the present state nor the undo of the whole change allows, nothing is granted. In both
cases the exit code is 6, and a wider undo is printed with the revisions that it would override.

A subject who has lost other relationships since may have left, and is granted nothing. The exit
code is then 6 too, and the command that includes the subject is printed.

More than 1000 updates take several transactions. If interrupted, repeat the command.`,
		Example: "  pemba relationship undo 1234 --whole --dry-run\n  pemba relationship undo 1234..1240 --actor shop --yes\n  pemba relationship undo 30m..20m --filter group:eng",
		Args: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed("change-id") {
				return nil
			}
			return cli.MinArgs(1, "REVISION or FIRST..LAST")(c, args)
		},
		RunE: func(c *cobra.Command, args []string) (err error) {
			u.selection.Filter, err = u.store.filter(u.filter)
			if err := cmp.Or(err, checkPrefix(u.filter)); err != nil {
				return err
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error { return u.start(c.Context(), cl, args) })
		},
	}
	c.Flags().BoolVar(&u.selection.Whole, "whole", false, "also undo the other transactions of the changes that these revisions belong to")
	c.Flags().StringSliceVar(&u.changeIDs, "change-id", nil, "select the change with this `ID`, which an interrupted command prints instead of a revision; implies --whole. ID@REVISION leaves out the runs that ended by then")
	c.Flags().BoolVar(&u.selection.Ineffective, "ineffective", false, "also select the same actors' revisions in a range that changed nothing, such as repetitions of the mistake")
	c.Flags().StringVar(&u.selection.Actor, "actor", "", "undo only the revisions by this key or person, or on their behalf")
	c.Flags().StringVar(&u.filter, "filter", "", "undo only changes to matching relationships, such as document:plan or @user:ana")
	c.Flags().StringArrayVar(&u.selection.ExcludedSubjects, "exclude-subject", nil, "restore no grant and lift no ban of this subject, as TYPE:ID (repeatable)")
	c.Flags().StringArrayVar(&u.selection.IncludedSubjects, "include-subject", nil, "restore the access of this subject although it may have left, as TYPE:ID (repeatable)")
	c.Flags().BoolVar(&u.selection.IncludeLeavers, "include-leavers", false, "restore the access of all subjects who may have left")
	c.Flags().BoolVar(&u.flags.yes, "yes", false, "undo without comparison or confirmation")
	c.Flags().BoolVar(&u.selection.Force, "force", false, "undo even if the history may lack a revocation or ban, or the selection may be a part of an old import")
	u.store.declare(c)
	u.flags.declare(c)
	checkFlags := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		err := checkFlags(c, args)
		if err != nil && !u.flags.reviewed() {
			return fmt.Errorf("%w; to undo part of a revision, use --filter", err)
		}
		return err
	}
	cli.SuspendFlag(c)
	cli.RefuseRepeated(c, "actor", "filter")
	return c
}

func (u *undoRun) start(ctx context.Context, cl *cli.Client, args []string) (err error) {
	u.client = cl
	if err := u.selectRevisions(ctx, args); err != nil {
		return err
	}
	u.storeID, err = u.store.id(ctx, cl)
	if err != nil {
		return err
	}
	u.flags.storeID = u.storeID
	return u.run(withEncodedIDs(ctx, u.selection.Filter, u.storeID != ""), u)
}

func (u *undoRun) identity() (string, error) {
	return requestIdentity("undo", &pembav1.UndoRequest{Selection: &u.selection, StoreId: u.storeID})
}

func (u *undoRun) plan(ctx context.Context) (*proposal, error) {
	var header metadata.MD
	plan, err := u.client.Changes.PlanUndo(ctx, &pembav1.PlanUndoRequest{Selection: &u.selection, StoreId: u.storeID}, grpc.Header(&header))
	if cli.ExitCode(err) == cli.ExitRefused { // as when nothing matches
		return nil, errors.Join(err, checkMatchable(ctx, u.client, u.storeID, "", u.selection.Filter, "@"))
	}
	if err := cmp.Or(err, confirmedEncodedIDs(ctx, header)); err != nil {
		return nil, err
	}
	s := plan.GetSummary()
	u.planned = s
	p := &proposal{plan: plan.Plan, show: func() { u.show(plan) }}
	p.details = planDetails{
		leaversJSON: leaversData(s), earlierUndosJSON: earlierUndosData(s), Unsafe: u.unsafeData(s),
		conflicted: s.GetConflicted(), conflicts: conflictsData(s),
	}
	if undoUpdates(s) > 0 {
		p.question = humanize.Count(undoUpdates(s), "relationship") + " would change"
	}
	if plan.GetOnlyRecords() {
		p.record = &emptyRecord{
			purpose: "so that undoing a later change does not reinstate this one",
			summary: "later changes leave nothing to write: " + undoCounts(s, "") + conflictLines(s),
			offered: s.GetUnsafe() == nil,
		}
	}
	p.access = func() (*pembav1.CompareAccessRequest, error) {
		return &pembav1.CompareAccessRequest{
			Consistency: cli.ConsistencyAt(plan.GetReadAt().GetToken()), After: &pembav1.CompareAccessRequest_Undo{Undo: &u.selection},
		}, nil
	}
	p.judge = func(_ *pembav1.AccessSummary, err error) error {
		u.noteRevocations(plan) // also if --fail-on applies
		if err := cmp.Or(err, u.checkRecorded(plan)); err != nil {
			return err
		}
		return u.conflictError(ctx, s, "would be")
	}
	p.examine = func(ctx context.Context) error { return u.examine(ctx, plan, p) }
	return p, nil
}

// examine compares access if a person will decide.
func (u *undoRun) examine(ctx context.Context, plan *pembav1.PlanUndoResponse, p *proposal) error {
	if p.question != "" && !u.flags.yes && !u.flags.reviewed() {
		began := time.Now()
		request, _ := p.access() // it cannot fail
		_, err := u.flags.guard(ctx, u.app, u.client, request, func(*pembav1.AccessSummary) bool { return time.Since(began) > comparisonPatience })
		if err != nil {
			return fmt.Errorf("%w; nothing was undone (--yes skips the comparison)", err)
		}
	}
	if u.flags.yes {
		u.noteOtherRevisions(plan)
	}
	u.noteRevocations(plan)
	if unsafe := p.details.Unsafe; unsafe != nil && p.question != "" && !u.flags.yes && u.flags.digest == "" { // the result explains it too late
		u.app.Note("warning: %s%s", unsafe.explain(), u.nextStep(ctx, plan.GetSummary()))
	}
	return u.checkRecorded(plan)
}

func (u *undoRun) checkRecorded(plan *pembav1.PlanUndoResponse) error {
	if undoUpdates(plan.GetSummary()) == 0 || plan.GetRequestsRecorded() {
		return nil
	}
	u.app.Note("warning: the change was made %s ago. Below cluster version 7, a write without effect leaves no record, so repeat the revocations and bans since then after the undo.",
		max(0, time.Since(plan.GetChangedAt().AsTime())).Round(time.Second))
	return nil
}

func undoUpdates(s *pembav1.UndoSummary) uint64 {
	return s.GetRestored() + s.GetReverted() + s.GetDeleted()
}

func (u *undoRun) write(ctx context.Context, digest string, w *written) error {
	err := u.receive(ctx, digest, w)
	if err != nil && u.storeID == "" {
		u.app.NoteSuspension(ctx, u.client)
	}
	return err
}

func (u *undoRun) receive(ctx context.Context, digest string, w *written) error {
	total := undoUpdates(u.planned)
	stream, err := u.client.Changes.Undo(ctx, &pembav1.UndoRequest{Selection: &u.selection, StoreId: u.storeID, ExpectedDigest: digest})
	if err != nil {
		return err
	}
	bar := u.app.Progress(int64(total), "undoing")
	defer bar.Finish()
	for {
		r, err := stream.Recv()
		switch last := u.result; {
		case err == nil:
			u.result = r
			w.add(r.LastRevision)
			bar.Set(int64(undoUpdates(r.Summary)), int64(undoUpdates(r.Summary)+r.Remaining))
		case last.GetComplete():
			return nil
		case cli.PlanChanged(err), last == nil && cli.ExitCode(err) == cli.ExitRefused:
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

func (u *undoRun) finish(ctx context.Context, _ *written) error {
	if u.result == nil { // its record was not confirmed
		u.result = &pembav1.UndoResponse{Summary: u.planned}
	}
	s := u.result.Summary
	if err := cmp.Or(u.printResult(), u.conflictError(ctx, s, "were")); err != nil {
		if u.storeID == "" {
			u.app.NoteSuspension(ctx, u.client)
		}
		return err
	}
	return u.app.CheckChange(ctx, u.client, cli.Change{StoreID: u.storeID, Large: undoUpdates(u.planned) > maxUpdates})
}

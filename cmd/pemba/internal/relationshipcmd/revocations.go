package relationshipcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
)

// A restore lists the changes that it discards. revocations_input.go reads that list,
// revocations_plan.go chooses what to write, and this file has the command.

const (
	shownCommands    = 10
	shownRevocations = 20 // before a question
)

// RepeatRevocationsCommand is "pemba backup repeat-revocations".
func RepeatRevocationsCommand(a *cli.App) *cobra.Command {
	r := &repetition{app: a}
	var except, repeat []string
	c := &cobra.Command{
		Use:   "repeat-revocations FILE",
		Short: "Repeat the revocations that a restore has discarded",
		Long: `Reads the list that "pemba backup restore --at" has saved, and repeats its deletes, bans and
narrowed grants, in the main schema and in all stores. It gives nobody access. Only the last change
of a relationship counts, so a grant that was deleted and written again stays.

Name the mistake that the restore was meant to undo with --except, or it is repeated too. Pass its
revision or range as the restore or --dry-run prints it: the changes of others in between are then
repeated. Any other range leaves out all that it has, and is refused if it divides a command.

It writes what it can, and exits with 6 if it lists anything as "left", such as an action in the
Customer Portal, or a change that both revokes and grants. It can be run again, but would then also
revoke what you have granted anew since the restore.`,
		Example: "  pemba backup repeat-revocations data/discarded.jsonl --data-dir data --dry-run\n" +
			"  pemba backup repeat-revocations data/discarded.jsonl --data-dir data --except 4712 --yes",
		Args: cli.ExactArgs(1, "FILE"),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if r.except, err = parseRanges("--except", except); err != nil {
				return err
			}
			if r.repeat, err = parseRanges("--repeat", repeat); err != nil {
				return err
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				r.client = cl
				return r.run(c.Context(), args[0])
			})
		},
	}
	c.Flags().StringSliceVar(&except, "except", nil, "leave out the changes of this `REVISION`, or of a range such as 4712..4720 (repeatable)")
	c.Flags().StringSliceVar(&repeat, "repeat", nil, "repeat this `REVISION` or range although --except has it, or the rest of its command (repeatable)")
	c.Flags().BoolVar(&r.dryRun, "dry-run", false, "list what would be written, and write nothing")
	c.Flags().BoolVar(&r.yes, "yes", false, "write without confirmation")
	c.Flags().BoolVar(&r.allowGain, "allow-gain", false, "also repeat the changes that both revoke and grant, or whose effect is not known")
	return c
}

// repetition is one run of the command.
type repetition struct {
	app                    *cli.App
	client                 *cli.Client
	except, repeat         []discarded.Range
	dryRun, yes, allowGain bool

	plans             map[string]*revocationPlan // by the id of the store; "" is the main schema
	omissions         discarded.Omissions
	included, omitted discarded.Tally
	events            []revocationJSON
}

// revocationJSON is a line of the output.
type revocationJSON struct {
	Action       string `json:"action"` // an operation, or actionLeft
	Revision     uint64 `json:"revision"`
	Store        string `json:"store,omitempty"`
	Relationship string `json:"relationship,omitempty"`
	Reason       string `json:"reason,omitempty"` // for which it is left
}

const actionLeft = "left"

func (j revocationJSON) item() cli.Item {
	place := fmt.Sprint("revision ", j.Revision)
	if j.Store != "" {
		place += ", store " + j.Store
	}
	text := fmt.Sprintf("%s (%s)", strings.TrimSpace(j.Action+" "+j.Relationship), place)
	if j.Reason != "" {
		text += ": " + j.Reason
	}
	cells := []string{j.Action, fmt.Sprint(j.Revision), j.Store, cli.OneLine(j.Relationship), cli.OneLine(j.Reason)}
	return cli.Item{Text: cli.OneLine(text), Cells: cells, Value: j}
}

// NoteRevokingCommands prints the largest commands of a tally, so that the reader can find a mistake.
func NoteRevokingCommands(a *cli.App, t *discarded.Tally) {
	largest, others := t.Largest(shownCommands)
	for _, c := range largest {
		origin := strings.TrimSpace(timeparse.Format(c.Time) + " " + cli.By(c.Actor, c.Claim))
		switch {
		case c.Presumed:
			a.Note("  revisions %s at %s: %s in %d parts that look like one delete by filter", c.Range, origin, c.Counts.Text(), c.Revisions())
		case c.Revisions() > 1:
			a.Note("  revisions %s at %s: %s in %d parts", c.Range, origin, c.Counts.Text(), c.Revisions())
		default:
			a.Note("  revision %s at %s: %s", c.Range, origin, c.Counts.Text())
		}
	}
	if others > 0 {
		a.Note("  and %s", humanize.Count(others, "smaller change"))
	}
}

func (r *repetition) run(ctx context.Context, name string) error {
	if err := r.read(ctx, name); err != nil {
		return err
	}
	var plans []*revocationPlan
	for _, id := range slices.Sorted(maps.Keys(r.plans)) {
		p := r.plans[id]
		if err := p.choose(ctx); err != nil {
			return fmt.Errorf("nothing was written: %w", err)
		}
		plans = append(plans, p)
	}
	r.noteSelection(plans)
	if r.dryRun {
		r.app.Note("dry run: %s would be written", humanize.Count(countChosen(plans), "revocation"))
		return r.report(plans)
	}
	if err := r.confirm(ctx, plans); err != nil {
		return err
	}
	var failures error
	for _, p := range plans { // a store that fails must not keep the others from revoking
		failures = errors.Join(failures, p.write(ctx))
	}
	r.app.Note("repeated %s", humanize.Count(countChosen(plans), "revocation"))
	return cmp.Or(failures, r.report(plans))
}

func countChosen(plans []*revocationPlan) (n int) {
	for _, p := range plans {
		n += len(p.chosen)
	}
	return n
}

func (r *repetition) noteSelection(plans []*revocationPlan) {
	if text := r.omitted.Counts.Text(); text != "" {
		r.app.Note("--except leaves out %s", text)
		NoteRevokingCommands(r.app, &r.omitted)
	}
	for _, c := range r.omissions.Presumed {
		r.app.Note("warning: the backup does not say where the delete of %s ends; if %s is a real revocation, add --repeat %d",
			c.Range, cli.OneLine(c.End()), c.Last)
	}
	if text := r.included.Counts.Text(); text != "" {
		r.app.Note("to be repeated, unless superseded or already in effect: %s", text)
		NoteRevokingCommands(r.app, &r.included)
	}
	for _, p := range plans {
		if leavers := p.net.Leavers(); len(leavers) > 0 {
			r.app.Note("warning: these lost grants after the mistake, but keep those that the mistake had deleted: %s; if one has left, run `pemba relationship delete-object %s`",
				cli.OneLine(someLeavers(leavers)), strings.TrimSpace("SUBJECT"+p.storeFlag()+" "+r.app.TargetFlags()))
		}
	}
}

func someLeavers(all []string) string {
	if len(all) <= shownLeavers {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s and %d more (each is the subject of a later delete in the file)", strings.Join(all[:shownLeavers], ", "), len(all)-shownLeavers)
}

func (r *repetition) confirm(ctx context.Context, plans []*revocationPlan) error {
	total := countChosen(plans)
	if total == 0 || r.yes {
		return nil
	}
	question := humanize.Count(total, "revocation") + " would be written"
	if !isInteractive(r.app) {
		return cli.Usagef("%s: list them with --dry-run, and confirm with --yes", question)
	}
	room := shownRevocations
	for _, p := range plans {
		for _, c := range p.chosen[:min(room, len(p.chosen))] {
			r.app.Note("%s", p.line(c, "").item().Text)
			room--
		}
	}
	return askYes(ctx, r.app, bufio.NewReader(r.app.Stdin), question+". Write?", "nothing was written")
}

// report prints what is left last, where it is seen.
func (r *repetition) report(plans []*revocationPlan) error {
	out := r.app.List("action", "revision", "store", "relationship", "reason")
	var left []revocationJSON
	for _, p := range plans {
		left = append(left, p.left...)
		for _, c := range p.chosen {
			if err := out.Add(p.line(c, "").item()); err != nil {
				return err
			}
		}
	}
	left = append(left, r.events...)
	for _, j := range left {
		if err := out.Add(j.item()); err != nil {
			return err
		}
	}
	if err := out.Close(); err != nil || len(left) == 0 {
		return err
	}
	return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf(
		"%s listed as %q: repeat by hand those that revoke access", humanize.Irregular(len(left), "change is", "changes are"), actionLeft)}
}

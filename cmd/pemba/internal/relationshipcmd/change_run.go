package relationshipcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Every command that changes relationships has one lifecycle: plan, compare access, confirm, write,
// and report. An operation only makes its calls and prints its own result; changeRun does the rest.

// operation is a change of relationships.
type operation interface {
	// identity is equal for two runs if one can repeat the other. If it is "", the calls get no change ID.
	identity() (string, error)

	// plan returns what the change would write now.
	plan(ctx context.Context) (*proposal, error)

	// write carries out the plan with a digest, or any plan for "". It reports to w as it proceeds.
	write(ctx context.Context, digest string, w *written) error

	// finish prints the result of a successful write, and returns what sets the exit code.
	finish(ctx context.Context, w *written) error
}

// proposal is the plan of an operation.
type proposal struct {
	plan *pembav1.ChangePlan

	// access returns the request that compares access before and after the change. deletes does so
	// for its deletes alone; it is nil if those are not worth a warning, or if the server compares them.
	access, deletes func() (*pembav1.CompareAccessRequest, error)

	question string // what a person must confirm; "" for nothing
	hint     string // how to confirm it without a terminal, besides --yes and --confirm
	count    uint64 // what --count refers to
	show     func() // prints what the plan alone does not; may be nil
	details  planDetails

	// record, unless it is nil, is what a plan without updates would still write.
	record *emptyRecord

	// examine, unless it is nil, is the operation's own review before a write, and may refuse it.
	examine func(ctx context.Context) error

	// judge, unless it is nil, gets the result of a dry run's comparison, and returns the command's.
	judge func(*pembav1.AccessSummary, error) error
}

// emptyRecord is a revision that only affects later commands. It needs a confirmation too, but the
// command succeeds without it.
type emptyRecord struct {
	purpose string // completes "record this change,"
	summary string // precedes the question
	offered bool   // otherwise only a flag confirms it
}

// dryRun is --dry-run with the flags of its comparison.
type dryRun struct {
	comparison
	enabled bool
}

// changeFlags are the flags that all changes have.
type changeFlags struct {
	dryRun
	yes    bool
	digest string
}

// declare leaves --yes to the commands that ask.
func (f *changeFlags) declare(c *cobra.Command) {
	c.Flags().BoolVar(&f.enabled, "dry-run", false, "show who would gain or lose access, and write nothing")
	f.flags(c)
	c.Flags().StringVar(&f.digest, "confirm", "", "write only the plan with this digest, which --dry-run prints")
	c.Flags().Lookup("fail-on").Usage += "; without --dry-run, nothing is then written"
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if f.digest != "" && f.yes {
			return cli.Usagef("--confirm and --yes are mutually exclusive, because --yes accepts any plan: nothing was written")
		}
		for _, name := range comparisonFlags {
			if !f.enabled && !f.guarded() && c.Flags().Changed(name) {
				return cli.Usagef("--%s applies only to the comparison of --dry-run or --fail-on: nothing was written", name)
			}
		}
		return nil
	}
}

func (f *changeFlags) guarded() bool { return len(f.failOn) > 0 }

// reviewed reports whether any flag needs a plan.
func (f *changeFlags) reviewed() bool { return f.enabled || f.guarded() || f.digest != "" }

// changeRun is one run of a command.
type changeRun struct {
	app    *cli.App
	client *cli.Client
	flags  *changeFlags
	name   string // of the change, such as "delete"
	done   string // its participle, as in "nothing was deleted"

	plansFirst bool   // the operation needs its plan even if no flag does
	count      *int64 // of --count; nil without
	noUndo     bool   // no command to revert it is printed

	answers *bufio.Reader          // nil before the first question
	guarded *pembav1.AccessSummary // the latest comparison for --fail-on, if it has the default extent
	begun   bool                   // an earlier plan was partly written
	change  changeIdentity
	unseen  unseenRevisions
}

// nothing is the outcome of a plan that is not written.
func (r *changeRun) nothing() string {
	if r.begun {
		return "nothing more was " + r.done
	}
	return "nothing was " + r.done
}

// errUnconfirmed is the result of a write that has found that its plan needs confirmation.
var errUnconfirmed = errors.New("the plan needs confirmation")

// errMoreBatches is the result of a write whose API takes one call per transaction.
var errMoreBatches = errors.New("the change has more batches")

// maxReplans bounds the attempts that no person paces.
const maxReplans = 5

func (r *changeRun) run(ctx context.Context, op operation) error {
	if r.flags.enabled {
		return r.preview(ctx, op)
	}
	w := &written{}
	err := r.write(ctx, op, w)
	r.change.seal()
	if err != nil {
		if w.mayHaveWritten() {
			r.unseen = r.findUnseen(ctx, w)
			r.noteUndo(ctx, w, err)
			r.notePartial(ctx, w)
		}
		r.release(w, cli.Incomplete(err))
		return err
	}
	r.unseen = r.findUnseen(ctx, w)
	if r.unseen.unfinished && w.mayHaveWritten() {
		r.endEarlierRuns(ctx)
	}
	if w.gains == nil {
		w.gains = new(r.gains(ctx, w.proposal(ctx)))
	}
	r.release(w, true) // after all that takes time, but before a closed pipe can end the process
	r.noteUndo(ctx, w, nil)
	if *w.gains != "" {
		r.app.Note("warning: %s", *w.gains)
	}
	return cmp.Or(op.finish(ctx, w), w.incomplete)
}

// write plans and confirms as often as the plan changes.
func (r *changeRun) write(ctx context.Context, op operation, w *written) error {
	plans := r.plansFirst || r.flags.reviewed()
	for attempt := 1; ; attempt++ {
		var digest string
		if plans {
			p, err := op.plan(ctx)
			if err != nil {
				return err
			}
			digest, err = r.confirm(ctx, p, w)
			if err != nil && r.count != nil && p.count == 0 {
				r.noteEarlierRun(ctx, op)
			}
			if err != nil {
				return err
			}
			if p.record != nil && !r.confirmRecord(ctx, p) {
				return ctx.Err()
			}
		}
		err := r.send(ctx, op, digest, w)
		w.unanswered = cli.OutcomeUnknown(err) && !cli.NeverConnected(err)
		w.unnumbered = w.unnumbered || (cli.Incomplete(err) && len(w.revisions) == 0)
		plans = true
		r.begun = len(w.revisions) > 0
		switch {
		case errors.Is(err, errUnconfirmed):
		case cli.PlanChanged(err) && r.flags.digest == "" && (r.answers != nil || attempt < maxReplans):
			r.app.Note("the plan has changed meanwhile")
		default:
			return err
		}
	}
}

// send makes the calls that carry out one plan.
func (r *changeRun) send(ctx context.Context, op operation, digest string, w *written) error {
	command, err := op.identity()
	if err != nil {
		return fmt.Errorf("%s: %w", r.nothing(), err)
	}
	if command != "" {
		ctx = withChangeID(ctx, r.identify(ctx, command))
	}
	err = op.write(ctx, digest, w)
	for errors.Is(err, errMoreBatches) {
		err = op.write(ctx, "", w)
	}
	return err
}

// confirm returns the digest that the write must have, or "" if it is unbound.
func (r *changeRun) confirm(ctx context.Context, p *proposal, w *written) (digest string, _ error) {
	f := r.flags
	w.planned(p)
	if err := r.checkExpected(p); err != nil {
		return "", err
	}
	confirmed := f.yes || f.digest != "" || r.count != nil
	asks := !confirmed && (p.question != "" || (r.answers != nil && !isEmpty(p.plan)))
	if asks { // the plan comes first, so that the warnings stand next to the question
		r.show(p)
	}
	if f.guarded() {
		if err := r.guard(ctx, p); err != nil {
			return "", err
		}
	}
	if p.examine != nil {
		if err := p.examine(ctx); err != nil {
			return "", err
		}
	}
	if asks {
		if err := r.ask(ctx, p, w); err != nil {
			return "", err
		}
	}
	if f.yes && !f.guarded() && r.count == nil {
		return "", nil
	}
	return p.plan.GetDigest(), nil
}

func isEmpty(p *pembav1.ChangePlan) bool { return p.GetAdded()+p.GetChanged()+p.GetDeleted() == 0 }

// checkExpected applies --confirm and --count. As on the server, an empty plan has every digest.
func (r *changeRun) checkExpected(p *proposal) error {
	conflict := func(format string, args ...any) error {
		return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf(format, args...)}
	}
	switch digest := r.flags.digest; {
	case r.count != nil && int64(p.count) != *r.count:
		return conflict("%s, but --count is %d: %s", cmp.Or(p.question, "nothing matches"), *r.count, r.nothing())
	case digest == "":
	case digest != p.plan.Digest && !isEmpty(p.plan):
		r.show(p)
		return conflict("%s: the plan is not the one that was confirmed, because the input or the stored relationships have changed; review it again", r.nothing())
	}
	return nil
}

// guard applies --fail-on.
func (r *changeRun) guard(ctx context.Context, p *proposal) error {
	var summary *pembav1.AccessSummary
	request, err := p.access()
	if err == nil {
		summary, err = r.flags.guard(ctx, r.app, r.client, request, nil)
	}
	if err == nil {
		err = r.flags.checkScope(p.plan, summary)
	}
	if err != nil {
		return fmt.Errorf("%w: %s", err, r.nothing())
	}
	if r.flags.hasDefaultExtent() {
		r.guarded = summary
	}
	return nil
}

// ask holds no call open while a person decides.
func (r *changeRun) ask(ctx context.Context, p *proposal, w *written) error {
	gains := r.gains(ctx, p)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", r.nothing(), err)
	}
	if gains != "" {
		r.app.Note("warning: %s", gains)
	}
	if gains != "" || !r.begun { // the result also warns of the part that is written
		w.gains = &gains
	}
	question := cmp.Or(p.question, "this is the new plan")
	if !isInteractive(r.app) {
		var ways phrases
		ways.add(p.hint != "", p.hint)
		ways.add(true, "--confirm "+p.plan.GetDigest())
		ways.add(true, "--yes")
		return cli.Usagef("%s: confirm with %s", question, strings.Join(ways, " or "))
	}
	verb := strings.ToUpper(r.name[:1]) + r.name[1:]
	if r.name == replacementName {
		verb = "Replace"
	}
	return r.askYes(ctx, fmt.Sprintf("%s. %s?", question, verb))
}

func (r *changeRun) confirmRecord(ctx context.Context, p *proposal) bool {
	switch f := r.flags; {
	case f.yes || f.digest == p.plan.GetDigest():
		return true
	case f.digest != "" || !p.record.offered:
		return false
	case !isInteractive(r.app):
		r.app.Note("note: pass --yes to record this %s, %s", r.name, p.record.purpose)
		return false
	}
	r.app.Note("%s", p.record.summary)
	return r.askYes(ctx, fmt.Sprintf("Record this %s, %s?", r.name, p.record.purpose)) == nil
}

func (r *changeRun) askYes(ctx context.Context, question string) error {
	if r.answers == nil {
		r.answers = bufio.NewReader(r.app.Stdin)
	}
	return askYes(ctx, r.app, r.answers, question, r.nothing())
}

func isInteractive(a *cli.App) bool { return cli.IsTerminal(a.Stdin) && cli.IsTerminal(a.Stderr) }

// askYes fails with the text otherwise, unless the answer is yes.
func askYes(ctx context.Context, a *cli.App, answers *bufio.Reader, question, otherwise string) error {
	a.Note("%s [y/N]", question)
	answer, err := cli.UntilDone(ctx, func() (string, error) { return answers.ReadString('\n') })
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: %w", otherwise, err)
	}
	if word := strings.ToLower(strings.TrimSpace(answer)); word != "y" && word != "yes" {
		return errors.New(otherwise)
	}
	return nil
}

// preview is the dry run. Its comparison is the command's output.
func (r *changeRun) preview(ctx context.Context, op operation) error {
	p, err := op.plan(ctx)
	var refusal error
	if cli.WouldGrant(err) { // the refusal has one example, but the comparison shows everybody who would gain
		refusal = err
		ctx = cli.AllowingGain(ctx)
		p, err = op.plan(ctx)
	}
	if err != nil {
		return err
	}
	if err := r.checkExpected(p); err != nil {
		return err
	}
	r.show(p)
	r.flags.details = p.details
	r.flags.details.Plan = planData(p)
	var summary *pembav1.AccessSummary
	request, err := p.access()
	compared := err == nil
	if compared {
		summary, err = r.flags.run(ctx, r.app, r.client, request)
		compared = !cli.Suspended(err)
	}
	if !compared {
		err = errors.Join(err, r.flags.printUncompared(r.app, err))
	}
	if err == nil {
		err = r.flags.checkScope(p.plan, summary)
	}
	if p.judge != nil {
		err = p.judge(summary, err)
	}
	err = cmp.Or(refusal, err)
	if summary.GetComplete() && cli.ExitCode(err) != cli.ExitNegative {
		r.app.Note("dry run: nothing was %s", r.done)
	}
	return err
}

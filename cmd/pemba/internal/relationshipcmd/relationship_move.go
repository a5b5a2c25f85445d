package relationshipcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

type moveFlags struct {
	subjects, force, finish bool
	change                  changeFlags
}

func moveCommand(a *cli.App) *cobra.Command {
	var f moveFlags
	c := &cobra.Command{
		Use:   "move TYPE#OLD NEW",
		Short: "Move all relationships of a relation to another",
		Long: `Moves relationships to another relation of the same type, 10,000 per transaction, with their
caveats and expirations. After an interruption, run it again. It reports all conflicts before it
writes, and requires --force if access would change. If a partial move could grant access, it
uses one transaction, or requires --suspend or --unordered.

From then on, a write under one name applies to both or fails, until OLD leaves the schema or
you run --finish. To rename a relation atomically, use "pemba schema write --rename".`,
		Example: "  pemba relationship move document#viewer reader",
		Args:    cli.ExactArgs(2, "TYPE#OLD NEW"),
		RunE: func(c *cobra.Command, args []string) error {
			m, err := store.ParseRename(strings.Join(args, "="))
			if err != nil {
				return cli.Usagef("expected TYPE#OLD NEW, such as document#viewer reader, but got %q", strings.Join(args, " "))
			}
			m.Subjects = f.subjects
			return a.WithClient(c.Context(), func(cl *cli.Client) error { return f.run(c.Context(), a, cl, m) })
		},
	}
	c.Flags().BoolVar(&f.subjects, "subjects", false, "also rewrite the subjects TYPE:ID#OLD")
	c.Flags().BoolVar(&f.force, "force", false, "move even if access changes or the comparison is incomplete")
	c.Flags().BoolVar(&f.finish, "finish", false, "move nothing, and make the two relations independent again")
	f.change.declare(c)
	for _, name := range []string{"dry-run", "confirm", "fail-on"} {
		c.MarkFlagsMutuallyExclusive("finish", name)
	}
	cli.SuspendFlag(c)
	return c
}

func (f *moveFlags) run(ctx context.Context, a *cli.App, cl *cli.Client, m store.Move) error {
	request := &pembav1.MoveRelationshipsRequest{ResourceType: m.Type, FromRelation: m.From, ToRelation: m.To, Subjects: m.Subjects}
	if f.finish {
		request.Finish = true
		r, err := pembav1.NewMoveServiceClient(cl.Conn).MoveRelationships(ctx, request)
		if err != nil {
			return err
		}
		return PrintRevision(ctx, a, cl, r.GetMovedAt())
	}
	stored, err := cl.SchemaText(ctx, "")
	if err != nil {
		return err
	}
	request.OptionalSchemaSeen = &v1.ZedToken{Token: stored.Written}
	run := &changeRun{app: a, client: cl, flags: &f.change, name: "move", done: "moved", plansFirst: true, noUndo: true}
	bound := f.change.digest != "" || (f.change.guarded() && mayChangeAccess(stored.Text, m))
	op := &relationMove{changeRun: run, move: m, force: f.force, bound: bound, resumes: suspendedBy(m, stored), request: request}
	err = run.run(ctx, op)
	if err != nil && !op.complete {
		op.noteUnfinished(ctx)
	}
	return err
}

func suspendedBy(m store.Move, s cli.StoredSchema) bool {
	return importstate.SuspensionOf(s.Text).Operation == importstate.MoveOperation(m.String(), m.Subjects)
}

// mayChangeAccess is false if the schema alone shows that no relationships could fail --fail-on.
func mayChangeAccess(schemaText string, m store.Move) bool {
	s, err := schema.Compile(schemaText, schema.Options{})
	return err != nil || m.Subjects || !effect.Interchangeable(s, m.Type, m.From, m.To)
}

// relationMove is move without --finish.
type relationMove struct {
	*changeRun
	move    store.Move
	force   bool
	bound   bool // it stops if others change what remains to be moved
	resumes bool // an earlier run has suspended permissions
	request *pembav1.MoveRelationshipsRequest

	result   movedJSON
	bar      *cli.Progress
	batches  int
	recorded bool
	complete bool
}

func (m *relationMove) identity() (string, error) {
	return requestIdentity("move", ProposedMove(m.move))
}

func (m *relationMove) plan(ctx context.Context) (p *proposal, err error) {
	write := &pembav1.ProposedWrite{Moves: []*pembav1.ProposedMove{ProposedMove(m.move)}}
	p = &proposal{access: func() (*pembav1.CompareAccessRequest, error) { return comparedWrite(nil, write), nil }}
	if m.flags.reviewed() { // otherwise it moves whatever there is, so counting would be wasted
		if p, err = planWrite(ctx, m.client, "", write, ""); err != nil {
			return nil, err
		}
	}
	p.deletes = nil
	p.judge = func(s *pembav1.AccessSummary, err error) error {
		if err != nil {
			return err
		}
		return m.object(s, nil)
	}
	p.examine = func(ctx context.Context) error {
		if m.guarded != nil { // --fail-on has made and printed the same comparison
			return m.object(m.guarded, nil)
		}
		if m.resumes { // checks fail until it is complete, and so would the comparison
			m.app.Note("continuing the move that has suspended permissions; access is not compared again")
			return nil
		}
		decides := func(s *pembav1.AccessSummary) bool { return changesAccess(m.move, s) }
		summary, err := new(comparison).guard(ctx, m.app, m.client, comparedWrite(p.plan, write), decides)
		if err != nil && (!m.force || ctx.Err() != nil) {
			return err
		}
		return m.object(summary, err)
	}
	return p, nil
}

// object refuses a move that changes access, or whose comparison has failed, unless it is forced.
func (m *relationMove) object(summary *pembav1.AccessSummary, failure error) error {
	var objection string
	switch {
	case failure != nil:
		objection = failure.Error()
	case changesAccess(m.move, summary):
		objection = "the move changes access"
	case len(summary.GetPermissions()) > 0:
		m.app.Note("warning: after the move, checks and lookups with the subject %s:ID#%s must use %[1]s:ID#%[3]s", m.move.Type, m.move.From, m.move.To)
	}
	switch {
	case objection == "":
	case m.force:
		m.app.Note("warning: %s", objection)
	case m.flags.enabled:
		m.app.Note("warning: %s, so it would be refused without --force", objection)
	default:
		return cli.Refusedf("%s: nothing was moved; pass --force to move anyway", objection)
	}
	return nil
}

// changesAccess disregards the usersets that the move was asked to rewrite.
func changesAccess(m store.Move, s *pembav1.AccessSummary) bool {
	if !m.Subjects || len(s.GetTotals()) == 0 {
		return len(s.GetPermissions()) > 0
	}
	return slices.ContainsFunc(s.Totals, func(t *pembav1.AccessTotal) bool {
		return t.SubjectType != m.Type || (t.SubjectRelation != m.From && t.SubjectRelation != m.To)
	})
}

// movedJSON is the result of a move.
type movedJSON struct {
	Revision string `json:"revision"` // the last
	Moved    int64  `json:"moved"`
}

func (m *relationMove) write(ctx context.Context, digest string, w *written) error {
	if m.bar == nil {
		m.bar = m.app.Progress(-1, "moving")
	}
	m.request.ExpectedDigest = digest
	r, err := pembav1.NewMoveServiceClient(m.client.Conn).MoveRelationships(ctx, m.request)
	if m.bound {
		m.request.UnchangedSince = r.GetMovedAt() // nil after a failure, because a new plan has a digest
	}
	m.bar.Add(int64(r.GetMoved()))
	if !r.GetMore() {
		m.bar.Finish()
		m.bar = nil
	}
	if err != nil {
		m.noteStopped(ctx, w, err)
		return err
	}
	m.result = movedJSON{r.GetMovedAt().GetToken(), m.result.Moved + int64(r.Moved)}
	m.recorded = r.Recorded
	m.batches++
	if r.More {
		return errMoreBatches
	}
	m.complete = true
	return nil
}

func (m *relationMove) noteStopped(ctx context.Context, w *written, err error) {
	moved := humanize.Count(int(m.result.Moved), "relationship")
	switch {
	case cli.PlanChanged(err) && m.result.Moved > 0:
		w.addToken(ctx, m.client, m.result.Revision) // the next plan is that of the rest
		m.app.Note("stopped after moving %s; the rest is still in %s#%s", moved, m.move.Type, m.move.From)
	case cli.PlanChanged(err):
	case m.result.Moved > 0 || cli.ExitCode(err) != cli.ExitRefused: // an unanswered batch may have committed
		m.app.Note("stopped after moving at least %s; run the command again to continue", moved)
	default:
		return
	}
	m.app.NoteSuspension(ctx, m.client)
}

// noteUnfinished says how to revert a move that has failed. One that has suspended permissions must
// be completed first, because the reverse move would not end the suspension.
func (m *relationMove) noteUnfinished(ctx context.Context) {
	if cli.Suspends(ctx) || m.resumes {
		ctx, cancel := cli.AfterInterruption(ctx)
		defer cancel()
		stored, err := m.client.SchemaText(ctx, "")
		if err != nil { // either advice could be wrong
			return
		}
		if suspendedBy(m.move, stored) {
			m.app.Note("access cannot be compared during the suspension, so what others have written to %s#%s is not reviewed; compare afterward with pemba access diff", m.move.Type, m.move.From)
			m.app.Note("to complete the move, including those writes: %s", m.command(m.move.From, m.move.To, "--suspend"))
			return
		}
	}
	m.noteReverse()
}

// noteReverse stands for the undo, which would restore what is revoked under the new name.
func (m *relationMove) noteReverse() {
	if m.result.Moved > 0 || m.unseen.changed {
		m.app.Note("to move everything in %s#%s back, including what it had before: %s", m.move.Type, m.move.To, m.command(m.move.To, m.move.From))
	}
}

func (m *relationMove) command(from, to string, flags ...string) string {
	if m.move.Subjects {
		flags = append(flags, "--subjects")
	}
	flags = append(flags, m.app.TargetFlags())
	return fmt.Sprintf("pemba relationship move %s#%s %s %s", m.move.Type, from, to, strings.Join(flags, " "))
}

func (m *relationMove) finish(ctx context.Context, _ *written) error {
	move := m.move
	if m.recorded {
		m.app.Note("checks and reads must use %s#%s; a write under one name applies to both or fails, until you remove %s from the schema or run this command with --finish",
			move.Type, move.To, move.From)
	}
	m.noteReverse()
	done := movedJSON{m.client.Number(ctx, m.result.Revision), m.result.Moved}
	err := m.app.One([]string{"revision", "moved"}, cli.Item{
		Text: fmt.Sprintf("revision %s: %d moved", done.Revision, done.Moved), Cells: []string{done.Revision, fmt.Sprint(done.Moved)}, Value: done,
	})
	if err != nil {
		return err
	}
	return m.app.CheckChange(ctx, m.client, cli.Change{Large: m.batches > 1, Writes: func(resourceType, relation string) bool {
		return resourceType == move.Type && (relation == move.From || relation == move.To)
	}})
}

// ProposedMove converts a move for a plan or a comparison.
func ProposedMove(m store.Move) *pembav1.ProposedMove {
	return &pembav1.ProposedMove{ResourceType: m.Type, From: m.From, To: m.To, Subjects: m.Subjects}
}

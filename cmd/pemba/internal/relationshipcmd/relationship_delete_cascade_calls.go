package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

type cascadeStream = grpc.ServerStreamingClient[pembav1.DeleteCascadeResponse]

// cascadeRequests are those of a cascade or of a member's removal, whose responses are alike.
type cascadeRequests interface {
	open(ctx context.Context, dryRun bool, digest string) (cascadeStream, error)
	planRequest() *pembav1.PlanWriteRequest
	compareRequest() *pembav1.CompareAccessRequest
}

// cascadeCalls sends the requests, and keeps what the writes have reported.
type cascadeCalls struct {
	*changeRun
	requests cascadeRequests

	first, latest *pembav1.CascadePlan // of the writes
	deleted       uint64               // by all calls
	deletedAt     string
	transactions  int
}

// withCascadeRun connects, and finds the store if there is one.
func withCascadeRun(ctx context.Context, a *cli.App, flags *changeFlags, in storeFlag, do func(*changeRun) error) error {
	return a.WithClient(ctx, func(cl *cli.Client) error {
		id, err := in.id(ctx, cl)
		if err != nil {
			return err
		}
		flags.storeID = id
		return do(&changeRun{app: a, client: cl, flags: flags, name: "delete", done: "deleted", plansFirst: !flags.yes})
	})
}

func (c *cascadeCalls) inStore() bool { return c.flags.storeID != "" }

// noun is what the calls delete.
func (c *cascadeCalls) noun() string {
	if c.inStore() {
		return "tuple"
	}
	return "relationship"
}

func (c *cascadeCalls) dryRun(ctx context.Context) (*pembav1.CascadePlan, error) {
	var plan *pembav1.CascadePlan
	err := c.call(ctx, true, "", func(r *pembav1.DeleteCascadeResponse) {
		plan = cmp.Or(r.Plan, plan)
	})
	if c.flags.enabled && !c.inStore() && cli.IsCode(err, codes.PermissionDenied) { // a key that may only read can still preview
		r, err := pembav1.NewAccessServiceClient(c.client.Conn).PlanWrite(ctx, c.requests.planRequest())
		return r.GetCascade(), c.hint(err)
	}
	return plan, err
}

// hint notes the likely cause of a removal that reaches nothing, and returns err.
func (c *cascadeCalls) hint(err error) error {
	if refusal.NoGrantsReached.Matches(err) {
		c.app.Note("note: if resources point to their role bindings or teams, add --owns TYPE#RELATION; `pemba relationship export` with the same --within and --cascade suggests the relations")
	}
	return err
}

func (c *cascadeCalls) propose(plan *pembav1.CascadePlan) *proposal {
	p := &proposal{plan: plan.GetChange()}
	p.access = func() (*pembav1.CompareAccessRequest, error) {
		request := c.requests.compareRequest()
		request.Consistency = atPlan(p.plan)
		return request, nil
	}
	return p
}

// call returns nil only after the last response.
func (c *cascadeCalls) call(ctx context.Context, dryRun bool, digest string, visit func(*pembav1.DeleteCascadeResponse)) error {
	stream, err := c.requests.open(ctx, dryRun, digest)
	complete := false
	for err == nil {
		var r *pembav1.DeleteCascadeResponse
		r, err = stream.Recv()
		if err == nil {
			visit(r)
			complete = r.Complete
		}
	}
	switch {
	case complete && !cli.Incomplete(err):
		return nil
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return c.hint(err)
}

func (c *cascadeCalls) write(ctx context.Context, digest string, w *written) error {
	var last *pembav1.DeleteCascadeResponse
	var total uint64
	bar := c.app.Progress(1, "deleting")
	err := c.call(ctx, false, digest, func(r *pembav1.DeleteCascadeResponse) {
		last = r
		if r.Plan != nil {
			c.planned(r.Plan, w)
			total = r.Deleted + r.Plan.Relationships
		}
		if r.Revision != 0 {
			w.add(r.Revision)
			c.transactions++
		}
		bar.Set(int64(r.Deleted), int64(total))
	})
	bar.Finish()
	c.deleted += last.GetDeleted()
	c.deletedAt = cmp.Or(last.GetDeletedAt().GetToken(), c.latest.GetChange().GetReadAt().GetToken())
	if err == nil {
		return nil
	}
	if cli.Incomplete(err) && last == nil { // a refusal of its flags, which leaves nothing to undo
		return &cli.CodedError{Code: cli.ExitCode(err), Err: errors.New(err.Error())}
	}
	if cli.Incomplete(err) {
		w.incomplete = err
		return nil
	}
	if c.inStore() {
		c.app.NoteStoreSuspensions(ctx, c.client)
	} else {
		c.app.NoteSuspension(ctx, c.client)
	}
	if last != nil && cli.OutcomeUnknown(err) {
		return fmt.Errorf("stopped after at least %s; run the command again to continue: %w", humanize.Count(c.deleted, "deletion"), err)
	}
	return err
}

// result lists the kept bans, unless the question has shown them.
func (c *cascadeCalls) result(ctx context.Context) deletedJSON {
	kept := keptBansData(c.latest.GetChange().GetKeptBans())
	if c.answers == nil {
		kept.note(c.app)
	}
	return deletedJSON{Revision: c.client.Number(ctx, c.deletedAt), Deleted: int64(c.deleted), KeptBans: kept}
}

// planned takes each plan that a write reports. The first describes the change, once it has begun.
func (c *cascadeCalls) planned(plan *pembav1.CascadePlan, w *written) {
	c.latest = plan
	if c.transactions > 0 {
		return
	}
	c.first = plan
	w.planned(c.propose(plan))
	w.revisions = nil
	for _, revision := range plan.EarlierRevisions {
		w.add(revision)
	}
	w.resumed = len(w.revisions)
}

package relationshipcmd

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// planWrite proposes a write at a revision, or at the newest for "". storeID is "" for the main schema.
func planWrite(ctx context.Context, cl *cli.Client, storeID string, w *pembav1.ProposedWrite, at string, options ...grpc.CallOption) (*proposal, error) {
	request := &pembav1.PlanWriteRequest{Consistency: cli.ConsistencyAt(at), Write: w}
	r, err := pembav1.NewAccessServiceClient(cl.Conn).PlanWrite(cli.InStore(ctx, storeID), request, options...)
	if err != nil {
		return nil, err
	}
	p := &proposal{plan: r.GetPlan(), count: r.GetPlan().GetDeleted(), judge: judgeWrite}
	p.access = func() (*pembav1.CompareAccessRequest, error) {
		return comparedWrite(p.plan, w), nil
	}
	p.deletes = p.access
	return p, nil
}

func comparedWrite(p *pembav1.ChangePlan, w *pembav1.ProposedWrite) *pembav1.CompareAccessRequest {
	return &pembav1.CompareAccessRequest{Consistency: atPlan(p), After: &pembav1.CompareAccessRequest_Write{Write: w}}
}

// atPlan selects the revision of a plan, which may be nil.
func atPlan(p *pembav1.ChangePlan) *v1.Consistency {
	return cli.ConsistencyAt(p.GetReadAt().GetToken())
}

// judgeWrite keeps the exit code of a conflict for writes that were attempted.
func judgeWrite(_ *pembav1.AccessSummary, err error) error {
	if cli.ExitCode(err) == cli.ExitConflict {
		return cli.Refusedf("the write would be refused: %w", err)
	}
	return err
}

// updateKinds has deletes first, because they are what is most often confirmed.
var updateKinds = []struct {
	op    v1.RelationshipUpdate_Operation
	sign  string
	count func(*pembav1.ChangePlan) uint64
}{
	{v1.RelationshipUpdate_OPERATION_DELETE, "-", (*pembav1.ChangePlan).GetDeleted},
	{v1.RelationshipUpdate_OPERATION_TOUCH, "~", (*pembav1.ChangePlan).GetChanged},
	{v1.RelationshipUpdate_OPERATION_CREATE, "+", (*pembav1.ChangePlan).GetAdded},
}

func examplesOf(p *pembav1.ChangePlan, op v1.RelationshipUpdate_Operation) []string {
	texts := []string{}
	for _, u := range p.Examples {
		if u.Operation == op {
			texts = append(texts, cli.RelationshipFrom(u.Relationship).String())
		}
	}
	return texts
}

// show prints a proposal to standard error.
func (r *changeRun) show(p *proposal) {
	plan := p.plan
	for _, kind := range updateKinds {
		examples := examplesOf(plan, kind.op)
		for _, text := range examples {
			r.app.Note("%s %s", kind.sign, text)
		}
		if total := kind.count(plan); total > uint64(len(examples)) {
			r.app.Note("%s and %d more", kind.sign, total-uint64(len(examples)))
		}
	}
	r.app.Note("%d to add, %d to change, %d to delete, %d unchanged; digest %s", plan.Added, plan.Changed, plan.Deleted, plan.Unchanged, plan.Digest)
	keptBansData(plan.KeptBans).note(r.app)
	if p.show != nil {
		p.show()
	}
}

// planDetails is what a dry run adds to the JSON of its comparison.
type planDetails struct {
	Plan    *planJSON        `json:"plan,omitempty"`
	Cascade *cascadePlanJSON `json:"cascade,omitempty"`
	Unsafe  *unsafeJSON      `json:"unsafe,omitempty"`
	leaversJSON
	earlierUndosJSON

	conflicted uint64
	conflicts  []conflictJSON
}

// planJSON has the same fields for every change.
type planJSON struct {
	Added      uint64         `json:"added"`
	Changed    uint64         `json:"changed"`
	Deleted    uint64         `json:"deleted"`
	Unchanged  uint64         `json:"unchanged"`
	Conflicted uint64         `json:"conflicted"`
	Examples   examplesJSON   `json:"examples"`
	Conflicts  []conflictJSON `json:"conflicts"`
	Digest     string         `json:"digest"`
	KeptBans   *keptBansJSON  `json:"kept_bans,omitempty"`
}

type examplesJSON struct {
	Added   []string `json:"added"`
	Changed []string `json:"changed"`
	Deleted []string `json:"deleted"`
}

func planData(p *proposal) *planJSON {
	plan := p.plan
	return &planJSON{
		Added: plan.Added, Changed: plan.Changed, Deleted: plan.Deleted, Unchanged: plan.Unchanged, Digest: plan.Digest,
		Conflicted: p.details.conflicted, Conflicts: append([]conflictJSON{}, p.details.conflicts...),
		KeptBans: keptBansData(plan.KeptBans),
		Examples: examplesJSON{
			Added:   examplesOf(plan, v1.RelationshipUpdate_OPERATION_CREATE),
			Changed: examplesOf(plan, v1.RelationshipUpdate_OPERATION_TOUCH),
			Deleted: examplesOf(plan, v1.RelationshipUpdate_OPERATION_DELETE),
		},
	}
}

// printUncompared gives a pipeline the plan of a dry run that is too large to compare, or suspended.
func (c *comparison) printUncompared(a *cli.App, why error) error {
	if (a.Format != "json" && a.Format != "yaml") || c.details.Plan == nil {
		return nil
	}
	j := comparisonJSON{Limit: fmt.Sprint(why), Permissions: []accessCountJSON{}, Examples: []differenceJSON{}, planDetails: c.details}
	return a.One(nil, cli.Item{Value: j})
}

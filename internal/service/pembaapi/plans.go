package pembaapi

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// fromPlan describes a plan that was made at a revision. in is nil for the main schema.
func fromPlan(b *backend.Backend, in *openfga.State, p *largechange.Plan, at store.Revision) (*pembav1.ChangePlan, error) {
	s := p.Summary
	out := &pembav1.ChangePlan{
		Added: s.Added, Changed: s.Changed, Deleted: s.Deleted, Unchanged: s.Unchanged, Digest: s.Digest(),
		DeletesMayGrant: p.DeletesMayGrant, ReadAt: apiconv.FromToken(b.Replica.Token(at)), Linked: true,
		KeptBans: gain.KeptBans(p.Verdict.Bans(), in.Plain),
	}
	for _, u := range s.Examples {
		example, err := exampleUpdate(in, u)
		if err != nil {
			return nil, err
		}
		out.Examples = append(out.Examples, example)
	}
	return out, nil
}

// PlanWrite implements pemba.v1.
func (s *accessService) PlanWrite(ctx context.Context, r *pembav1.PlanWriteRequest) (*pembav1.PlanWriteResponse, error) {
	isCascade := r.Cascade != nil || r.Membership != nil
	hasBoth := r.Cascade != nil && r.Membership != nil
	if (r.Write != nil) == isCascade || hasBoth {
		return nil, apiconv.Invalid("specify exactly one of write, cascade and membership")
	}
	if r.SkipRefused && !proto.Equal(r.Write, &pembav1.ProposedWrite{Updates: r.Write.GetUpdates()}) {
		return nil, apiconv.Invalid("skip_refused applies only to a write that has nothing but updates")
	}
	v, err := s.NewReadView(ctx, cmp.Or(r.Consistency, apiconv.Acknowledged), nil)
	if err != nil {
		return nil, err
	}
	defer v.Close()
	if isCascade {
		c, err := toSelected("", r)
		if err != nil {
			return nil, err
		}
		plan, err := describeCascade(ctx, s.runner, v.Snap, c)
		return &pembav1.PlanWriteResponse{Plan: plan.GetChange(), Cascade: plan}, err
	}
	var tx store.Transaction
	var refused []*pembav1.RefusedItem
	if r.SkipRefused {
		tx.Bulk = true
		tx.Updates, refused, err = screen(v.Snap, s.Now(), r.Write.Updates)
	} else {
		tx, err = s.toProposed(ctx, r.Write)
	}
	if err != nil {
		return nil, err
	}
	plan, err := s.runner.PlanWrite(ctx, v.Snap, tx)
	if o := apiconv.DeletedObject(r.Write); o != nil && err != nil {
		return nil, explainObjectRefusal(s.Backend, engine.Object{Type: o.ObjectType, ID: o.ObjectId}, err)
	}
	if err != nil {
		return nil, err
	}
	if err := s.previewForgottenStores(ctx, r.Write, &tx, plan); err != nil {
		return nil, err
	}
	described, err := fromPlan(s.Backend, nil, plan, plan.At)
	return &pembav1.PlanWriteResponse{Plan: described, Refused: refused}, err
}

// previewForgottenStores fails the plan of an offboarding where its write would fail.
func (s *accessService) previewForgottenStores(ctx context.Context, w *pembav1.ProposedWrite, tx *store.Transaction, plan *largechange.Plan) error {
	planned := backend.Written{Count: plan.Summary.Deleted, Kept: plan.Verdict.Bans(), Revision: plan.At}
	deleted := apiconv.DeletedObject(w)
	if deleted == nil {
		return s.CheckForgottenStoresOf(ctx, tx, planned)
	}
	o := engine.Object{Type: deleted.ObjectType, ID: deleted.ObjectId}
	if err := s.CheckForgottenStores(ctx, o, planned); err != nil {
		return err
	}
	return s.ReportRemainingStores(ctx, o, plan.At)
}

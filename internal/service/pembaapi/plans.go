package pembaapi

import (
	"cmp"
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// fromPlan describes a plan that was made at a revision. in is nil for the main schema.
func fromPlan(b *backend.Backend, in *openfga.State, p *largechange.Plan, at store.Revision) (*pembav1.ChangePlan, error) {
	s := p.Summary
	out := &pembav1.ChangePlan{
		Added: s.Added, Changed: s.Changed, Deleted: s.Deleted, Unchanged: s.Unchanged, Digest: s.Digest(),
		DeletesMayGrant: p.DeletesMayGrant, ReadAt: apiconv.FromToken(b.Replica.Token(at)), Linked: true,
		KeptBans: gain.KeptBans(p.Verdict.Bans(), in.Plain), RemainingUsersets: p.Usersets,
	}
	var err error
	out.Examples, err = fromUpdates(in, s.Examples)
	return out, err
}

func fromUpdates(in *openfga.State, updates []store.Update) (all []*v1.RelationshipUpdate, _ error) {
	for _, u := range updates {
		m, err := exampleUpdate(in, u)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// PlanWrite implements pemba.v1.
func (s *accessService) PlanWrite(ctx context.Context, r *pembav1.PlanWriteRequest) (*pembav1.PlanWriteResponse, error) {
	isCascade := r.Cascade != nil || r.Membership != nil
	hasBoth := r.Cascade != nil && r.Membership != nil
	if (r.Write != nil) == isCascade || hasBoth {
		return nil, apiconv.Invalid("specify exactly one of write, cascade and membership")
	}
	storeID := selectedStore(ctx)
	if r.SkipRefused && (storeID != "" || !proto.Equal(r.Write, &pembav1.ProposedWrite{Updates: r.Write.GetUpdates()})) {
		return nil, apiconv.Invalid("skip_refused applies only to a write in the main schema that has nothing but updates")
	}
	snap, err := s.planningSnapshot(ctx, r)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	if isCascade {
		c, err := toSelected(storeID, r)
		if err != nil {
			return nil, err
		}
		plan, err := describeCascade(ctx, s.runner, snap, c)
		return &pembav1.PlanWriteResponse{Plan: plan.GetChange(), Cascade: plan}, err
	}
	target, err := s.runner.TargetAt(ctx, snap, storeID)
	if err != nil {
		return nil, err
	}
	var tx store.Transaction
	var refused []*pembav1.RefusedItem
	if r.SkipRefused {
		tx.Bulk = true
		tx.Updates, refused, err = screen(snap, s.Now(), r.Write.Updates)
	} else {
		tx, err = s.toProposed(ctx, target, r.Write)
	}
	if err != nil {
		return nil, err
	}
	plan, err := s.runner.PlanWrite(ctx, target, snap, tx)
	if o := apiconv.DeletedObject(r.Write); o != nil && err != nil {
		return nil, explainObjectRefusal(s.Backend, engine.Object{Type: o.ObjectType, ID: o.ObjectId}, err)
	}
	if err != nil {
		return nil, err
	}
	if err := s.previewForgottenStores(ctx, r.Write, &tx, plan); err != nil {
		return nil, err
	}
	described, err := fromPlan(s.Backend, target.Store(), plan, plan.At)
	return &pembav1.PlanWriteResponse{Plan: described, Refused: refused}, err
}

// planningSnapshot does not ask whether a store answers, because its writes do not either.
func (s *accessService) planningSnapshot(ctx context.Context, r *pembav1.PlanWriteRequest) (*replica.Snapshot, error) {
	consistency := cmp.Or(r.Consistency, apiconv.Acknowledged)
	if selectedStore(ctx) != "" {
		return s.Snapshot(ctx, consistency)
	}
	v, err := s.NewReadView(ctx, consistency, nil)
	if err != nil {
		return nil, err
	}
	return v.Snap, nil
}

// previewForgottenStores fails the plan of an offboarding where its write would fail.
func (s *accessService) previewForgottenStores(ctx context.Context, w *pembav1.ProposedWrite, tx *store.Transaction, plan *largechange.Plan) error {
	if plan.Target.Store() != nil {
		return nil
	}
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

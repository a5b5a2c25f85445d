package pembaapi

import (
	"context"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/gain"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeleteTuples deletes the tuples of a store that match a filter. send, unless it is nil, gets the
// totals after each transaction.
func DeleteTuples(ctx context.Context, runner *largechange.Runner, r *pembav1.DeleteTuplesRequest, send func(*pembav1.DeleteTuplesResponse) error) (*pembav1.DeleteTuplesResponse, error) {
	target, err := runner.Stores.OpenDelete(ctx, r)
	if err != nil {
		return nil, err
	}
	defer target.Close(ctx)
	d, err := runner.NewTupleDeleter(ctx, target, !r.DryRun && r.ExpectedDigest == "")
	if err != nil {
		return nil, err
	}
	kept := func() *pembav1.KeptBans { return gain.KeptBans(d.Verdict.Bans(), target.State.Plain) }
	if r.DryRun {
		p, err := d.Preview(ctx, r.ExpectedDigest)
		if err != nil {
			return nil, err
		}
		plan, err := fromPlan(runner.Backend, target.State, p, target.Snapshot.Revision())
		for _, example := range plan.GetExamples() { // as in ReplaceTuples, a delete has no condition
			example.Relationship.OptionalCaveat = nil
		}
		return &pembav1.DeleteTuplesResponse{Deleted: p.Summary.Deleted, Plan: plan, RemainingUsersets: target.Usersets, KeptBans: kept()}, err
	}
	totals := func() *pembav1.DeleteTuplesResponse {
		resp := &pembav1.DeleteTuplesResponse{Deleted: d.Done.Count, RemainingUsersets: target.Usersets, KeptBans: kept()}
		if d.Done.Count > 0 {
			resp.FirstRevision = uint64(d.First)
			resp.LastRevision = uint64(d.Done.Revision)
		}
		if send != nil {
			resp.DeletedAt = apiconv.FromToken(target.Token())
		}
		return resp
	}
	var progress func() error
	if send != nil {
		progress = func() error { return send(totals()) }
	}
	err = d.Delete(ctx, r.ExpectedDigest, progress)
	return totals(), err
}

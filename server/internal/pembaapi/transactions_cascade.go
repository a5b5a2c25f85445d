package pembaapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/accessdiff"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const maxCascadeRelations = 1000

func toCascade(c *pembav1.Cascade) (core.Cascade, error) {
	root, err := wire.ToObject(c.GetObject(), "cascade.object")
	if n := len(c.GetRelations()); err == nil && (n == 0 || n > maxCascadeRelations) {
		err = wire.Invalid("the cascade has %d relations; specify 1 to %d, such as document#tenant", n, maxCascadeRelations)
	}
	return core.Cascade{Root: root, Relations: c.GetRelations()}, err
}

// DeleteCascade implements pemba.v1.
func (t *transactionService) DeleteCascade(r *pembav1.DeleteCascadeRequest, stream pembav1.TransactionService_DeleteCascadeServer) error {
	ctx := stream.Context()
	c, err := toCascade(r.Cascade)
	if err != nil {
		return err
	}
	var deleted uint64
	progress := core.CascadeProgress{
		Planned: func(p *core.CascadePlan) error {
			plan, err := fromCascadePlan(p)
			if err != nil {
				return err
			}
			return stream.Send(&pembav1.DeleteCascadeResponse{Plan: plan, Deleted: deleted})
		},
		Deleted: func(w core.Written) error {
			deleted = w.Count
			return stream.Send(&pembav1.DeleteCascadeResponse{Deleted: deleted, Revision: uint64(w.Revision)})
		},
	}
	var done core.Written
	if r.DryRun {
		err = t.countCascade(ctx, c, progress.Planned)
	} else {
		done, err = t.Backend.DeleteCascade(ctx, c, progress)
	}
	if err != nil {
		return done.Stopped(explainCascadeRefusal(c, err))
	}
	return stream.Send(&pembav1.DeleteCascadeResponse{Deleted: deleted, Complete: true, DeletedAt: wire.FromToken(t.Replica.Token(t.Replica.Head()))})
}

func (t *transactionService) countCascade(ctx context.Context, c core.Cascade, send func(*core.CascadePlan) error) error {
	snap, err := t.Snapshot(ctx, wire.FullyConsistent)
	if err != nil {
		return err
	}
	defer snap.Close()
	plan, err := t.PreviewCascade(ctx, snap, c)
	if err != nil {
		return err
	}
	defer plan.Close()
	return send(plan)
}

func fromCascadePlan(p *core.CascadePlan) (*pembav1.CascadePlan, error) {
	out := &pembav1.CascadePlan{Objects: p.Objects, Relationships: uint64(p.Total), Kept: p.Kept, KeptInPortal: p.KeptInPortal}
	if p.Resumed {
		out.ResumedJournal = p.Journal
		out.EarlierRevisions = p.Earlier
	}
	for _, link := range p.KeptBy {
		r, err := wire.FromRelationship(link)
		if err != nil {
			return nil, err
		}
		out.KeptBy = append(out.KeptBy, r)
	}
	return out, nil
}

func explainCascadeRefusal(c core.Cascade, err error) error {
	if e, ok := errors.AsType[*store.ConstraintError](err); ok {
		return fmt.Errorf("cannot delete %s: %w; add %s#%s to the cascade, or give %s another %[4]s", c.Root, e, e.Resource.Type, e.Relations[0], e.Resource)
	}
	return err
}

// proposeCascade applies a cascade to the second state of a comparison. The caller must close the plan.
func (s *accessService) proposeCascade(ctx context.Context, snap *replica.Snapshot, request *pembav1.Cascade, c *accessdiff.Comparison) (*core.CascadePlan, error) {
	selected, err := toCascade(request)
	if err != nil {
		return nil, err
	}
	plan, err := s.PreviewCascade(ctx, snap, selected)
	if err != nil {
		return nil, explainCascadeRefusal(selected, err)
	}
	c.After.Reader = engine.Without(c.After.Reader, plan.Deletes)
	c.Streamed = plan.Relationships
	return plan, nil
}

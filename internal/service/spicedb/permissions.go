package spicedb

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
)

// permissionsService is authzed.api.v1.PermissionsService. Its methods are in
// permissions*.go (checks, expansions and lookups) and relationships*.go.
type permissionsService struct {
	v1.UnimplementedPermissionsServiceServer
	*API
	contextual *backend.Contextual    // of the one request that this value serves; usually nil
	where      *engine.ResourceFilter // of LookupResourcesWhere; otherwise nil
}

// CheckPermission answers one check.
func (p *permissionsService) CheckPermission(ctx context.Context, r *v1.CheckPermissionRequest) (*v1.CheckPermissionResponse, error) {
	q, err := apiconv.ToCheck(r)
	if err != nil {
		return nil, err
	}
	a, err := p.NewReadView(ctx, r.Consistency, r.Context)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	done, err := p.Work(ctx, backend.ShortWork)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := a.AddContextual(ctx, p.contextual); err != nil {
		return nil, err
	}
	if legacy := wantsLegacyTrace(ctx); (legacy || r.WithTracing) && p.Access.MayTrace(ctx) {
		return p.tracedCheck(ctx, a, q, legacy)
	}
	ctx, end := p.StartSpan(ctx, "engine.Check")
	begun := p.Decisions.Begin()
	answer, err := a.Engine.Check(ctx, q.Resource, q.Permission, q.Subject)
	end()
	p.Checked(metrics.SingleCheck, answer, err)
	p.LogDecision(ctx, "check", a, q, answer, err, begun)
	p.traceIfSlow(ctx, a, q)
	if err != nil {
		return nil, err
	}
	backend.CallOf(ctx).Answered(answer)
	return checkResponse(a, answer), nil
}

func checkResponse(a *backend.ReadView, answer engine.Answer) *v1.CheckPermissionResponse {
	return &v1.CheckPermissionResponse{
		CheckedAt:         a.Token(),
		Permissionship:    apiconv.FromState(answer.State),
		PartialCaveatInfo: apiconv.FromMissing(answer.Missing),
		OptionalExpiresAt: apiconv.FromTime(answer.Until),
	}
}

// tracedCheck answers one check with its trace.
func (p *permissionsService) tracedCheck(ctx context.Context, a *backend.ReadView, q apiconv.CheckQuestion, legacy bool) (*v1.CheckPermissionResponse, error) {
	if err := backend.MayReveal(ctx, a.Engine.Schema, q.Resource.Type, q.Permission); err != nil {
		return nil, err
	}
	begun := p.Decisions.Begin()
	answer, trace, err := p.explain(ctx, a, q)
	p.Checked(metrics.SingleCheck, answer, err)
	p.LogDecision(ctx, "check", a, q, answer, err, begun)
	if err != nil {
		return nil, err
	}
	backend.CallOf(ctx).Answered(answer)
	if trace.SchemaUsed, err = tracedSchema(ctx, a.Engine.Schema); err != nil {
		return nil, err
	}
	if legacy {
		setLegacyTrace(ctx, trace)
	}
	resp := checkResponse(a, answer)
	resp.DebugTrace = trace
	return resp, nil
}

// ExpandPermissionTree returns the tree of sets that a permission consists of.
func (p *permissionsService) ExpandPermissionTree(ctx context.Context, r *v1.ExpandPermissionTreeRequest) (*v1.ExpandPermissionTreeResponse, error) {
	resource, err := apiconv.ToObject(r.Resource, "resource")
	if err != nil {
		return nil, err
	}
	a, err := p.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	done, err := p.Work(ctx, backend.ShortWork)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := backend.MayReveal(ctx, a.Engine.Schema, resource.Type, r.Permission); err != nil {
		return nil, err
	}
	ctx, end := p.StartSpan(ctx, "engine.Expand")
	tree, err := a.Engine.Expand(ctx, resource, r.Permission, false)
	end()
	if err != nil {
		return nil, err
	}
	return &v1.ExpandPermissionTreeResponse{ExpandedAt: a.Token(), TreeRoot: apiconv.FromTree(tree)}, nil
}

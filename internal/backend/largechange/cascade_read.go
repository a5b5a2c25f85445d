package largechange

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// CascadeSummary describes the boundary of a cascade.
type CascadeSummary struct {
	Objects, Kept map[string]uint64 // by type
	KeptBy        []engine.Relationship
	Outbound      Links // to the groups and parents outside it
	Inbound       Links // of objects outside it
	Ownership     *Ownership
}

// Tenant has the objects of a cascade, with stored names. The caller must call Close.
type Tenant struct {
	*cascade.Set
	target    cascadeTarget
	ownership *Ownership
	scratch   *bulk.Spool
}

// Close removes the temporary files.
func (t *Tenant) Close() {
	t.Set.Close()
	t.scratch.Close()
}

// FindTenant returns the objects that a cascade reaches in a view. It fails if the caller has
// forgotten a relation, unless that allows it. The caller must have a turn of long work.
func (s *Runner) FindTenant(ctx context.Context, v *backend.ReadView, c Cascade) (*Tenant, error) {
	t, err := s.findUnchecked(ctx, v, c)
	if err != nil {
		return nil, err
	}
	if err := t.checkWhole(ctx); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

func (t *Tenant) checkWhole(ctx context.Context) error {
	t.ownership = t.target.ownership(ctx, t.Set)
	return t.target.checkWhole(ctx, t.Set, t.ownership)
}

// findUnchecked is FindTenant without its checks for forgotten relations and a missing tenant.
func (s *Runner) findUnchecked(ctx context.Context, v *backend.ReadView, c Cascade) (*Tenant, error) {
	target, err := s.namesForRead(ctx, v, c)
	if err != nil {
		return nil, err
	}
	target.rootFilters = []store.Filter{target.filter(target.root, false), target.filter(target.root, true)}
	t := &Tenant{target: target, scratch: s.NewSpool(store.Delete)}
	t.Set = s.newSet(ctx, v.Snap, v.Engine.Now, &t.target, t.scratch.Scratch)
	if err := t.Find(); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

func (s *Runner) namesForRead(ctx context.Context, v *backend.ReadView, c Cascade) (cascadeTarget, error) {
	if v.Store != nil {
		models, err := v.Store.Models(ctx)
		if err != nil {
			return cascadeTarget{}, err
		}
		return s.namesInStore(ctx, v.Store, models, c)
	}
	target, err := s.namesInSchema(ctx, v.Snap, c)
	if err != nil {
		return target, err
	}
	if err := target.checkReadable(scope.Of(ctx)); err != nil {
		return target, err
	}
	return target, s.checkSourcesCurrent(ctx, &target)
}

// ReadCascade visits the unexpired relationships that a cascade would delete, including those that
// only their owner could. own is false if the resource is outside the cascade.
func (s *Runner) ReadCascade(ctx context.Context, v *backend.ReadView, c Cascade, visit func(r engine.Relationship, own bool) error) (*CascadeSummary, error) {
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return nil, err
	}
	defer done()
	set, err := s.FindTenant(ctx, v, c)
	if err != nil {
		return nil, err
	}
	defer set.Close()
	summary := &CascadeSummary{Kept: set.Kept, KeptBy: set.KeptBy, Outbound: Links{}, Inbound: Links{}, Ownership: set.ownership}
	links := effect.Model{Schemas: set.Schemas}.Links()
	summary.Objects, err = set.Each(func(r engine.Relationship, own bool) error {
		switch {
		case !r.Trait.Alive(set.Now):
			return nil
		case !own:
			summary.Inbound.add(v.Store, r)
		case links.Bit(effect.KindOf(&r)) != 0 && !set.Has(r.Subject.Object):
			summary.Outbound.add(v.Store, r)
		}
		return visit(r, own)
	})
	return summary, err
}

// checkReadable requires that a key may read every type that can refer to the root or a child.
func (t *cascadeTarget) checkReadable(key *scope.Scope) error {
	types := append(t.childTypes(), t.schemas[0].Type(t.root.Type))
	for _, r := range t.schemas[0].Relations() {
		if !key.Type(r.Type.Name) && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return slices.Contains(types, a.Type) }) {
			return key.RefuseType("other types can refer to the objects of %s", t.root)
		}
	}
	return nil
}

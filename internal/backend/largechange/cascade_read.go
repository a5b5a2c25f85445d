package largechange

import (
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/replica"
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

// ReadCascade visits the unexpired relationships that a cascade in the main schema would delete,
// including those that only their owner could. own is false if the resource is outside the cascade.
func (s *Runner) ReadCascade(ctx context.Context, snap *replica.Snapshot, now time.Time, c Cascade, visit func(r engine.Relationship, own bool) error) (*CascadeSummary, error) {
	target, err := s.namesInSchema(ctx, snap, c)
	if err != nil {
		return nil, err
	}
	if err := target.checkReadable(scope.Of(ctx)); err != nil {
		return nil, err
	}
	if err := s.checkSourcesCurrent(ctx, &target); err != nil {
		return nil, err
	}
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return nil, err
	}
	defer done()
	target.rootFilters = []store.Filter{target.filter(c.Root, false), target.filter(c.Root, true)}
	scratch := s.NewSpool(store.Delete)
	defer scratch.Close()
	set := s.newSet(ctx, snap, now, &target, scratch.Scratch)
	defer set.Close()
	if err := set.Find(); err != nil {
		return nil, err
	}
	summary := &CascadeSummary{Kept: set.Kept, KeptBy: set.KeptBy, Outbound: Links{}, Inbound: Links{}, Ownership: target.ownership(ctx, set)}
	if err := checkWhole(ctx, set, summary.Ownership); err != nil {
		return nil, err
	}
	links := effect.Model{Schemas: target.schemas}.Links()
	summary.Objects, err = set.Each(func(r engine.Relationship, own bool) error {
		switch {
		case !r.Trait.Alive(now):
			return nil
		case !own:
			summary.Inbound.add(nil, r)
		case links.Bit(effect.KindOf(&r)) != 0 && !set.Has(r.Subject.Object):
			summary.Outbound.add(nil, r)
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

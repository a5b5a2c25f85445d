package core

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/bulk"
	"github.com/pemba-authz/pemba/server/internal/cascade"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// Cascade is an object, and the relations through which others belong to it, as TYPE#RELATION.
type Cascade struct {
	Root      engine.Object
	Relations []string
}

// operation identifies a cascade in a suspension and in its journal, so it must not change.
func (c Cascade) operation() Operation {
	relations := slices.Compact(slices.Sorted(slices.Values(c.Relations)))
	return Operation{Name: "delete", Input: c.Root.String() + " through " + strings.Join(relations, ", ")}
}

func (c Cascade) journal() string { return cascade.Journal(c.operation().Input) }

// parents refuses a relation that cannot lead to the root, because its objects would be left behind.
func (c Cascade) parents(s *schema.Schema) (all []*schema.Relation, _ error) {
	if err := engine.CheckType(s, c.Root.Type); err != nil {
		return nil, err
	}
	for _, name := range c.Relations {
		typeName, relation, _ := strings.Cut(name, "#")
		if typeName == "" || relation == "" {
			return nil, wire.Invalid("cascade %.200q: expected TYPE#RELATION, such as document#tenant", name)
		}
		r, err := engine.Resolve(s, typeName, relation)
		if err != nil {
			return nil, err
		}
		if r.IsPermission() {
			return nil, wire.Invalid("cascade %s is a permission: specify the relation that names the parent", r)
		}
		all = append(all, r)
	}
	deleted := map[string]bool{c.Root.Type: true}
	for unconnected := slices.Clone(all); len(unconnected) > 0; {
		i := slices.IndexFunc(unconnected, func(r *schema.Relation) bool {
			// A further parent relation of a deleted type can only keep objects.
			return deleted[r.Type.Name] && r.Type.Name != c.Root.Type || slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return deleted[a.Type.Name] })
		})
		if i < 0 {
			return nil, wire.Invalid("cascade %s does not lead to %s: specify every relation on the way from the child to it", unconnected[0], c.Root)
		}
		deleted[unconnected[i].Type.Name] = true
		unconnected = slices.Delete(unconnected, i, i+1)
	}
	return all, nil
}

// CascadePlan is a validated cascade at one revision. The caller must call Close.
type CascadePlan struct {
	*cascade.Set
	Objects      map[string]uint64 // by type
	Total        int               // relationships
	KeptInPortal bool

	Journal string   // the prefix of its documents
	Resumed bool     // they exist
	Earlier []uint64 // the revisions that have deleted a part, as far as they can be undone

	change Change
}

// Close removes the temporary files.
func (p *CascadePlan) Close() {
	p.Set.Close()
	p.change.Updates.Close()
}

func (p *CascadePlan) isAtomic() bool {
	return p.Total <= p.change.PartSize && p.change.Updates.Bytes() <= bulk.PartBytes
}

// PreviewCascade returns the plan of DeleteCascade, or the error with which that would fail.
func (s *Backend) PreviewCascade(ctx context.Context, snap *replica.Snapshot, c Cascade) (*CascadePlan, error) {
	p, err := s.planCascade(ctx, snap, c)
	if err != nil || p.isAtomic() {
		return p, err
	}
	if err := s.CheckChange(ctx, p.change); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (s *Backend) planCascade(ctx context.Context, snap *replica.Snapshot, c Cascade) (*CascadePlan, error) {
	state, err := s.suspensionAt(snap)
	if err != nil {
		return nil, err
	}
	parents, err := c.parents(state.original)
	if err != nil {
		return nil, err
	}
	root, keptInPortal, err := s.ObjectDelete(ctx, c.Root)
	if err == nil {
		err = s.admitCascade(ctx, root, c.Root, parents)
	}
	if err != nil {
		return nil, err
	}
	updates := s.NewSpool(store.Delete)
	config := cascade.Config{
		Schema: state.original, Reader: snap, Now: s.Now(), Root: c.Root, Parents: parents,
		Scratch: updates.Scratch, Pause: func() error { return Pause(ctx) },
		Spares: func(r *engine.Relationship) bool {
			return !slices.ContainsFunc(root.Deletes, func(d store.FilterDelete) bool { return d.Filter.Matches(r) })
		},
	}
	config.Scratch.Memory = maxRequestMemory / 2
	if memory := s.Limits.Engine.CandidateBytes; memory > 0 {
		config.Scratch.Memory = int(memory / 2)
	}
	p := &CascadePlan{Set: cascade.New(config), KeptInPortal: keptInPortal, Journal: c.journal(), change: Change{
		Operation: c.operation(), Updates: updates, At: snap.Revision(),
		PartSize: min(s.Limits.Delete, DefaultPartSize, s.Replica.MaxAtomic()),
	}}
	if err := s.listCascade(ctx, snap, p); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// admitCascade requires that the caller could call DeleteObject for each type. The schema decides
// that, so a refusal reveals no data, and does not come halfway.
func (s *Backend) admitCascade(ctx context.Context, tx store.Transaction, root engine.Object, parents []*schema.Relation) error {
	if err := s.CheckWrite(ctx, &tx); err != nil {
		return err
	}
	for _, r := range parents {
		tx = s.deleting(store.Filter{ResourceType: r.Type.Name}, store.Filter{Subject: &store.SubjectFilter{Type: r.Type.Name}})
		if err := s.CheckWrite(ctx, &tx); err != nil {
			return fmt.Errorf("cannot delete what belongs to %s through %s: %w", root, r, err)
		}
	}
	return nil
}

func (s *Backend) listCascade(ctx context.Context, snap *replica.Snapshot, p *CascadePlan) error {
	done, err := s.Work(ctx, LongWork)
	if err != nil {
		return err
	}
	defer done()
	if err := p.resume(ctx, snap); err != nil {
		return err
	}
	if err := p.Find(); err != nil {
		return err
	}
	constrained := s.NewSpool(store.Delete) // a deleted object keeps no relationship, so it violates nothing
	defer constrained.Close()
	p.Objects, err = p.Each(func(r engine.Relationship, own bool) error {
		u := store.Update{Op: store.Delete, Relationship: r}
		if !own && requiresRelationship(p.Schema.Type(r.Resource.Type)) {
			if err := constrained.Add(u); err != nil {
				return err
			}
		}
		return p.change.Updates.Add(u)
	})
	if err != nil {
		return err
	}
	p.Total = p.change.Updates.Len()
	return constrained.EachResource(func(updates []store.Update) error {
		_, err := s.Replica.Judge(ctx, snap, store.Transaction{Updates: updates, Bulk: true})
		if err != nil {
			return err
		}
		return Pause(ctx)
	})
}

package largechange

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Cascade is an object, and the relations through which others belong to it, as TYPE#RELATION.
type Cascade struct {
	StoreID   string // empty for the main schema
	Root      engine.Object
	Relations []string
	Owns      []string // their subjects belong to their resource

	// Member, unless it is zero, is removed from these objects, which stay. See member.go.
	Member engine.Object
}

func (c Cascade) hasMember() bool { return c.Member != engine.Object{} }

// String identifies a cascade in a suspension and in its journal, so it must not change.
func (c Cascade) String() string {
	list := func(names []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
	}
	text := c.Root.String()
	if len(c.Relations) > 0 {
		text += " through " + list(c.Relations)
	}
	if len(c.Owns) > 0 {
		text += " owning " + list(c.Owns)
	}
	if c.hasMember() {
		return c.Member.String() + " within " + text
	}
	return text
}

func (c Cascade) operation() backend.Operation {
	op := backend.Operation{Name: "delete", Input: c.String()}
	if c.StoreID != "" {
		op.Input += " in store " + c.StoreID
	}
	return op
}

func (c Cascade) journal(within string) string { return cascade.Journal(within, c.operation().Input) }

// CascadePlan is a validated cascade at one revision. Except for the keys of Severed, it has stored
// names. The caller must call Close.
type CascadePlan struct {
	*cascade.Set
	cascadeTarget
	Plan    *Plan
	Objects map[string]uint64 // by type
	Total   int               // relationships
	Severed Links
	Keeps   *MemberKeeps // nil without a member

	Ownership *Ownership

	Resumed bool     // the journal exists
	Stale   bool     // it is older than the history, which would show what has left the root since
	Earlier []uint64 // the revisions that have deleted a part, as far as they can be undone

	hadMember bool  // an earlier round has deleted something, so the root existed
	urgent    bool  // see gain.Delete
	hold      *hold // nil without a review
	stranded  error // see findStranded
}

// Links are some relationships, by their TYPE#RELATION.
type Links map[string]*LinkGroup

// LinkGroup counts the relationships of one relation, and has the first few.
type LinkGroup struct {
	Count    uint64
	Examples []engine.Relationship
}

const groupExamples = 10

// add counts a relationship under its name in a store, or in the main schema if in is nil.
func (all Links) add(in *openfga.State, link engine.Relationship) {
	plain := in.Plain(link)
	name := plain.Resource.Type + "#" + plain.Relation
	group := all[name]
	if group == nil {
		group = &LinkGroup{}
		all[name] = group
	}
	group.Count++
	if group.Count <= groupExamples {
		group.Examples = append(group.Examples, link.Key())
	}
}

// Close removes the temporary files.
func (p *CascadePlan) Close() { p.Plan.Close() }

// PreviewCascade returns the plan of DeleteCascade, or the error with which that would fail, except
// for CascadePlan.Refusal.
func (s *Runner) PreviewCascade(ctx context.Context, snap *replica.Snapshot, c Cascade) (*CascadePlan, error) {
	p, err := s.planCascade(ctx, snap, c, false)
	if err != nil {
		return nil, err
	}
	if err := s.CheckPlan(ctx, p.Plan); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (s *Runner) planCascade(ctx context.Context, snap *replica.Snapshot, c Cascade, urgent bool) (*CascadePlan, error) {
	if err := s.checkRemovalHasLinks(ctx, snap, c); err != nil {
		return nil, err
	}
	target, err := s.resolveCascade(ctx, snap, c)
	if err != nil {
		return nil, err
	}
	updates := s.NewSpool(store.Delete)
	p := &CascadePlan{Set: s.newSet(ctx, snap, s.Now(), &target, updates.Scratch), cascadeTarget: target, Severed: Links{}, urgent: urgent}
	p.Plan = &Plan{Summary: bulk.NewSummary(), Release: p.Set.Close, Change: Change{
		Operation: c.operation(), Target: target.Target, Updates: updates, At: snap.Revision(),
		PartSize: min(s.Limits.Delete, DefaultPartSize, s.Replica.MaxAtomic()),
	}}
	if err := s.listCascade(ctx, snap, p); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (s *Runner) newSet(ctx context.Context, snap *replica.Snapshot, now time.Time, target *cascadeTarget, scratch spool.Config) *cascade.Set {
	config := cascade.Config{
		Schemas: target.schemas, Reader: snap, Now: now, Root: target.root, Parents: target.parents, Owning: target.owning, Member: target.member,
		Scratch: scratch, Pause: func() error { return backend.Pause(ctx) },
		Spares: func(r *engine.Relationship) bool {
			return !slices.ContainsFunc(target.rootFilters, func(f store.Filter) bool { return f.Matches(r) })
		},
	}
	if target.Store != nil {
		config.Scan = func(o engine.Object, asSubject bool) iter.Seq2[engine.Relationship, error] {
			return snap.Relationships(ctx, target.filter(o, asSubject), nil)
		}
	}
	config.Scratch.Memory = s.requestMemory() / 2
	return cascade.New(config)
}

func (s *Runner) listCascade(ctx context.Context, snap *replica.Snapshot, p *CascadePlan) error {
	done, err := s.Work(ctx, backend.LongWork)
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
	if err := s.reviewCascade(ctx, snap, p); err != nil {
		return err
	}
	if p.Member != nil {
		if err := cmp.Or(p.listKept(ctx), p.checkLastHolder(ctx, snap)); err != nil {
			return err
		}
	}
	p.Ownership = p.ownership(ctx, p.Set)
	p.stranded = p.findStranded(ctx)
	constrained := s.NewSpool(store.Delete) // a deleted object keeps no relationship, so it violates nothing
	defer constrained.Close()
	count := s.summarizeDelete(p.Plan.Summary)
	mayGrant := map[effect.Kind]bool{}
	usesSelf := p.selfTypes()
	p.Objects, err = p.Each(func(r engine.Relationship, own bool) error {
		u := store.Update{Op: store.Delete, Relationship: r.Key()}
		if p.Store != nil {
			if err := s.checkOwner(&u); err != nil {
				return err
			}
		}
		if !own && p.Store == nil && requiresRelationship(p.Schemas[0].Type(r.Resource.Type)) {
			if err := constrained.Add(u); err != nil {
				return err
			}
		}
		if !own && p.Member == nil && r.Trait.Alive(p.Now) {
			p.Severed.add(p.Store, r)
		}
		if !own || usesSelf[r.Resource.Type] { // any other deleted object keeps no permission
			mayGrant[effect.KindOf(&r)] = true
		}
		return cmp.Or(count(r), p.Plan.Updates.Add(u))
	})
	if err != nil {
		return err
	}
	p.Total = p.Plan.Updates.Len()
	p.Plan.Atomic = p.Total <= p.Plan.PartSize && p.Plan.Updates.Bytes() <= bulk.PartBytes
	deletes := spooledDeletes(mayGrant, p.Plan.Updates)
	if backend.AllowsGain(ctx) || p.Plan.Verdict.Refuses() || p.Plan.Verdict.MayLift() { // otherwise the review has ruled it out
		p.Plan.DeletesMayGrant, err = s.deletesMayGrant(ctx, p.Target, snap, deletes)
	}
	if err != nil {
		return err
	}
	return constrained.EachResource(func(updates []store.Update) error {
		_, err := s.Replica.Validate(ctx, snap, store.Transaction{Updates: updates, Bulk: true})
		if err != nil {
			return err
		}
		return backend.Pause(ctx)
	})
}

func (p *CascadePlan) selfTypes() map[string]bool {
	types := map[string]bool{}
	for _, s := range p.Schemas {
		for _, t := range s.Types() {
			types[t.Name] = types[t.Name] || effect.UsesSelf(t)
		}
	}
	return types
}

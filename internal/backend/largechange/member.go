package largechange

import (
	"context"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// The removal of a member is a cascade that deletes only the member's relationships. It has the
// rounds of cascade.go, with these invariants in place of the journal's:
//
//   - No link that leads to a further object is deleted, so every plan finds the same objects as
//     an uninterrupted call.
//   - The call succeeds only after a plan that has nothing to delete. So it misses no share that was
//     committed before that plan, not even on an object that has joined the tenant meanwhile.

// MemberKeeps is what the removal of a member leaves.
type MemberKeeps struct {
	Bans      Links
	Shared    Links             // on objects that also have another parent
	Unreached map[string]uint64 // on types outside the cascade, by type
	Unlinked  Links             // on objects of its types that have neither a parent nor an owner
	Remaining []*Remaining      // see FindRemaining

	Incomplete string // why the removal fails, if it does; set with Remaining

	Unfollowed Links // see cascade.Boundary.Unfollowed; only if the member has relationships that were not reached
	Lifted     Links // are deleted, although an exclusion subtracts their relation
}

// admitMember completes the target. It requires that the caller could delete the member from each
// type by a filter. The schema decides that, so a refusal reveals no data, and does not come halfway.
func (s *Runner) admitMember(ctx context.Context, t *cascadeTarget, member engine.Object) error {
	current := t.schemas[0]
	if err := engine.CheckType(current, member.Type); err != nil {
		return err
	}
	t.member = &cascade.Member{Object: member, Schema: current, Bans: effect.Bans(current)}
	var filters []store.Filter
	for _, of := range t.types() {
		filters = append(filters, t.memberFilters(engine.Object{Type: of.Name})...)
	}
	if len(filters) == 0 {
		return apiconv.Invalid("no relation of %s or its cascade grants anything to the type %s: specify the member, and a cascade that reaches its grants", t.root, member.Type)
	}
	t.rootFilters = t.memberFilters(t.root)
	tx := s.Deleting(filters...)
	if err := s.CheckWrite(ctx, &tx); err != nil {
		return fmt.Errorf("cannot delete %s within %s: %w", member, t.root, err)
	}
	return nil
}

// memberFilters select what the member loses on an object, or on all of a type.
func (t *cascadeTarget) memberFilters(o engine.Object) []store.Filter {
	return t.someMemberFilters(o, func(*schema.Relation) bool { return true })
}

// someMemberFilters is memberFilters for the wanted relations.
func (t *cascadeTarget) someMemberFilters(o engine.Object, wanted func(*schema.Relation) bool) []store.Filter {
	all := store.Filter{ResourceType: o.Type, ResourceID: o.ID, Subject: &store.SubjectFilter{Type: t.member.Type, ID: t.member.ID}}
	var filters []store.Filter
	omits := false
	for _, r := range t.member.Schema.Type(o.Type).Members {
		switch {
		case !slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Type.Name == t.member.Type && !a.Wildcard }):
		case t.member.Bans[r] || !wanted(r):
			omits = true
		default:
			f := all
			f.Relation = r.Name
			filters = append(filters, f)
		}
	}
	if len(filters) > 1 && !omits {
		return []store.Filter{all}
	}
	return filters
}

// listKept sets Keeps, except for the remaining access.
func (p *CascadePlan) listKept(ctx context.Context) error {
	p.Keeps = &MemberKeeps{Bans: Links{}, Shared: Links{}, Unreached: map[string]uint64{}, Unfollowed: Links{}, Lifted: Links{}, Unlinked: Links{}}
	types := p.types()
	subtracted := effect.Subtracted(p.Schemas[0])
	key := scope.Of(ctx)
	hasUnreached := false
	for r := range p.OfMember() {
		switch {
		case p.Has(r.Resource) && p.NamesParent(&r):
			return apiconv.Invalid("%s is the parent of %s, so it is no member of %s: to delete it with what belongs to it, use a cascade from %[1]s", p.Member.Object, r.Resource, p.Root)
		case !r.Trait.Alive(p.Now) || p.IsOwnedMember(r.Resource):
		case p.Deletes(r):
			if p.NamesOwned(&r) && p.Has(p.Member.Object) && p.OwnsAny(p.Member.Object) {
				return apiconv.Invalid("%s is owned by %s and owns other objects, so it is no member of %s: to delete it with what it owns, use a cascade from %[1]s", p.Member.Object, r.Resource, p.Root)
			}
			p.Watch(r.Resource)
			if subtracted[p.Schemas[0].Relation(r.Resource.Type, r.Relation)] {
				p.Keeps.Lifted.add(nil, r)
			}
		case p.Has(r.Resource):
			p.Keeps.Bans.add(nil, r)
		case p.Reaches(r.Resource):
			p.Keeps.Shared.add(nil, r)
		case key.Type(r.Resource.Type):
			hasUnreached = true
			if !slices.Contains(types, p.Schemas[0].Type(r.Resource.Type)) {
				p.Keeps.Unreached[r.Resource.Type]++
			} else if cascade.BoundaryOf(p.Set).IsOrphan(r.Resource) {
				p.Keeps.Unlinked.add(nil, r)
			}
		}
	}
	if !hasUnreached {
		return p.Err()
	}
	for link := range cascade.BoundaryOf(p.Set).Unfollowed {
		if key.Type(link.Resource.Type) {
			p.Keeps.Unfollowed.add(nil, link)
		}
	}
	return p.Err()
}

// checkLastHolder applies at_least_one to the root even if it loses all its relationships. The store
// would take that for its deletion, but here its objects stay. They keep their links, so the store
// checks them itself.
func (p *CascadePlan) checkLastHolder(ctx context.Context, snap *replica.Snapshot) error {
	for _, c := range p.Schemas[0].Type(p.Root.Type).Constraints {
		if c.Kind != schema.AtLeastOne {
			continue
		}
		relation := c.Relations[0].Name
		isLast := false
		for r, err := range snap.Relationships(ctx, store.Filter{ResourceType: p.Root.Type, ResourceID: p.Root.ID, Relation: relation}, nil) {
			if err != nil {
				return err
			}
			isLast = p.Deletes(r)
			if !isLast {
				break
			}
		}
		if isLast {
			return &store.ConstraintError{Constraint: c.Name, Kind: c.Kind, Relations: []string{relation}, Resource: p.Root}
		}
	}
	return nil
}

package largechange

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/replica"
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
	if err := engine.CheckType(t.schemas[0], member.Type); err != nil {
		return err
	}
	filters, err := t.setMember(member)
	if err != nil {
		return err
	}
	tx := s.Deleting(filters...)
	if err := s.CheckWrite(ctx, &tx); err != nil {
		return fmt.Errorf("cannot delete %s within %s: %w", member, t.root, err)
	}
	return nil
}

// setMember takes a stored name. It returns what the member can lose on the cascade's types.
func (t *cascadeTarget) setMember(member engine.Object) (filters []store.Filter, _ error) {
	t.member = &cascade.Member{Object: member, Schemas: t.schemas, Bans: t.inAllSchemas(effect.Bans)}
	for _, of := range t.types() {
		filters = append(filters, t.memberFilters(engine.Object{Type: of.Name})...)
	}
	if len(filters) == 0 {
		return nil, apiconv.Invalid("no relation of %s or its cascade grants anything to the type %s: specify the member, and a cascade that reaches its grants", t.plain(t.root), t.plain(member).Type)
	}
	t.rootFilters = t.memberFilters(t.root)
	return filters, nil
}

// inAllSchemas joins the relations that an analysis finds in each schema.
func (t *cascadeTarget) inAllSchemas(find func(*schema.Schema) map[*schema.Relation]bool) map[*schema.Relation]bool {
	all := map[*schema.Relation]bool{}
	for _, s := range t.schemas {
		maps.Copy(all, find(s))
	}
	return all
}

// subtracted reports which relations an exclusion of any schema subtracts.
func (t *cascadeTarget) subtracted() func(typeName, relation string) bool {
	found := t.inAllSchemas(effect.Subtracted)
	return func(typeName, relation string) bool {
		return slices.ContainsFunc(t.schemas, func(s *schema.Schema) bool { return found[s.Relation(typeName, relation)] })
	}
}

// memberFilters select what the member loses on an object, or on all of a type.
func (t *cascadeTarget) memberFilters(o engine.Object) []store.Filter {
	return t.someMemberFilters(o, func(*schema.Relation) bool { return true })
}

// someMemberFilters is memberFilters for the wanted relations.
func (t *cascadeTarget) someMemberFilters(o engine.Object, wanted func(*schema.Relation) bool) []store.Filter {
	all := t.filter(o, false)
	all.Subject = &store.SubjectFilter{Type: t.member.Type, ID: t.member.ID}
	var filters []store.Filter
	omits := false
	for _, r := range t.relationsOf(o.Type) {
		switch {
		case !slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Type.Name == t.member.Type && !a.Wildcard }):
		case t.member.IsBan(o.Type, r.Name) || !wanted(r):
			omits = true
		case slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Relation == r.Name }): // of another model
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
	subtracted := p.subtracted()
	isVisible := p.visible(ctx)
	member := p.plain(p.Member.Object)
	hasUnreached := false
	for r := range p.OfMember() {
		switch {
		case p.Has(r.Resource) && p.NamesParent(&r):
			return apiconv.Invalid("%s is the parent of %s, so it is no member of %s: to delete it with what belongs to it, use a cascade from %[1]s", member, p.plain(r.Resource), p.plain(p.Root))
		case !r.Trait.Alive(p.Now) || p.IsOwnedMember(r.Resource):
		case p.Deletes(r):
			if p.NamesOwned(&r) && p.Has(p.Member.Object) && p.OwnsAny(p.Member.Object) {
				return apiconv.Invalid("%s is owned by %s and owns other objects, so it is no member of %s: to delete it with what it owns, use a cascade from %[1]s", member, p.plain(r.Resource), p.plain(p.Root))
			}
			p.Watch(r.Resource)
			if subtracted(r.Resource.Type, r.Relation) {
				p.Keeps.Lifted.add(p.Store, r)
			}
		case p.Has(r.Resource):
			p.Keeps.Bans.add(p.Store, r)
		case p.Reaches(r.Resource):
			p.Keeps.Shared.add(p.Store, r)
		case isVisible(r.Resource.Type):
			hasUnreached = true
			if !slices.Contains(types, p.typeNamed(r.Resource.Type)) {
				p.Keeps.Unreached[r.Resource.Type]++
			} else if cascade.BoundaryOf(p.Set).IsOrphan(r.Resource) {
				p.Keeps.Unlinked.add(p.Store, r)
			}
		}
	}
	if !hasUnreached {
		return p.Err()
	}
	for link := range cascade.BoundaryOf(p.Set).Unfollowed {
		if isVisible(link.Resource.Type) {
			p.Keeps.Unfollowed.add(p.Store, link)
		}
	}
	return p.Err()
}

// checkLastHolder applies at_least_one to the root even if it loses all its relationships. The store
// would take that for its deletion, but here its objects stay. They keep their links, so the store
// checks them itself.
func (p *CascadePlan) checkLastHolder(ctx context.Context, snap *replica.Snapshot) error {
	for _, c := range p.typeNamed(p.Root.Type).Constraints {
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

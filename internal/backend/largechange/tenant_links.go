package largechange

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/schema"
)

// The checks of this file refuse a call that has forgotten relations of its tenant, and name their flags.

// missingLinks has a link of each relation that a call lacks, by its TYPE#RELATION.
type missingLinks struct {
	parents, owned map[string]engine.Relationship
	example        *engine.Object // to which they lead; nil if nothing would be lost
}

func newMissingLinks() *missingLinks {
	return &missingLinks{parents: map[string]engine.Relationship{}, owned: map[string]engine.Relationship{}}
}

// addOwned adds the links to objects that have grants. What the tenant itself points to may be its
// platform, and a role with only wildcards may be meant for all.
func (m *missingLinks) addOwned(set *cascade.Set, ownership *Ownership, counts func(engine.Relationship) bool) {
	for name, group := range ownership.Unowned {
		for _, link := range group.Examples {
			if link.Resource != set.Root && counts(link) && cascade.BoundaryOf(set).HasMore(link.Subject.Object, true) {
				m.owned[name] = link
				m.example = cmp.Or(m.example, &link.Subject.Object)
			}
		}
	}
}

// flags returns a space and a flag for each relation that the caller may read.
func (m *missingLinks) flags(isVisible func(typeName string) bool) string {
	return flagsFor(isVisible, "--cascade", m.parents) + flagsFor(isVisible, "--owns", m.owned)
}

func (t *cascadeTarget) describeExample(ctx context.Context, m *missingLinks) string {
	if !t.visible(ctx)(m.example.Type) {
		return "objects outside the scope of this key"
	}
	return t.plain(*m.example).String()
}

func incompletef(format string, args ...any) error {
	return reason.Incomplete.Errorf(codes.FailedPrecondition, format, args...)
}

// checkWhole refuses the export of a tenant that would lack some of its objects.
func (t *cascadeTarget) checkWhole(ctx context.Context, set *cascade.Set, ownership *Ownership) error {
	if backend.AllowsRemaining(ctx) {
		return nil
	}
	if !cascade.BoundaryOf(set).RootExists() {
		return cmp.Or(set.Err(), incompletef("%s has no relationships: check the spelling of the tenant, or pass %s", t.plain(set.Root), gain.AllowRemaining))
	}
	if len(t.parents)+len(t.owning) == 0 {
		return t.checkNeedsNoLinks(ctx, set)
	}
	missing := t.findMissing(set, ownership)
	if err := set.Err(); err != nil || missing.example == nil {
		return err
	}
	return incompletef("the result would lack the relationships of %s, which no other tenant has: add%s, or pass %s",
		t.describeExample(ctx, missing), missing.flags(t.visible(ctx)), gain.AllowRemaining)
}

// findMissing returns the links to the objects that an export would lack.
func (t *cascadeTarget) findMissing(set *cascade.Set, ownership *Ownership) *missingLinks {
	missing := newMissingLinks()
	boundary := cascade.BoundaryOf(set)
	for link := range boundary.Forgotten {
		if !set.NamesParent(&link) {
			missing.parents[t.nameOf(link)] = link
		}
		if missing.example == nil && boundary.HasMore(link.Resource, false) {
			missing.example = &link.Resource
		}
	}
	missing.addOwned(set, ownership, func(link engine.Relationship) bool { return !boundary.RootNames(link.Subject.Object) })
	return missing
}

// checkNeedsNoLinks takes a set without relations. It fails if the tenant has objects, and names all
// flags at once, although the links of an owned object show only once it is reached.
func (t *cascadeTarget) checkNeedsNoLinks(ctx context.Context, set *cascade.Set) error {
	all := newMissingLinks()
	config := set.Config
	for grown := true; grown; {
		missing, err := t.findMissingWith(ctx, config)
		if err != nil {
			return err
		}
		// Until all children are reached, an object that they share may seem to be owned.
		relations := t.addNew(all, all.parents, missing.parents)
		config.Parents = append(config.Parents, relations...)
		if len(relations) == 0 {
			relations = t.addNew(all, all.owned, missing.owned)
			config.Owning = append(config.Owning, relations...)
		}
		grown = len(relations) > 0
	}
	if len(all.parents)+len(all.owned) == 0 {
		return nil
	}
	// With links in both directions, nothing tells the tenant's parent from its children.
	mutual := maps.Clone(all.parents)
	maps.DeleteFunc(mutual, func(_ string, link engine.Relationship) bool {
		return link.Subject.Object != set.Root || !cascade.BoundaryOf(set).RootNames(link.Resource)
	})
	doubt := ""
	if len(mutual) > 0 {
		doubt = ". The tenant points back to the objects of" + flagsFor(t.visible(ctx), "--cascade", mutual) +
			": leave out a relation that leads to its own parent, and those that lead on from there"
	}
	return incompletef("%s has objects, but the call names no relation that leads to them: add%s, or pass %s for only the tenant itself%s",
		t.plain(set.Root), all.flags(t.visible(ctx)), gain.AllowRemaining, doubt)
}

func (t *cascadeTarget) findMissingWith(ctx context.Context, config cascade.Config) (*missingLinks, error) {
	set := cascade.New(config)
	defer set.Close()
	if err := set.Find(); err != nil {
		return nil, err
	}
	missing := t.findMissing(set, t.ownership(ctx, set))
	return missing, set.Err()
}

// addNew copies the links that all has in neither direction. It returns their relations in every schema.
func (t *cascadeTarget) addNew(all *missingLinks, to, from map[string]engine.Relationship) (relations []*schema.Relation) {
	for name, link := range from {
		_, isParent := all.parents[name]
		_, isOwned := all.owned[name]
		if isParent || isOwned {
			continue
		}
		to[name] = link
		isOther := func(r *schema.Relation) bool { return r.Name != link.Relation }
		relations = append(relations, slices.DeleteFunc(t.relationsOf(link.Resource.Type), isOther)...)
	}
	return relations
}

// checkRemovalHasLinks refuses a removal without relations if its tenant has objects. It would leave
// the member's roles on them, which apply again when she returns.
func (s *Runner) checkRemovalHasLinks(ctx context.Context, snap *replica.Snapshot, c Cascade) (err error) {
	if !c.hasMember() || c.hasLinks() || backend.AllowsRemaining(ctx) {
		return nil
	}
	v := &backend.ReadView{Snap: snap, Engine: engine.Engine{Now: s.Now()}}
	if c.StoreID != "" {
		v.Store, err = s.Stores.StateAt(ctx, snap, c.StoreID, "")
	}
	if err != nil {
		return err
	}
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	t, err := s.findUnchecked(ctx, v, c)
	if err != nil {
		return err
	}
	defer t.Close()
	return t.target.checkNeedsNoLinks(ctx, t.Set)
}

func (c Cascade) hasLinks() bool { return len(c.Relations)+len(c.Owns) > 0 }

// findStranded returns the refusal of a cascade that would leave grants to which nothing leads any
// longer, or nil. It refuses neither a revocation, nor the rest of a cascade that has begun.
func (p *CascadePlan) findStranded(ctx context.Context) error {
	if p.Member != nil || p.Resumed || backend.AllowsRemaining(ctx) {
		return nil
	}
	stranding := cascade.StrandingOf(p.Set)
	if stranding.RootHoldsGrant() {
		return nil
	}
	missing := newMissingLinks()
	for link, keepsGrant := range stranding.Links() {
		if !p.NamesParent(&link) {
			missing.parents[p.nameOf(link)] = link
		}
		if missing.example == nil && keepsGrant {
			missing.example = &link.Resource
		}
	}
	if missing.example == nil { // otherwise a forgotten child may seem to be owned
		clear(missing.parents)
		missing.addOwned(p.Set, p.Ownership, func(link engine.Relationship) bool {
			// A group that only has a grant here may be meant for all tenants.
			return link.Subject.Relation == "" && !stranding.StaysInside(link.Subject.Object)
		})
	}
	if missing.example == nil {
		return nil
	}
	return incompletef("nothing was deleted, because the grants of %s would stay, and no later cascade could find them. "+
		"If such objects belong to %s, add%s; if they are meant to stay, pass %s",
		p.describeExample(ctx, missing), p.plain(p.Root), missing.flags(p.visible(ctx)), gain.AllowRemaining)
}

package portal

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// A user can lose access to an object only if a role on it is deleted, if they leave a group that
// has a role on it, or if they leave its subscription, which takes one of these on the
// subscription. The change reaches those objects. Roles on other workspaces are left out of a
// comparison. Roles on subscriptions and the company never are, because workspaces inherit them.

// roleRelations are the relations that give access.
var roleRelations = []typeRelation{
	{"company", roleAdministrator},
	{"subscription", "participant"}, {"subscription", roleViewer}, {"subscription", roleOwner},
	{"model", roleContributor}, {"model", roleEditor}, {"model", roleOwner},
	{"project", roleDeveloper}, {"project", roleOwner},
}

// comparison reads the roles that a change reaches, as they are before and after it.
type comparison struct {
	*view
	pending map[engine.Relationship]store.Op
	added   map[engine.Subject][]engine.Relationship // the pending ones that are not deleted

	reached   map[engine.Object]bool // a subscription stands for its workspaces too
	relations []typeRelation         // memberships, and the roles that can be reached

	places  map[engine.Object]*place // nil values: not compared
	top     *place                   // the company
	holders map[engine.Subject]*holder
	walks   int      // calls of withGroups
	marked  []*place // buffer of markHighest

	cohorts map[string]*cohort
	lines   lossReport
}

// place is an object whose roles are compared.
type place struct {
	on     engine.Object
	number int
	sub    *place // of a workspace

	highest  [2]rankedRole // by state, of the cohort that is being compared
	line     *loss         // cache of lineOf
	lineKind lossKind
}

// rankedRole is a role with its accessRank; 0: none.
type rankedRole struct {
	name string
	rank int
}

type placeGrant struct {
	place *place
	rankedRole
}

// holder is a user, job title or group, with what it has directly in each state.
type holder struct {
	number  int
	grants  [2][]placeGrant
	parents [2][]*holder
	walk    int // the last one that found it
}

func (v *view) comparison(ctx context.Context, change *action) (*comparison, error) {
	c := &comparison{
		view:      v,
		pending:   change.pendingWithCleared(),
		added:     map[engine.Subject][]engine.Relationship{},
		reached:   map[engine.Object]bool{},
		relations: []typeRelation{{"group", "direct_member"}, {"job_title", "holder"}},
		places:    map[engine.Object]*place{},
		holders:   map[engine.Subject]*holder{},
		cohorts:   map[string]*cohort{},
		lines:     lossReport{},
	}
	left := map[engine.Subject]bool{}
	for r, op := range c.pending {
		switch {
		case op != store.Delete:
			c.added[r.Subject] = append(c.added[r.Subject], r)
		case r.Relation == "direct_member":
			left[subject(r.Resource, "member")] = true
		case r.Relation == "holder":
			left[subject(r.Resource, "holder")] = true
		case slices.Contains(roleRelations, typeRelation{r.Resource.Type, r.Relation}):
			c.reached[r.Resource] = true
		}
	}
	seen := map[engine.Subject]bool{}
	for who := range left {
		if err := c.reachFrom(ctx, who, seen); err != nil {
			return nil, err
		}
	}
	kinds := map[string]bool{}
	for on := range c.reached {
		kinds[on.Type] = true
	}
	for _, use := range roleRelations {
		if workspaceRoles[use.kind] == nil || kinds[use.kind] || kinds["subscription"] {
			c.relations = append(c.relations, use)
		}
	}
	var err error
	c.top, err = c.placeOf(c.company())
	return c, err
}

// reachFrom adds the objects on which a group or job title gives a role before the change.
func (c *comparison) reachFrom(ctx context.Context, who engine.Subject, seen map[engine.Subject]bool) error {
	if seen[who] {
		return nil
	}
	seen[who] = true
	for _, use := range groupUses {
		for id, err := range c.resources(who, use.kind, use.relation) {
			on := engine.Object{Type: use.kind, ID: id}
			if err == nil && use.kind == "group" {
				err = c.reachFrom(ctx, subject(on, "member"), seen)
			}
			if err != nil {
				return err
			}
			if slices.Contains(roleRelations, use) {
				c.reached[on] = true
			}
		}
	}
	return ctx.Err()
}

// placeOf returns nil for a workspace that is not reached, and for everything in an ended
// subscription, where nobody has access to lose.
func (c *comparison) placeOf(on engine.Object) (*place, error) {
	if p, known := c.places[on]; known {
		return p, nil
	}
	c.places[on] = nil
	p := &place{on: on, number: len(c.places)}
	if workspaceRoles[on.Type] == nil {
		ended, err := c.hasEnded(on)
		if err != nil || ended {
			return nil, err
		}
	} else {
		sub, err := c.single(on, "subscription", "subscription")
		if err != nil || (!c.reached[on] && !c.reached[subscription(sub)]) {
			return nil, err
		}
		p.sub, err = c.placeOf(subscription(sub))
		if p.sub == nil {
			return nil, err
		}
	}
	c.places[on] = p
	return p, nil
}

// holderOf reads a group or job title once. It is known before it is read, so a cycle ends.
func (c *comparison) holderOf(who engine.Subject) (*holder, error) {
	if h := c.holders[who]; h != nil {
		return h, nil
	}
	h := &holder{number: len(c.holders)}
	c.holders[who] = h
	return h, c.readHolder(h, who)
}

func (c *comparison) readHolder(h *holder, who engine.Subject) error {
	for _, use := range c.relations {
		for id, err := range c.resources(who, use.kind, use.relation) {
			if err != nil {
				return err
			}
			r := engine.Relationship{Resource: engine.Object{Type: use.kind, ID: id}, Relation: use.relation, Subject: who}
			states := []int{beforeChange, afterChange}
			if _, changed := c.pending[r]; changed {
				states = states[:1]
			}
			if err := c.hold(h, r, states...); err != nil {
				return err
			}
		}
	}
	for _, r := range c.added[who] {
		if !slices.Contains(c.relations, typeRelation{r.Resource.Type, r.Relation}) {
			continue
		}
		if err := c.hold(h, r, afterChange); err != nil {
			return err
		}
	}
	return nil
}

// hold adds a membership or role to a holder in some states.
func (c *comparison) hold(h *holder, r engine.Relationship, states ...int) error {
	if r.Relation == "direct_member" || r.Relation == "holder" {
		as := subject(r.Resource, "member")
		if r.Relation == "holder" {
			as.Relation = "holder"
		}
		parent, err := c.holderOf(as)
		for _, state := range states {
			h.parents[state] = append(h.parents[state], parent)
		}
		return err
	}
	p, err := c.placeOf(r.Resource)
	if p == nil {
		return err
	}
	role := r.Relation
	if role == "participant" {
		role = roleUser
	}
	for _, state := range states {
		h.grants[state] = append(h.grants[state], placeGrant{p, rankedRole{role, accessRank[role]}})
	}
	return nil
}

package pgsource

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/scc"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

// use is a way in which a relation or permission depends on another.
type use struct {
	by       *schema.Relation
	via      effect.Kind // the relationships between their objects; zero for the same object
	inverted bool
}

// role says what a relation or permission contributes to the permissions that applications check.
type role uint8

const (
	grants role = 1 << iota
	bans
)

func (r role) invertedIf(inverted bool) role {
	if inverted && r != grants|bans {
		return r ^ (grants | bans)
	}
	return r
}

// usage describes how a schema uses its relations.
type usage struct {
	schema    *schema.Schema
	uses      map[*schema.Relation][]use
	roles     map[*schema.Relation]role
	links     map[effect.Kind]bool // kinds that lead to other sets
	excluding map[effect.Kind]bool // kinds that can narrow any permission, even one that is only subtracted

	// For bans with exceptions (polarity_exceptions.go); nil without any.
	cautious   *usage
	exceptions map[*schema.Relation]bool

	others []usage // of the other models of a store, whose links and excluding are included above
}

// relation returns the relation that stores a kind, or nil.
func (u usage) relation(g sourcestate.Kind) *schema.Relation {
	stored, _ := fgamodel.ParseRelation(g.Relation) // "" if no model can have the name
	if direct := u.schema.Relation(g.Type, stored); direct != nil {
		return direct
	}
	if r := u.schema.Relation(g.Type, g.Relation); r != nil && !r.IsPermission() {
		return r
	}
	return nil
}

// ruleKind returns a kind of a schema or a compiled model as a rule names it.
func ruleKind(k effect.Kind) effect.Kind {
	k.Relation = fgamodel.Prefix("").Plain(engine.Relationship{Relation: k.Relation}).Relation
	return k
}

// include adds another model of the same store.
func (u *usage) include(other usage) {
	maps.Copy(u.links, other.links)
	maps.Copy(u.excluding, other.excluding)
	u.others = append(u.others, other)
}

func usageOf(s *schema.Schema) usage {
	u := usage{
		schema:    s,
		uses:      map[*schema.Relation][]use{},
		roles:     map[*schema.Relation]role{},
		links:     map[effect.Kind]bool{},
		excluding: map[effect.Kind]bool{},
	}
	for k := range (effect.Model{Schemas: []*schema.Schema{s}}).Excluding() {
		u.excluding[ruleKind(k)] = true
	}
	for _, r := range s.Relations() {
		for _, a := range r.Allowed {
			if a.Relation != nil {
				u.add(a.Relation, use{by: r, via: effect.AllowedKind(r, a)})
			}
		}
		u.walk(r, false, r.Expr)
	}
	u.assignRoles(s.Relations())
	u.findExceptions(s)
	return u
}

// assignRoles assumes that applications check whatever nothing else uses, apart from recursion.
// All others get their roles from their users, so a permission that is only subtracted is a ban,
// like barred in `read = reader - barred`.
func (u usage) assignRoles(all []*schema.Relation) {
	index := map[*schema.Relation]int{}
	for i, r := range all {
		index[r] = i
	}
	users := func(i int, visit func(int)) {
		for _, x := range u.uses[all[i]] {
			visit(index[x.by])
		}
	}
	for _, component := range scc.Components(len(all), users) { // users come first
		used := slices.ContainsFunc(component, func(i int) bool { return u.inheritedRole(all[i]) != 0 })
		if !used {
			for _, i := range component {
				u.roles[all[i]] = grants
			}
		}
		for changed := true; changed; {
			changed = false
			for _, i := range component {
				if inherited := u.inheritedRole(all[i]); inherited&^u.roles[all[i]] != 0 {
					u.roles[all[i]] |= inherited
					changed = true
				}
			}
		}
	}
}

func (u usage) inheritedRole(r *schema.Relation) (inherited role) {
	for _, x := range u.uses[r] {
		if by := u.roles[x.by]; by != 0 {
			inherited |= by.invertedIf(x.inverted)
		}
	}
	return inherited
}

func (u usage) add(of *schema.Relation, x use) {
	x.via = ruleKind(x.via)
	u.links[x.via] = true
	if !slices.Contains(u.uses[of], x) {
		u.uses[of] = append(u.uses[of], x)
	}
}

func (u usage) walk(by *schema.Relation, inverted bool, operands ...schema.Expr) {
	for _, x := range operands {
		switch x := x.(type) {
		case *schema.Ref:
			u.add(x.Relation, use{by: by, inverted: inverted})
		case *schema.Union:
			u.walk(by, inverted, x.Of...)
		case *schema.Intersection:
			u.walk(by, inverted, x.Of...)
		case *schema.Exclusion:
			u.walk(by, inverted, x.Base)
			u.walk(by, !inverted, x.Minus)
		case *schema.ArrowExpr:
			u.add(x.Left, use{by: by, inverted: inverted})
			u.add(x.Left, use{by: by, inverted: inverted != x.All})
			for i, a := range x.Left.Allowed {
				u.add(x.Targets[i], use{by, effect.AllowedKind(x.Left, a), inverted})
			}
		}
	}
}

// polarity tells which differences can only reduce access. For a kind that can both grant and
// exclude, such as the members of groups that can be banned, it looks at what uses the resource.
type polarity struct {
	*revoker
	usage
	known map[signedSet]bool
	err   error

	second  *polarity // decides by usage.cautious; may be nil
	settled *bool     // whether the exceptions have no pending changes; nil before it is needed

	byModel []*polarity // one for each of usage.others
}

type signedSet struct {
	relation *schema.Relation
	id       string
	inverted bool
}

// maxSets bounds the search above one set. Beyond it, the change waits for a complete round.
const maxSets = 10_000

var errReached = errors.New("a permission may be reached")

func newPolarity(v *revoker) *polarity {
	p := polarityOf(v, v.usage)
	for _, other := range v.others {
		p.byModel = append(p.byModel, polarityOf(v, other))
	}
	return p
}

func polarityOf(v *revoker, u usage) *polarity {
	p := &polarity{revoker: v, usage: u, known: map[signedSet]bool{}}
	if p.cautious != nil {
		p.second = &polarity{revoker: v, usage: *p.cautious, known: map[signedSet]bool{}}
	}
	return p
}

// revokes reports whether a difference grants nothing, under any model that counts its relation.
func (p *polarity) revokes(ctx context.Context, d difference) bool {
	g := sourcestate.KindOf(new(d.relationship()))
	for _, other := range p.byModel {
		if other.relation(g) != nil && !other.revokesInSchema(ctx, d) {
			p.err = cmp.Or(p.err, other.err)
			return false
		}
	}
	return p.revokesInSchema(ctx, d)
}

func (p *polarity) revokesInSchema(ctx context.Context, d difference) bool {
	if !p.revokesByRoles(ctx, d) {
		return false
	}
	if p.second == nil || p.second.revokesByRoles(ctx, d) {
		return true
	}
	p.err = cmp.Or(p.err, p.second.err)
	return p.exceptionsAreSettled(ctx)
}

// mayRevoke reports whether a difference can reduce access under any model, whatever else it does.
func (p *polarity) mayRevoke(ctx context.Context, d difference) bool {
	r := d.relationship()
	action := d.action()
	for _, in := range append([]*polarity{p}, p.byModel...) {
		role := in.roles[in.relation(sourcestate.KindOf(&r))]
		adds := action != effect.Remove && role&bans != 0 && (role&grants == 0 || in.reaches(ctx, r, true))
		removes := action != effect.Add && role&grants != 0
		p.err = cmp.Or(p.err, in.err)
		if adds || removes {
			return true
		}
	}
	return false
}

func (d difference) action() effect.Action {
	switch {
	case d.wanted == nil:
		return effect.Remove
	case d.stored == nil:
		return effect.Add
	}
	return effect.Replacing(d.stored.Trait, d.wanted.Trait)
}

func (p *polarity) revokesByRoles(ctx context.Context, d difference) bool {
	r := d.relationship()
	action := d.action()
	switch role := p.roles[p.relation(sourcestate.KindOf(&r))]; {
	case role&bans == 0:
		return action == effect.Remove
	case role&grants == 0:
		return action == effect.Add
	case p.basis == schemaOnly:
	case action == effect.Remove && !p.reaches(ctx, r, true):
		p.basis = reliedOnGraph
		return true
	case action == effect.Add && p.slow == nil:
		return p.reaches(ctx, r, true) && !p.reaches(ctx, r, false)
	}
	return false
}

// reaches reports whether a relationship may exclude from some permission, or else may grant one.
func (p *polarity) reaches(ctx context.Context, r engine.Relationship, inverted bool) bool {
	start := signedSet{p.relation(sourcestate.KindOf(&r)), r.Resource.ID, inverted}
	found, known := p.known[start]
	if !known {
		found = p.err != nil || p.search(ctx, start)
		p.known[start] = found
	}
	return found
}

// mayGrant reports whether the schema lets a change of a set's members widen what applications check.
func (u usage) mayGrant(s signedSet) bool {
	return u.roles[s.relation].invertedIf(s.inverted)&grants != 0
}

// isGrant reports whether the change is a grant in itself. A relation with both roles, such as the
// members of a group, is none: that depends on what refers to its object.
func (u usage) isGrant(s signedSet) bool {
	return !s.inverted && u.mayGrant(s) && (s.relation.IsPermission() || u.roles[s.relation] == grants)
}

// search looks for a grant among the sets that depend on start.
func (p *polarity) search(ctx context.Context, start signedSet) bool {
	seen := map[signedSet]bool{start: true}
	todo := []signedSet{start}
	add := func(s signedSet) error {
		if p.isGrant(s) || len(seen) == maxSets {
			return errReached
		}
		if !seen[s] {
			seen[s] = true
			todo = append(todo, s)
		}
		return nil
	}
	for ; len(todo) > 0; todo = todo[1:] {
		s := todo[0]
		for _, u := range p.uses[s.relation] {
			next := signedSet{u.by, s.id, s.inverted != u.inverted}
			var err error
			switch {
			case !p.mayGrant(next): // this spares the descendants of a folder that inherit a ban
			case u.via == effect.Kind{}:
				err = add(next)
			default:
				err = p.export(ctx, "", sourcestate.Kind(u.via), key{subject: s.id}, func(r engine.Relationship) error {
					return add(signedSet{u.by, r.Resource.ID, next.inverted})
				})
			}
			if err != nil {
				if !errors.Is(err, errReached) {
					p.err = cmp.Or(p.err, err)
				}
				return true
			}
		}
	}
	return false
}

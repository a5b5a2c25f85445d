package pgsource

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

// use is a way in which a relation or permission depends on another.
type use struct {
	by       *schema.Relation
	via      effect.Kind // the relationships between their objects; zero for the same object
	inverted bool
}

// usage describes how a schema uses its relations.
type usage struct {
	uses                map[*schema.Relation][]use
	links               map[effect.Kind]bool // kinds that lead to other sets
	granting, excluding map[effect.Kind]bool
}

func usageOf(s *schema.Schema) usage {
	m := effect.Model{Schemas: []*schema.Schema{s}}
	u := usage{map[*schema.Relation][]use{}, map[effect.Kind]bool{}, m.Granting(), m.Excluding()}
	for _, r := range s.Relations() {
		for _, a := range r.Allowed {
			if a.Relation != nil {
				u.add(a.Relation, use{by: r, via: effect.AllowedKind(r, a)})
			}
		}
		u.walk(r, false, r.Expr)
	}
	return u
}

func (u usage) add(of *schema.Relation, x use) {
	if u.links[x.via] = true; !slices.Contains(u.uses[of], x) {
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
	known map[signedSet]bool
	err   error
}

type signedSet struct {
	relation *schema.Relation
	id       string
	inverted bool
}

// maxSets bounds the search above one set. Beyond it, the change waits for a complete round.
const maxSets = 10_000

var errReached = errors.New("a permission may be reached")

func newPolarity(v *revoker) *polarity { return &polarity{revoker: v, known: map[signedSet]bool{}} }

func (p *polarity) revokes(ctx context.Context, d difference) bool {
	r, action := d.relationship(), effect.Add
	if d.wanted == nil {
		action = effect.Remove
	} else if d.stored != nil {
		action = effect.Replacing(d.stored.Trait, d.wanted.Trait)
	}
	k := effect.KindOf(&r)
	switch {
	case !p.excluding[k]:
		return action == effect.Remove
	case !p.granting[k]:
		return action == effect.Add
	case p.byKind:
	case action == effect.Remove && !p.reaches(ctx, r, true):
		p.usedGraph = true
		return true
	case action == effect.Add && p.slow == nil:
		return p.reaches(ctx, r, true) && !p.reaches(ctx, r, false)
	}
	return false
}

// reaches reports whether a relationship may exclude from some permission, or else may grant one.
func (p *polarity) reaches(ctx context.Context, r engine.Relationship, inverted bool) bool {
	start := signedSet{p.schema.Relation(r.Resource.Type, r.Relation), r.Resource.ID, inverted}
	found, known := p.known[start]
	if !known {
		found = p.err != nil || p.search(ctx, start)
		p.known[start] = found
	}
	return found
}

// search looks for a permission that is not inverted relative to start.
func (p *polarity) search(ctx context.Context, start signedSet) bool {
	seen, todo := map[signedSet]bool{start: true}, []signedSet{start}
	add := func(s signedSet) error {
		if s.relation.IsPermission() && !s.inverted || len(seen) == maxSets {
			return errReached
		} else if !seen[s] {
			seen[s], todo = true, append(todo, s)
		}
		return nil
	}
	for ; len(todo) > 0; todo = todo[1:] {
		s := todo[0]
		for _, u := range p.uses[s.relation] {
			var err error
			if u.via == (effect.Kind{}) {
				err = add(signedSet{u.by, s.id, s.inverted != u.inverted})
			} else if !start.inverted || p.excluding[u.via] {
				err = p.export(ctx, "", sourcestate.Gives(u.via), key{subject: s.id}, func(r engine.Relationship) error {
					return add(signedSet{u.by, r.Resource.ID, s.inverted != u.inverted})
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

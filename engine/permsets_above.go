package engine

import (
	"github.com/pemba-authz/pemba/schema"
)

// linksAbove marks the followed sets that take their links from some sets through arrows. It
// never goes up through usersets: followed sets name those, and copy nothing of them.
func (d *differ) linksAbove(todo []node) error {
	seen := map[node]bool{}
	for len(todo) > 0 {
		n := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if !d.plan.kinds[n.relation.Index].inherited || seen[n] {
			continue
		}
		seen[n] = true
		for _, u := range d.plan.above[n.relation.Index] {
			readers := d.plan.kinds[u.Index].readers
			if u.kind != schema.Arrow || len(readers) == 0 {
				continue
			}
			err := eachUser(n, &u, d.after.eachHolder, func(id string) error {
				for _, k := range readers {
					if kind := &d.plan.kinds[k.Index]; kind.followed || kind.restricted {
						d.mark(node{k.Relation, id}).links = true
					}
					todo = append(todo, node{k.Relation, id})
				}
				return d.within()
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// holders calls f for the objects that have a holding.
type holders func(h holding, f func(id string) error) error

// eachUser calls f for the objects on which a set is part of another one.
func eachUser(n node, u *user, eachHolder holders, f func(id string) error) error {
	if u.kind == schema.Computed {
		return f(n.id)
	}
	for h := range holdingsOf(n, u.kind, u.via) {
		if err := eachHolder(h, f); err != nil {
			return err
		}
	}
	return nil
}

// eachHolder calls f for the objects whose relation holds a subject. A differ asks the later
// revision only: the change that removed a relationship marks what lies above it.
func (r *SetReader) eachHolder(h holding, f func(id string) error) error {
	return h.eachHolder(r.Engine.Reader, func() error { return r.Engine.pause(r.ctx) }, func(e Entry) error { return f(e.ID) })
}

// ascent goes up from one changed relationship to the sets whose members are resolved
// through it.
type ascent struct {
	*differ
	relation *schema.Relation
	change   *Relationship
	who      *subjects // that the change can concern; nil: not yet known
	seen     map[node]bool
	todo     []node
}

func (d *differ) membersAbove(rel *schema.Relation, change *Relationship) error {
	c := &ascent{differ: d, relation: rel, change: change, seen: map[node]bool{}}
	if err := c.visit(node{rel, change.Resource.ID}); err != nil {
		return err
	}
	for _, u := range arrowsBy(rel) {
		if err := c.rise(u.Relation, change.Resource.ID, u.closed); err != nil {
			return err
		}
	}
	for len(c.todo) > 0 {
		n := c.todo[len(c.todo)-1]
		c.todo = c.todo[:len(c.todo)-1]
		for _, u := range d.plan.above[n.relation.Index] {
			if err := c.follow(n, &u); err != nil {
				return err
			}
		}
	}
	return nil
}

// arrowsBy returns the permissions that have an arrow with rel on its left side.
func arrowsBy(rel *schema.Relation) []user {
	var out []user
	for _, r := range rel.Type.Members {
		eachLeaf(bodyOf(r), groundOf(r), func(x schema.Expr, at place) {
			if a, ok := x.(*schema.ArrowExpr); ok && a.Left == rel {
				out = append(out, user{Relation: r, kind: schema.Arrow, via: rel, closed: at&narrowed != 0})
			}
		})
	}
	return out
}

// follow goes from a set up to those that are made of it.
func (c *ascent) follow(n node, u *user) error {
	k := &c.plan.kinds[u.Index]
	if !k.decides && (!u.closed || len(k.readers) == 0) {
		return nil
	}
	eachHolder := c.after.eachHolder
	if u.kind != schema.Computed && k.local {
		// Only resolved sets can change there. Those that begin or cease to be resolved were
		// marked on their own object.
		known, err := c.after.knowsHolders(k.readers)
		if err != nil {
			return err
		}
		if known {
			eachHolder = func(h holding, f func(id string) error) error { return c.after.Resolved.eachHolder(k.readers, h, f) }
		}
	}
	return eachUser(n, u, eachHolder, func(id string) error { return c.rise(u.Relation, id, u.closed) })
}

// rise goes on to a set of one object. Where an operator stands between, the members of
// the followed and inherited sets of that object may be resolved through it.
func (c *ascent) rise(to *schema.Relation, id string, closed bool) error {
	if closed {
		for _, k := range c.plan.kinds[to.Index].readers {
			if err := c.blame(node{k.Relation, id}); err != nil {
				return err
			}
		}
	}
	return c.visit(node{to, id})
}

func (c *ascent) visit(n node) error {
	k := &c.plan.kinds[n.relation.Index]
	if c.seen[n] || !k.decides {
		return nil
	}
	c.seen[n] = true
	c.todo = append(c.todo, n)
	if k.restricting && n.relation.Unstratified {
		c.noteInput(n, everySubject)
	} else if k.restricting {
		if err := c.find(); err != nil {
			return err
		}
		c.noteInput(n, c.who)
	}
	if k.flattened {
		return c.blame(n)
	}
	return nil
}

// blame marks a set for the subjects that the change can concern.
func (c *ascent) blame(n node) error {
	if c.plan.kinds[n.relation.Index].restricted && !n.relation.Unstratified && c.after.Resolved.lacks(n) {
		return nil // if it becomes resolved or ceases to be, compareRestrictions marks it
	}
	if err := c.find(); err != nil {
		return err
	}
	c.blamed++
	m := c.mark(n)
	switch {
	case n.relation.Unstratified:
		m.members.add(everySubject)
	case c.who.none():
	case c.plan.kinds[n.relation.Index].flattened:
		m.members.add(c.who)
	case len(m.through) == 0 || m.through[len(m.through)-1] != c.who:
		m.through = append(m.through, c.who)
	}
	return c.within()
}

// find finds the subjects that the change can concern: those that the relationship
// names, or that were or are in what it names.
func (c *ascent) find() error {
	if c.who != nil {
		return nil
	}
	subject := &c.change.Subject
	who := &subjects{all: subject.IsWildcard(), some: map[Object]bool{}}
	if subject.Relation == "" && c.follows(subject.Type) {
		who.some[subject.Object] = true
	}
	t := c.plan.schema.Type(subject.Type)
	var sets []*schema.Relation
	if subject.Relation != "" {
		sets = append(sets, t.Relation(subject.Relation))
	}
	for _, r := range c.relation.Type.Members {
		eachLeaf(bodyOf(r), 0, func(x schema.Expr, _ place) {
			if a, ok := x.(*schema.ArrowExpr); ok && a.Left == c.relation {
				who.all = who.all || a.All // being absent counts there
				sets = append(sets, t.Relation(a.Right))
			}
		})
	}
	for _, set := range sets {
		if who.all || set == nil || !c.plan.reachable(set) {
			continue
		}
		who.all = set.Unstratified
		for _, r := range []*SetReader{c.before, c.after} {
			for _, s := range c.plan.subjects {
				err := r.eachCandidate(operation{nil, set}, subject.ID, s, 0, func(id string, _ certainty) error {
					who.all = who.all || id == Wildcard
					who.some[Object{s.Name, id}] = true
					return nil
				})
				if err != nil {
					return err
				}
			}
		}
	}
	c.who = who
	return nil
}

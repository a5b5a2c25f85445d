package bulk

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/lib/scc"
	"github.com/pemba-authz/pemba/internal/store"
)

// A change is divided into units of objects, which are written one after the other. A check of an
// object depends only on what its links lead to, so three rules suffice:
//
//   - The ends of a link that stays are in one unit, if the link leads to a changed object.
//   - An added link is written after its subject's unit, so it leads to a final state.
//   - A deleted link is deleted before its subject's unit, so it has led only to the start.
//
// Objects that would each have to precede the other share a unit. Every check therefore has its
// old answer until its object's unit begins, and its new one once that is complete. For example,
// each folder of a new tree is a unit that follows its parent, and the members of a group that
// nothing refers to affect nothing else.

// objectGraph has the objects that a change affects: those that it changes, and those that lead
// to them by links that stay.
type objectGraph struct {
	links    effect.Links
	incoming map[string][]effect.Kind // the kinds of links, by the type of their subjects
	deleted  map[digest]bool          // links

	index map[engine.Object]int32
	nodes []node
	types map[string]string // to share their names
	units int32             // including constantUnit
}

type node struct {
	object  engine.Object
	unit    int32
	changed bool
	via     effect.LinkSet // the links within its unit by which objects lead to it
	out     []edge         // its links to affected objects
	after   []int32        // the nodes that it must not precede; only while the graph is built
}

type edge struct {
	to   int32
	kind effect.LinkSet
}

// constantUnit has the objects whose checks the change does not affect. It comes first, and its
// updates change nothing.
const constantUnit = 0

// digest identifies a relationship in less memory than its text.
type digest [16]byte

func digestOf(r *engine.Relationship) digest {
	var buffer [256]byte
	text := buffer[:0]
	for _, field := range [...]string{r.Resource.Type, r.Resource.ID, r.Relation, r.Subject.Type, r.Subject.ID, r.Subject.Relation} {
		text = append(text, field...)
		text = append(text, 0)
	}
	sum := sha256.Sum256(text)
	return digest(sum[:len(digest{})])
}

var errTooManyObjects = errors.New("the change affects too many objects to analyze")

// objectsPerCheck is the number of objects that are added between two checks of the memory.
const objectsPerCheck = 4096

// graphBuilder finds the units of a plan.
type graphBuilder struct {
	*objectGraph
	ctx        context.Context
	plan       *Plan
	maxObjects int
}

// newObjectGraph fails with errTooManyObjects above maxObjects, or when memory is short. during
// has the kinds that are stored at any time, or is nil.
func (p *Plan) newObjectGraph(ctx context.Context, during map[effect.Kind]bool, maxObjects int) (*objectGraph, error) {
	g := &objectGraph{
		links: p.Links(), incoming: map[string][]effect.Kind{}, deleted: map[digest]bool{},
		index: map[engine.Object]int32{}, types: map[string]string{},
	}
	for _, k := range g.links.Kinds {
		if during == nil || during[k] {
			g.incoming[k.SubjectType] = append(g.incoming[k.SubjectType], k)
		}
	}
	b := graphBuilder{objectGraph: g, ctx: ctx, plan: p, maxObjects: maxObjects}
	if err := b.eachChange(b.addChanged); err != nil {
		return nil, err
	}
	if err := b.addReferrers(); err != nil {
		return nil, err
	}
	affected := len(g.nodes)
	if err := b.eachChange(func(u *store.Update) error { return b.addChangedLink(u, affected) }); err != nil {
		return nil, err
	}
	g.assignUnits(affected)
	return g, nil
}

// eachChange visits the updates that change something.
func (b graphBuilder) eachChange(visit func(*store.Update) error) error {
	var u store.Update
	return b.plan.updates.each(func(r record) error {
		if b.plan.classes[r.class()].Action == 0 {
			return nil
		}
		if err := r.decode(&u); err != nil {
			return err
		}
		return visit(&u)
	})
}

// nodeOf adds an object unless it is known.
func (b graphBuilder) nodeOf(o engine.Object) (int32, error) {
	if n, known := b.index[o]; known {
		return n, nil
	}
	count := len(b.nodes)
	if count >= b.maxObjects || (count%objectsPerCheck == objectsPerCheck-1 && b.plan.lacksMemory()) {
		return 0, errTooManyObjects
	}
	return b.add(o), b.ctx.Err()
}

func (g *objectGraph) add(o engine.Object) int32 {
	if g.types[o.Type] == "" {
		name := strings.Clone(o.Type)
		g.types[name] = name
	}
	o = engine.Object{Type: g.types[o.Type], ID: strings.Clone(o.ID)}
	n := int32(len(g.nodes))
	g.index[o] = n
	g.nodes = append(g.nodes, node{object: o})
	return n
}

func (b graphBuilder) addChanged(u *store.Update) error {
	n, err := b.nodeOf(u.Relationship.Resource)
	if err != nil {
		return err
	}
	b.nodes[n].changed = true
	if u.Op == store.Delete && b.links.Bit(effect.KindOf(&u.Relationship)) != 0 {
		b.deleted[digestOf(&u.Relationship)] = true
	}
	return nil
}

// addReferrers adds all objects that lead to the nodes by links that stay.
func (b graphBuilder) addReferrers() error {
	for to := int32(0); int(to) < len(b.nodes); to++ {
		err := b.eachReferrer(b.plan.Reader, b.nodes[to].object, func(link *engine.Relationship) error {
			if b.deleted[digestOf(link)] {
				return nil
			}
			from, err := b.nodeOf(link.Resource)
			if err != nil {
				return err
			}
			b.connect(from, to, link)
			b.nodes[from].after = append(b.nodes[from].after, to)
			b.nodes[to].after = append(b.nodes[to].after, from)
			return nil
		})
		if err := errors.Join(err, b.ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// eachReferrer visits the stored links to an object. Expired ones count, as a touch may renew them.
func (g *objectGraph) eachReferrer(reader engine.Reader, to engine.Object, visit func(link *engine.Relationship) error) error {
	for _, k := range g.incoming[to.Type] {
		link := engine.Relationship{Resource: engine.Object{Type: k.Type}, Relation: k.Relation, Subject: engine.Subject{Object: to, Relation: k.SubjectRelation}}
		for more := true; more; {
			page, follows, err := reader.Resources(link.Subject, k.Type, k.Relation, link.Resource.ID)
			if err != nil {
				return err
			}
			for _, entry := range page {
				link.Resource.ID = entry.ID
				if err := visit(&link); err != nil {
					return err
				}
			}
			more = follows && len(page) > 0
		}
	}
	return nil
}

func (g *objectGraph) connect(from, to int32, link *engine.Relationship) {
	g.nodes[from].out = append(g.nodes[from].out, edge{to, g.links.Bit(effect.KindOf(link))})
}

// addChangedLink orders the ends of a link. The first nodes are the affected ones.
func (b graphBuilder) addChangedLink(u *store.Update, affected int) error {
	link := &u.Relationship
	if b.links.Bit(effect.KindOf(link)) == 0 {
		return nil
	}
	// A subject that is not affected is remembered, because a concurrent write may change that.
	to, err := b.nodeOf(link.Subject.Object)
	if err != nil || int(to) >= affected {
		return err
	}
	from := b.index[link.Resource]
	b.connect(from, to, link)
	if u.Op == store.Delete {
		b.nodes[to].after = append(b.nodes[to].after, from)
	} else {
		b.nodes[from].after = append(b.nodes[from].after, to)
	}
	return nil
}

// assignUnits numbers the units in the order in which they are written.
func (g *objectGraph) assignUnits(affected int) {
	g.units = constantUnit + 1
	for _, members := range scc.Components(affected, func(i int, visit func(int)) {
		for _, earlier := range g.nodes[i].after {
			visit(int(earlier))
		}
	}) {
		for _, n := range members {
			g.nodes[n].unit = g.units
			g.nodes[n].after = nil
		}
		g.units++
	}
	for n := range affected {
		g.spreadFrom(int32(n))
	}
}

// spreadFrom extends via along the links of a node, and reports whether it grew for a changed
// object. Links from other units do not count, as none of them exists while a unit is written.
func (g *objectGraph) spreadFrom(start int32) (grew bool) {
	for pending := []int32{start}; len(pending) > 0; {
		from := &g.nodes[pending[len(pending)-1]]
		pending = pending[:len(pending)-1]
		for _, e := range from.out {
			to := &g.nodes[e.to]
			via := to.via | from.via | e.kind
			if to.unit == from.unit && via != to.via {
				to.via = via
				grew = grew || to.changed
				pending = append(pending, e.to)
			}
		}
	}
	return grew
}

// resourceOf returns the node of a record's resource. Unless the plan changes that, it is in constantUnit.
func (g *objectGraph) resourceOf(r record) node {
	typ, id, _ := bytes.Cut(r.resource(), []byte{0})
	return g.changedNode(engine.Object{Type: string(typ), ID: string(id[:len(id)-1])})
}

func (g *objectGraph) changedNode(o engine.Object) node {
	if n, known := g.index[o]; known && g.nodes[n].changed {
		return g.nodes[n]
	}
	return node{unit: constantUnit}
}

package enginetest

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Outcome is the answer of the Reference. No, Conditional and Yes are in ascending
// order.
type Outcome uint8

const (
	No Outcome = iota
	Conditional
	Yes
	// Cycle means that the question has no answer, and relationships below it close a cycle
	// through the right side of an exclusion.
	Cycle
	// Failed means that the answer depends on a caveat that cannot be evaluated.
	Failed
)

// String returns the outcome in lower case.
func (o Outcome) String() string {
	return [...]string{"no", "conditional", "yes", "cycle", "failed"}[o]
}

// node is a set: a relation or permission of one object.
type node struct {
	object   engine.Object
	relation string
}

// fact is a relationship that exists now, with the result of its caveat.
type fact struct {
	subject engine.Subject
	caveat  possible
	trait   *engine.Trait
}

// Reference answers every question about a world by computing all sets bottom-up,
// in the order of their dependencies. Sets that depend on each other start empty
// and grow until nothing changes. It is not safe for concurrent use.
type Reference struct {
	types   map[string]map[string]syntax.Member
	bodies  map[string]string // of caveats
	facts   map[node][]fact
	expires map[node]bool          // nodes that have relationships with an expiration
	objects map[engine.Object]bool // the objects that have nodes

	nodes  []node
	index  map[node]int
	links  [][]link
	groups []group // of nodes that depend on each other, dependencies first
	in     []int   // the group of each node

	values map[engine.Subject][]possible // of every node, by subject
}

// NewReference prepares the answers. It returns an error if a caveat uses more than
// the small grammar that condition reads.
func NewReference(file *syntax.File, rels []engine.Relationship, context map[string]any, now time.Time) (*Reference, error) {
	r := &Reference{
		types:   map[string]map[string]syntax.Member{},
		bodies:  map[string]string{},
		facts:   map[node][]fact{},
		expires: map[node]bool{},
		objects: map[engine.Object]bool{},
	}
	r.declare(file)
	for _, rel := range rels {
		r.objects[rel.Resource] = true
		if !rel.Subject.IsWildcard() {
			r.objects[rel.Subject.Object] = true
		}
		n := node{rel.Resource, rel.Relation}
		f := fact{subject: rel.Subject, caveat: only(Yes), trait: rel.Trait}
		if t := rel.Trait; t != nil && !t.Expires.IsZero() {
			r.expires[n] = true
			if !t.Expires.After(now) {
				continue
			}
		}
		if t := rel.Trait; t != nil && t.Caveat != "" {
			v, err := decide(r.bodies[t.Caveat], merge(context, t.Context))
			if err != nil {
				return nil, fmt.Errorf("deciding %s: %w", rel, err)
			}
			f.caveat = possibly(v)
		}
		r.facts[n] = append(r.facts[n], f)
	}
	r.build()
	return r, nil
}

// merge returns the values of both contexts. Stored ones win.
func merge(request, stored map[string]any) map[string]any {
	all := map[string]any{}
	maps.Copy(all, request)
	maps.Copy(all, stored)
	return all
}

// declare records the members of every type, with partials expanded.
func (r *Reference) declare(file *syntax.File) {
	partials := map[string]*syntax.Definition{}
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *syntax.Caveat:
			r.bodies[d.Name.Name] = d.Body
		case *syntax.Definition:
			if d.Partial {
				partials[d.Name.Name] = d
			}
		}
	}
	var take func(into map[string]syntax.Member, from *syntax.Definition)
	take = func(into map[string]syntax.Member, from *syntax.Definition) {
		for _, m := range from.Members {
			switch m := m.(type) {
			case *syntax.Relation:
				into[m.Name.Name] = m
			case *syntax.Permission:
				into[m.Name.Name] = m
			case *syntax.Spread:
				take(into, partials[m.Name.Name])
			}
		}
	}
	for _, d := range file.Decls {
		if d, ok := d.(*syntax.Definition); ok && !d.Partial {
			r.types[d.Name.Name] = map[string]syntax.Member{}
			take(r.types[d.Name.Name], d)
		}
	}
}

// Objects returns the sorted ids of a type that occur in relationships or as the
// resource of earlier questions.
func (r *Reference) Objects(typeName string) []string {
	var ids []string
	for o := range r.objects {
		if o.Type == typeName {
			ids = append(ids, o.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// Types returns the names of all types, sorted.
func (r *Reference) Types() []string { return slices.Sorted(maps.Keys(r.types)) }

// Relations returns the relations and permissions of a type, sorted.
func (r *Reference) Relations(typeName string) []string {
	return slices.Sorted(maps.Keys(r.types[typeName]))
}

// Check answers one question. The objects need not occur in relationships, but the
// type must have the relation, and the subject must not be a wildcard.
func (r *Reference) Check(resource engine.Object, relation string, subject engine.Subject) Outcome {
	o := r.possible(resource, relation, subject).outcome()
	if o == Failed && r.Cyclic(resource, relation) {
		return Cycle
	}
	return o
}

// Cyclic reports whether relationships below a set close a cycle through the right side of an
// exclusion.
func (r *Reference) Cyclic(resource engine.Object, relation string) bool {
	n := r.place(resource, relation)
	return r.groups[r.in[n]].cyclic
}

// possible returns the possible outcomes of a question.
func (r *Reference) possible(resource engine.Object, relation string, subject engine.Subject) possible {
	n := r.place(resource, relation)
	v := r.values[subject]
	if v == nil {
		v = r.solve(subject)
		r.values[subject] = v
	}
	return v[n]
}

// place returns the index of a set among the nodes, to which it adds new objects.
func (r *Reference) place(resource engine.Object, relation string) int {
	if !r.objects[resource] {
		r.objects[resource] = true
		r.build()
	}
	return r.index[node{resource, relation}]
}

// solve computes every set for one subject. The right sides of exclusions read the previous
// estimate, which starts as "anything": this is the alternating fixpoint.
func (r *Reference) solve(subject engine.Subject) []possible {
	values := slices.Repeat([]possible{only(No)}, len(r.nodes))
	estimate := slices.Repeat([]possible{anything}, len(r.nodes))
	for _, g := range r.groups {
		for refined := true; refined; {
			for _, n := range g.nodes {
				values[n] = only(No)
			}
			for again := true; again; {
				again = false
				for _, n := range g.nodes {
					v := r.next(n, subject, values, estimate)
					again = again || (v != values[n] && g.recursive)
					values[n] = v
				}
			}
			refined = false
			for _, n := range g.nodes {
				refined = refined || (g.cyclic && estimate[n] != values[n])
				estimate[n] = values[n]
			}
		}
	}
	return values
}

// next computes one set for one subject from the values of the others.
func (r *Reference) next(i int, subject engine.Subject, values, estimate []possible) possible {
	n := r.nodes[i]
	if subject.Object == n.object && subject.Relation == n.relation {
		return only(Yes)
	}
	switch m := r.types[n.object.Type][n.relation].(type) {
	case *syntax.Permission:
		return r.eval(m.Expr, n.object, subject, values, estimate)
	default:
		return r.stored(n, subject, values)
	}
}

// stored is the value of a relation.
func (r *Reference) stored(n node, subject engine.Subject, values []possible) possible {
	v := only(No)
	for _, f := range r.facts[n] {
		switch {
		case f.subject.Relation != "":
			v = either(v, both(f.caveat, values[r.index[node{f.subject.Object, f.subject.Relation}]]))
		case f.subject.IsWildcard():
			v = either(v, both(f.caveat, truth(subject.Relation == "" && subject.Type == f.subject.Type)))
		default:
			v = either(v, both(f.caveat, truth(subject == f.subject)))
		}
	}
	return v
}

// eval is the value of an expression on one object.
func (r *Reference) eval(x syntax.Expr, o engine.Object, subject engine.Subject, values, estimate []possible) possible {
	switch x := x.(type) {
	case *syntax.Self:
		return truth(subject.Object == o && subject.Relation == "")
	case *syntax.Name:
		return values[r.index[node{o, x.Name}]]
	case *syntax.Paren:
		return r.eval(x.X, o, subject, values, estimate)
	case *syntax.Arrow:
		return r.arrow(x, o, values)
	case *syntax.Binary:
		a := r.eval(x.X, o, subject, values, estimate)
		if x.Op == '-' {
			values = estimate
		}
		b := r.eval(x.Y, o, subject, values, estimate)
		switch x.Op {
		case '+':
			return either(a, b)
		case '&':
			return both(a, b)
		}
		return without(a, b)
	}
	return only(No) // nil
}

// arrow is the value of an arrow on one object.
func (r *Reference) arrow(x *syntax.Arrow, o engine.Object, values []possible) possible {
	some, every := only(No), only(Yes)
	facts := r.facts[node{o, x.Left.Name}]
	for _, f := range facts {
		v := only(No)
		if target := (node{f.subject.Object, x.Right.Name}); r.has(target) {
			v = both(f.caveat, values[r.index[target]])
		}
		some = either(some, v)
		every = both(every, v)
	}
	if x.Op == syntax.ArrowAll && len(facts) > 0 {
		return every
	}
	if x.Op == syntax.ArrowAll {
		return only(No)
	}
	return some
}

// has reports whether the type of the node's object has its relation.
func (r *Reference) has(n node) bool { return r.types[n.object.Type][n.relation] != nil }

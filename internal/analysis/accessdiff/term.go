package accessdiff

import (
	"cmp"
	"crypto/sha256"
	"iter"
	"slices"
	"strconv"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// term is a set of one object, as the union of atoms and operations. The object's own
// relations and permissions are inlined, so that their names do not matter.
type term struct {
	atoms      []atom // sorted and distinct
	operations []operation
}

type atomKind uint8

const (
	direct   atomKind = iota // the object as a subject, or a wildcard
	link                     // the members of object#relation
	unedited                 // the direct subjects of object#relation that the change does not name
)

type atom struct {
	kind      atomKind
	object    engine.Object
	relation  string
	condition string // equal on both sides only if the caveat and its context are
}

// compareObjects orders atoms without regard to their relations.
func (a atom) compareObjects(b atom) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), compareObjects(a.object, b.object), cmp.Compare(a.condition, b.condition))
}

func (a atom) compare(b atom) int {
	return cmp.Or(a.compareObjects(b), cmp.Compare(a.relation, b.relation))
}

func compareObjects(a, b engine.Object) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.ID, b.ID))
}

type operator uint8

const (
	intersection operator = iota
	exclusion
	allArrow // its one operand holds the links
)

type operation struct {
	operator operator
	operands []term
}

func (t *term) normalize() {
	slices.SortFunc(t.atoms, atom.compare)
	t.atoms = slices.Compact(t.atoms)
}

// eachAtom calls f for the atoms at every level.
func (t term) eachAtom(f func(atom)) {
	for _, a := range t.atoms {
		f(a)
	}
	for _, o := range t.operations {
		for _, operand := range o.operands {
			operand.eachAtom(f)
		}
	}
}

// subjectKinds yields each subject type and relation of q once, with its index in q.Allowed.
func subjectKinds(q *schema.Relation) iter.Seq2[int, Name] {
	return func(yield func(int, Name) bool) {
		for i, a := range q.Allowed {
			kind := Name{Type: a.Type.Name}
			if a.Relation != nil {
				kind.Relation = a.Relation.Name
			}
			repeated := slices.ContainsFunc(q.Allowed[:i], func(b *schema.Allowed) bool { return a.Type == b.Type && a.Relation == b.Relation })
			if !repeated && !yield(i, kind) {
				return
			}
		}
	}
}

// termReader builds one term.
type termReader struct {
	*run
	side    int
	object  engine.Object
	purpose purpose
	kind    *subjectKind
	path    []*schema.Relation // the permissions being inlined
	size    int
}

// mostInlined is the size of a term from which permissions become links, because inlining can
// grow exponentially.
const mostInlined = 1000

// read returns the term of a set on one side, which is empty if its schema lacks the set.
func (r *run) read(k vertexKey, side int) (term, error) {
	q := r.sides[side].Schema.Relation(k.object.Type, k.names[side])
	if q == nil {
		return term{}, nil
	}
	b := termReader{run: r, side: side, object: k.object, purpose: k.purpose, kind: k.kind}
	return b.term(&schema.Ref{Relation: q})
}

func (b *termReader) term(x schema.Expr) (term, error) {
	var t term
	err := b.add(&t, x)
	t.normalize()
	return t, err
}

func (b *termReader) add(t *term, x schema.Expr) error {
	b.size++
	switch x := x.(type) {
	case *schema.Self:
		b.addSelf(t, "")
	case *schema.Ref:
		return b.addSet(t, x.Relation)
	case *schema.ArrowExpr:
		return b.addArrow(t, x)
	case *schema.Union:
		for _, operand := range x.Of {
			if err := b.add(t, operand); err != nil {
				return err
			}
		}
	case *schema.Intersection:
		return b.addOperation(t, intersection, x.Of...)
	case *schema.Exclusion:
		return b.addOperation(t, exclusion, x.Base, x.Minus)
	}
	return nil
}

func (b *termReader) addOperation(t *term, op operator, of ...schema.Expr) (err error) {
	operands := make([]term, len(of))
	for i := 0; i < len(of) && err == nil; i++ {
		operands[i], err = b.term(of[i])
	}
	t.operations = append(t.operations, operation{op, operands})
	return err
}

// addSelf adds the object, or one of its usersets, as a subject.
func (b *termReader) addSelf(t *term, relation string) {
	if b.wants(engine.Subject{Object: b.object, Relation: relation}) {
		t.atoms = append(t.atoms, atom{kind: direct, object: b.object})
	}
}

func (b *termReader) addSet(t *term, q *schema.Relation) error {
	b.addSelf(t, q.Name)
	switch {
	case !q.IsPermission():
		return b.addRelation(t, q)
	case b.size > mostInlined || slices.Contains(b.path, q):
		t.atoms = append(t.atoms, atom{kind: link, object: b.object, relation: q.Name})
		return nil
	}
	b.path = append(b.path, q)
	err := b.add(t, q.Expr)
	b.path = b.path[:len(b.path)-1]
	return err
}

func (b *termReader) addRelation(t *term, q *schema.Relation) error {
	onlyEdits := b.purpose == forChanges && b.edits != nil
	for _, kind := range subjectKinds(q) {
		if kind.Relation != "" || (kind == b.kind.Name && !onlyEdits) {
			if err := b.addList(t, q, kind, kind.Relation); err != nil {
				return err
			}
		}
	}
	if !onlyEdits {
		return nil
	}
	t.atoms = append(t.atoms, atom{kind: unedited, object: b.object, relation: q.Name})
	for _, o := range b.edits[engine.SetRef{Object: b.object, Relation: q.Name}] {
		trait, ok, err := b.sides[b.side].Reader.Find(b.object, q.Name, engine.Subject{Object: o})
		if ok {
			err = b.addRelationship(t, q, engine.Subject{Object: o}, trait, "")
		}
		if err := cmp.Or(err, b.step()); err != nil {
			return err
		}
	}
	return nil
}

func (b *termReader) addArrow(t *term, x *schema.ArrowExpr) error {
	if x.All {
		operands := make([]term, 1)
		t.operations = append(t.operations, operation{allArrow, operands})
		t = &operands[0]
		defer t.normalize()
	}
	for i, kind := range subjectKinds(x.Left) {
		if x.All || x.Targets[i] != nil {
			if err := b.addList(t, x.Left, kind, x.Right); err != nil {
				return err
			}
		}
	}
	return nil
}

// addList adds the subjects of one kind: as links to their set linked, or directly if that is "".
func (b *termReader) addList(t *term, q *schema.Relation, kind Name, linked string) error {
	return b.eachEntry(func(from string) ([]engine.Entry, bool, error) {
		return b.sides[b.side].Reader.Subjects(b.object, q.Name, kind.Type, kind.Relation, from)
	}, func(e engine.Entry) error {
		return b.addRelationship(t, q, engine.Subject{Object: engine.Object{Type: kind.Type, ID: e.ID}, Relation: kind.Relation}, e.Trait, linked)
	})
}

func (b *termReader) addRelationship(t *term, q *schema.Relation, s engine.Subject, trait *engine.Trait, linked string) error {
	e := b.sides[b.side]
	if !trait.Alive(e.Now) || (e.OpenFGA && !engine.Conforms(q, &s, trait)) || (linked == "" && !b.wants(s)) {
		return nil
	}
	a := atom{kind: direct, object: s.Object, relation: linked}
	if linked != "" {
		a.kind = link
	}
	if trait != nil && trait.Caveat != "" {
		if e.Schema.Caveat(trait.Caveat) == nil {
			return &CaveatError{engine.Relationship{Resource: b.object, Relation: q.Name, Subject: s, Trait: trait}}
		}
		a.condition = engine.Relationship{Trait: &engine.Trait{Caveat: trait.Caveat, Context: trait.Context}}.String()
		if len(a.condition) >= sha256.Size { // a term must not hold every context of its object
			sum := sha256.Sum256([]byte(a.condition))
			a.condition = string(sum[:])
		}
		if b.changedCaveats[trait.Caveat] {
			a.condition += strconv.Itoa(b.side)
		}
	}
	t.atoms = append(t.atoms, a)
	return b.within(len(t.atoms), "relationships of one object")
}

// wants reports whether a subject or wildcard matters for the selected subjects.
func (b *termReader) wants(s engine.Subject) (selected bool) {
	if s.Type == b.kind.Type && s.Relation == b.kind.relations[b.side] {
		_, selected = b.kind.number(s.ID)
	}
	return selected
}

package accessdiff

import (
	"hash/maphash"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// subjectKind numbers the objects or the usersets of one type, in the order of their appearance.
type subjectKind struct {
	Name
	relations [2]string // on each side
	formulas  [2][]*formula

	ids     []string
	hashes  []uint64 // of the ids
	numbers map[string]uint32

	// Only the selected subjects are read and compared. Unless that is everybody, ids is fixed.
	selected set
}

// stranger is the number of the wildcard. In a value, it stands for the subjects without a number.
const stranger = 0

func (k *subjectKind) number(id string) (n uint32, selected bool) {
	n, known := k.numbers[id]
	if !known && k.selected == everybody {
		n, known = uint32(len(k.ids)), true
		k.ids, k.hashes, k.numbers[id] = append(k.ids, id), append(k.hashes, maphash.String(hashSeed, id)), n
	}
	return n, known
}

// sorted returns up to limit of the first ids of some subjects.
func (k *subjectKind) sorted(numbers iter.Seq[uint32], limit int) (ids []string) {
	bound := ""
	for n := range numbers {
		if bound == "" || k.ids[n] < bound {
			ids = append(ids, k.ids[n])
		}
		if len(ids)/2 > limit {
			slices.Sort(ids)
			ids, bound = ids[:limit], ids[limit]
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), limit)]
}

// subjectNames returns the types and, with Usersets, the allowed usersets of both schemas. A
// selected userset is the only name, whether or not a relation allows it.
func (r *run) subjectNames() (names []Name) {
	if r.SubjectRelation != "" {
		return []Name{r.predecessor(Name{r.Subject.Type, r.SubjectRelation})}
	}
	for _, e := range r.sides {
		for _, t := range e.Schema.Types() {
			names = append(names, Name{Type: t.Name})
		}
		for _, q := range e.Schema.Relations() {
			for _, kind := range subjectKinds(q) {
				if r.Usersets && r.visible(q.Type.Name) && !r.renamedTo(kind) {
					names = append(names, kind)
				}
			}
		}
	}
	slices.SortFunc(names, Name.compare)
	return slices.Compact(names)
}

// renamedTo reports whether a rename introduces a name. It is compared under the old one.
func (c *Comparison) renamedTo(n Name) bool {
	return c.Before.Schema.Relation(n.Type, n.Relation) == nil &&
		slices.ContainsFunc(c.Renamings, func(m engine.Renaming) bool { return n == Name{m.Type, m.To} })
}

// predecessor is the inverse of Successor.
func (c *Comparison) predecessor(n Name) Name {
	for _, m := range c.Renamings {
		if old := (Name{m.Type, m.From}); c.renamedTo(n) && c.Successor(old) == n {
			return old
		}
	}
	return n
}

// findKinds finds the kinds of subjects that the comparison selects, and the change can affect.
func (r *run) findKinds() {
	edited := r.editedSubjects()
	for _, name := range r.subjectNames() {
		ids := edited[name]
		if !r.visible(name.Type) || r.Subject.Type != "" && r.Subject.Type != name.Type || edited != nil && ids == nil {
			continue
		}
		k := &subjectKind{Name: name, relations: [2]string{name.Relation, r.Successor(name).Relation}, numbers: map[string]uint32{}, selected: everybody}
		k.number(engine.Wildcard)
		if r.Subject.ID != "" {
			ids = []string{r.Subject.ID}
		}
		if ids != nil {
			numbers := make([]uint32, len(ids))
			for i := 0; i < len(ids) && r.err == nil; i++ {
				numbers[i], _ = k.number(ids[i])
				r.fail(r.step())
			}
			k.selected = r.setOf(numbers...)
		}
		r.kinds = append(r.kinds, k)
	}
}

// editedSubjects returns the subjects of the changed relationships if no others can be affected,
// and otherwise nil.
func (r *run) editedSubjects() map[Name][]string {
	if !r.listed {
		return nil
	}
	followed := map[Name]bool{}
	for _, q := range r.Before.Schema.Relations() {
		eachArrow(q.Expr, func(x *schema.ArrowExpr) { followed[nameOf(x.Left)] = true })
	}
	ids := map[Name][]string{}
	for c := range r.changed {
		if c.Subject.Relation != "" || c.Subject.IsWildcard() || followed[Name{c.Resource.Type, c.Relation}] {
			return nil
		}
		r.fail(r.step())
		if r.err != nil {
			return nil
		}
		name := Name{Type: c.Subject.Type}
		if list := ids[name]; len(list) == cap(list) { // memory follows the subjects, not their relationships
			list = sortedSet(list)
			ids[name] = slices.Grow(list, len(list))
		}
		ids[name] = append(ids[name], c.Subject.ID)
	}
	return ids
}

func eachArrow(x schema.Expr, f func(*schema.ArrowExpr)) {
	var operands []schema.Expr
	switch x := x.(type) {
	case *schema.ArrowExpr:
		f(x)
	case *schema.Union:
		operands = x.Of
	case *schema.Intersection:
		operands = x.Of
	case *schema.Exclusion:
		operands = []schema.Expr{x.Base, x.Minus}
	}
	for _, operand := range operands {
		eachArrow(operand, f)
	}
}

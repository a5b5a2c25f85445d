package accessdiff

import (
	"cmp"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// subjectKind numbers the objects or the usersets of one type, in the order of their appearance.
type subjectKind struct {
	Name
	relations [2]string // on each side
	formulas  [2][]*formula

	ids *spool.Dictionary

	// Only the selected subjects are read and compared. Unless that is everybody, ids is fixed.
	selected set
}

// stranger is the number of the wildcard. In a value, it stands for the subjects without a number.
const stranger = 0

func (k *subjectKind) number(id string) (n uint32, selected bool) {
	if k.selected == everybody {
		return k.ids.Add(id), true
	}
	return k.ids.Find(id)
}

// sorted returns up to limit of the first ids of some subjects, after an id.
func (k *subjectKind) sorted(numbers iter.Seq[uint32], from string, limit int) (ids []string) {
	bound := ""
	for n := range numbers {
		if id := k.ids.At(n); id > from && (bound == "" || id < bound) {
			ids = append(ids, id)
		}
		if len(ids)/2 > limit {
			slices.Sort(ids)
			bound = ids[limit]
			ids = ids[:limit]
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), limit)]
}

// newDictionary returns an empty one, which Close releases.
func (r *run) newDictionary() *spool.Dictionary {
	d := &spool.Dictionary{Config: r.Scratch}
	d.Memory = int(cmp.Or(r.maxShortcutBytes, r.maxBytes()/4))
	r.dictionaries = append(r.dictionaries, d)
	return d
}

// Err returns a failure of the files in Scratch. It invalidates the ids that were read from a
// Change or a Tally.
func (c *Comparison) Err() (err error) {
	for _, d := range c.dictionaries {
		err = cmp.Or(err, d.Err())
	}
	return err
}

// Close removes the files in Scratch.
func (c *Comparison) Close() {
	for _, d := range c.dictionaries {
		_ = d.Close() // its content is no longer needed
	}
	c.dictionaries = nil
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
		if !r.visible(name.Type) || (r.Subject.Type != "" && r.Subject.Type != name.Type) || (edited != nil && ids == nil) {
			continue
		}
		k := &subjectKind{Name: name, relations: [2]string{name.Relation, r.Successor(name).Relation}, ids: r.newDictionary(), selected: everybody}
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

// editedSubjects returns the subjects of the changed relationships if no others can be affected
// and they fit in memory, and otherwise nil.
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
			if r.outgrown(len(list) * (subjectBytes + 2*len(c.Subject.ID))) {
				return nil
			}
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

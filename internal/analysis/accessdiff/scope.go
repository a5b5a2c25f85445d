package accessdiff

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

func nameOf(r *schema.Relation) Name { return Name{r.Type.Name, r.Name} }

func (n Name) compare(o Name) int {
	return cmp.Or(cmp.Compare(n.Type, o.Type), cmp.Compare(n.Relation, o.Relation))
}

// Validate returns an error if a restriction has a name that neither schema defines, because
// a misspelled name would otherwise report no difference.
func (c *Comparison) Validate() error {
	names := slices.Clone(c.Permissions)
	if c.SubjectRelation != "" {
		names = append(names, Name{c.Subject.Type, c.SubjectRelation})
	}
	for _, n := range names {
		if _, err := engine.Resolve(c.Before.Schema, n.Type, n.Relation); err != nil && c.After.Schema.Relation(n.Type, n.Relation) == nil {
			return err
		}
	}
	for _, name := range []string{c.Resource.Type, c.Subject.Type} {
		if name != "" && c.After.Schema.Type(name) == nil {
			if err := engine.CheckType(c.Before.Schema, name); err != nil {
				return err
			}
		}
	}
	selected := c.selection()
	for _, e := range []*engine.Engine{&c.Before, &c.After} { // a suspended permission would seem unaffected
		for _, r := range e.Schema.Relations() {
			if e.Refuse != nil && selected[nameOf(r)] && e.Refuse(r) != nil {
				return e.Refuse(r)
			}
		}
	}
	return nil
}

// Successor returns the name with which a permission is compared: its own, unless a renaming
// has replaced it.
func (c *Comparison) Successor(n Name) Name {
	for _, m := range c.Renamings {
		if n == (Name{m.Type, m.From}) && c.After.Schema.Relation(n.Type, n.Relation) == nil {
			return Name{m.Type, m.To}
		}
	}
	return n
}

func (c *Comparison) visible(typeName string) bool { return c.Visible == nil || c.Visible(typeName) }

// selection has the names of both schemas that the restrictions allow, and whether each is compared.
func (c *Comparison) selection() map[Name]bool {
	selected := map[Name]bool{}
	for _, e := range []*engine.Engine{&c.Before, &c.After} {
		used := c.usedByPermissions(e.Schema)
		for _, q := range e.Schema.Relations() {
			switch n := nameOf(q); {
			case !c.visible(n.Type) || (c.Resource.Type != "" && c.Resource.Type != n.Type):
			case len(c.Permissions) > 0:
				if slices.Contains(c.Permissions, n) || slices.Contains(c.Permissions, c.Successor(n)) {
					selected[n] = true
				}
			case q.IsPermission() || !e.OpenFGA: // a model's relations are compiled to permissions
				selected[n] = selected[n] || q.IsPermission() || c.AllRelations || !used[q] || slices.Contains(c.Checked, n)
			}
		}
	}
	if !slices.Contains(slices.Collect(maps.Values(selected)), true) { // the restrictions leave only relations
		for n := range selected {
			selected[n] = true
		}
	}
	return selected
}

// compared returns the relation or permission of a name, or nil if it is new and not compared.
func (c *Comparison) compared(n Name) *schema.Relation {
	if c.NewTypes && c.Before.Schema.Type(n.Type) == nil {
		return c.After.Schema.Relation(n.Type, n.Relation)
	}
	return c.Before.Schema.Relation(n.Type, n.Relation)
}

// usedByPermissions returns the visible permissions and all that they depend on.
func (c *Comparison) usedByPermissions(s *schema.Schema) map[*schema.Relation]bool {
	used := map[*schema.Relation]bool{}
	for _, q := range s.Relations() {
		if q.IsPermission() && !used[q] && c.visible(q.Type.Name) {
			for _, needed := range append(s.Needs(q), q) {
				used[needed] = true
			}
		}
	}
	return used
}

// Coverage is the extent of a comparison within its restrictions. The lists are sorted.
type Coverage struct {
	Permissions, Relations int    // compared
	New                    []Name // not compared, because they exist only afterwards
	Omitted                []Name // affected relations that only count through their permissions
	Expirations            bool   // one changes, so access may differ later
}

// Coverage returns what Run compares, and what it leaves out.
func (c *Comparison) Coverage() (v Coverage) {
	r := c.newRun(context.Background())
	selected := c.selection()
	successors := map[Name]bool{}
	for _, q := range c.Before.Schema.Relations() {
		successors[c.Successor(nameOf(q))] = true
	}
	for _, n := range slices.SortedFunc(maps.Keys(selected), Name.compare) {
		switch q := c.compared(n); {
		case q == nil:
			if selected[n] && !successors[n] {
				v.New = append(v.New, n)
			}
		case q.IsPermission():
			v.Permissions++
		case selected[n]:
			v.Relations++
		case r.affected[n]:
			v.Omitted = append(v.Omitted, n)
		}
	}
	for changed := range r.changed {
		if r.reschedules(changed) {
			v.Expirations = true
			break
		}
	}
	return v
}

// reschedules reports whether a relationship holds after the change, and may have a new expiration.
func (r *run) reschedules(c engine.Relationship) bool {
	q := r.After.Schema.Relation(c.Resource.Type, c.Relation)
	if q == nil || !r.visible(q.Type.Name) || !slices.ContainsFunc(q.Allowed, func(a *schema.Allowed) bool { return a.Expiration }) {
		return false
	}
	was, _, errBefore := r.Before.Reader.Find(c.Resource, c.Relation, c.Subject)
	is, stored, errAfter := r.After.Reader.Find(c.Resource, c.Relation, c.Subject)
	never := &engine.Trait{}
	return errBefore != nil || errAfter != nil || (stored && is.Alive(r.After.Now) && !cmp.Or(was, never).Expires.Equal(cmp.Or(is, never).Expires))
}

// findAffected finds the relations and permissions that the change can reach in either schema.
func (r *run) findAffected() {
	changed := r.redefined()
	for _, m := range r.Renamings {
		changed[Name{m.Type, m.From}] = true
		changed[Name{m.Type, m.To}] = true
	}
	r.listed = len(changed) == 0 && !r.Unlisted
	if r.listed {
		r.edits = map[engine.SetRef][]engine.Object{}
	}
	bytes := 0
	for c := range r.changed {
		changed[Name{c.Resource.Type, c.Relation}] = true
		if set := (engine.SetRef{Object: c.Resource, Relation: c.Relation}); r.edits != nil && c.Subject.Relation == "" {
			r.edits[set] = append(r.edits[set], c.Subject.Object)
			bytes += editBytes + len(c.Resource.ID) + len(c.Subject.ID)
		}
		if r.outgrown(bytes) {
			r.edits = nil
		}
	}
	r.affected = map[Name]bool{}
	for _, e := range r.sides {
		done := map[*schema.Relation]bool{}
		for _, q := range e.Schema.Relations() {
			if r.Unlisted {
				r.affected[nameOf(q)] = true
			} else if changed[nameOf(q)] && !done[q] {
				for _, user := range append(e.Schema.NeededBy(q), q) {
					done[user] = true
					r.affected[nameOf(user)] = true
				}
			}
		}
	}
}

// redefined returns the names whose declarations or caveats differ between the schemas.
func (r *run) redefined() map[Name]bool {
	r.changedCaveats = map[string]bool{}
	for _, was := range r.Before.Schema.Caveats() {
		is := r.After.Schema.Caveat(was.Name)
		r.changedCaveats[was.Name] = is == nil || was.Program.Canonical() != is.Program.Canonical() ||
			!slices.EqualFunc(was.Params, is.Params, func(a, b schema.Param) bool { return a.Name == b.Name && a.Type.String() == b.Type.String() })
	}
	changed := map[Name]bool{}
	for side, e := range r.sides {
		for _, q := range e.Schema.Relations() {
			other := r.sides[1-side].Schema.Relation(q.Type.Name, q.Name)
			if other == nil || other.Declaration() != q.Declaration() ||
				slices.ContainsFunc(q.Allowed, func(a *schema.Allowed) bool { return a.Caveat != nil && r.changedCaveats[a.Caveat.Name] }) {
				changed[nameOf(q)] = true
			}
		}
	}
	return changed
}

// target is a permission to compare for one kind of subjects.
type target struct {
	Name
	kind     *subjectKind
	names    [2]string   // on each side
	formulas [2]*formula // nil where it is not defined
}

// targets returns the selected and affected permissions in order, grouped by type.
func (r *run) targets() (all [][]target) {
	selected := r.selection()
	for _, n := range slices.SortedFunc(maps.Keys(selected), Name.compare) {
		if !selected[n] || !r.affected[n] || r.compared(n) == nil {
			continue
		}
		for _, k := range r.kinds {
			t, ok := r.target(n, k)
			if last := len(all) - 1; ok && last >= 0 && all[last][0].Type == n.Type {
				all[last] = append(all[last], t)
			} else if ok {
				all = append(all, []target{t})
			}
		}
	}
	return all
}

// target reports whether such subjects can have the permission on either side.
func (r *run) target(n Name, k *subjectKind) (t target, reachable bool) {
	t = target{Name: n, kind: k, names: [2]string{n.Relation, r.Successor(n).Relation}}
	var relations [2]*schema.Relation
	for side, e := range r.sides {
		q := e.Schema.Relation(n.Type, t.names[side])
		relations[side] = q
		reachable = reachable || (q != nil && q.Reaches(k.Type, k.relations[side]))
	}
	for side := 0; reachable && side < len(relations); side++ {
		t.formulas[side] = r.formula(k, side, relations[side])
	}
	return t, reachable
}

// reachDiffers reports whether a check may enter an unchanged set on one side only, and fail there.
func (r *run) reachDiffers(t *target) bool {
	if t.formulas[before] == nil {
		return true
	}
	q := t.formulas[before].relation
	k := t.kind
	return r.Before.Schema != r.After.Schema && slices.ContainsFunc(append(r.Before.Schema.Needs(q), q), func(was *schema.Relation) bool {
		is := r.After.Schema.Relation(was.Type.Name, was.Name)
		return is != nil && was.Reaches(k.Type, k.relations[before]) != is.Reaches(k.Type, k.relations[after])
	})
}

func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

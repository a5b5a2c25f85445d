package accessdiff

import (
	"cmp"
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
	for _, n := range c.Permissions {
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
	for _, e := range []*engine.Engine{&c.Before, &c.After} { // a suspended permission would seem unaffected
		for _, r := range e.Schema.Relations() {
			if e.Refuse != nil && c.selects(r) && e.Refuse(r) != nil {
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

func (c *Comparison) selects(r *schema.Relation) bool {
	if c.Resource.Type != "" && c.Resource.Type != r.Type.Name {
		return false
	}
	if len(c.Permissions) == 0 {
		return r.IsPermission()
	}
	return slices.Contains(c.Permissions, nameOf(r)) || slices.Contains(c.Permissions, c.Successor(nameOf(r)))
}

// NewPermissions returns the selected permissions that exist only afterwards, in order. They
// are not compared.
func (c *Comparison) NewPermissions() []Name {
	old := map[Name]bool{}
	for _, r := range c.Before.Schema.Relations() {
		old[c.Successor(nameOf(r))] = true
	}
	var added []Name
	for _, r := range c.After.Schema.Relations() {
		if !old[nameOf(r)] && c.selects(r) {
			added = append(added, nameOf(r))
		}
	}
	slices.SortFunc(added, Name.compare)
	return added
}

// findAffected finds the relations and permissions that the change can reach in either schema.
func (r *run) findAffected() {
	changed := r.redefined()
	for _, m := range r.Renamings {
		changed[Name{m.Type, m.From}], changed[Name{m.Type, m.To}] = true, true
	}
	if len(changed) == 0 && !r.Unlisted {
		r.edits = map[engine.SetRef][]engine.Object{}
	}
	for _, c := range r.Changed {
		changed[Name{c.Resource.Type, c.Relation}] = true
		if set := (engine.SetRef{Object: c.Resource, Relation: c.Relation}); r.edits != nil && c.Subject.Relation == "" {
			r.edits[set] = append(r.edits[set], c.Subject.Object)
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
					done[user], r.affected[nameOf(user)] = true, true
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

// target is a permission to compare.
type target struct {
	Name
	names        [2]string // on each side
	subjectTypes []string  // sorted
	unstratified bool
	reachDiffers bool // a check may enter an unchanged set on one side only, and fail there
}

// targets returns the selected and affected permissions in order, grouped by type.
func (r *run) targets() [][]target {
	var all [][]target
	for _, t := range r.Before.Schema.Types() {
		var ofType []target
		for _, q := range t.Members {
			is := r.After.Schema.Relation(t.Name, q.Name) // a relation may have become a permission
			if r.affected[nameOf(q)] && (r.selects(q) || is != nil && r.selects(is)) {
				ofType = append(ofType, r.target(nameOf(q)))
			}
		}
		if len(ofType) > 0 {
			slices.SortFunc(ofType, func(a, b target) int { return a.compare(b.Name) })
			all = append(all, ofType)
		}
	}
	return all
}

func (r *run) target(n Name) target {
	t := target{Name: n, names: [2]string{n.Relation, r.Successor(n).Relation}}
	for side, e := range r.sides {
		q := e.Schema.Relation(n.Type, t.names[side])
		if q == nil {
			continue
		}
		t.unstratified = t.unstratified || q.Unstratified
		for _, s := range e.Schema.Types() {
			if q.Reaches(s.Name, "") && (r.Subject.Type == "" || r.Subject.Type == s.Name) {
				t.subjectTypes = append(t.subjectTypes, s.Name)
			}
		}
	}
	t.subjectTypes = sortedSet(t.subjectTypes)
	if q := r.Before.Schema.Relation(n.Type, n.Relation); q != nil && r.Before.Schema != r.After.Schema {
		t.reachDiffers = slices.ContainsFunc(append(r.Before.Schema.Needs(q), q), func(was *schema.Relation) bool {
			is := r.After.Schema.Relation(was.Type.Name, was.Name)
			return is != nil && slices.ContainsFunc(t.subjectTypes, func(s string) bool { return was.Reaches(s, "") != is.Reaches(s, "") })
		})
	}
	return t
}

func sortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

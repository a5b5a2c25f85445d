package witness

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Report is the comparison of all permissions.
type Report struct {
	// Permissions are those that both schemas have, in the order of the later one. In one of the
	// schemas, each may be a relation. A relation that no permission uses is probably checked directly,
	// so it counts as a permission if an edit can affect it, or it is added or removed.
	Permissions []*Permission

	Added, Removed []Set // permissions
	Effects        []*Effect
}

// Permission has the findings for a permission.
type Permission struct {
	Set
	Findings [2]Finding // by Direction
}

// Effect is the gains or the losses that one edit causes.
type Effect struct {
	Direction Direction
	Edit      Set // a relation or permission that is declared differently, or only in one schema

	// Examples has one for each permission that the edit reaches, the nearest to it first.
	Examples []*Example
}

// Report compares all permissions, and lists the gains before the losses. progress may be nil. The
// only error is that of ctx.
func (c *Comparison) Report(ctx context.Context, progress func(done, total int)) (*Report, error) {
	report := &Report{}
	found := map[Set]*Permission{}
	usedBefore := usedByPermissions(c.before, c.before)
	usedAfter := usedByPermissions(c.after, c.after)
	stillUsed := usedByPermissions(c.after, c.before) // a new permission is not compared, so it vouches for nothing
	for _, r := range c.after.Relations() {
		before := c.before.Relation(r.Type.Name, r.Name)
		isCovered := usedBefore[setOf(r)] && stillUsed[setOf(r)]
		standsAlone := !isCovered && c.earlier.affected[setOf(r)]
		switch {
		case before == nil && (r.IsPermission() || !usedAfter[setOf(r)]):
			report.Added = append(report.Added, setOf(r))
		case before != nil && (before.IsPermission() || r.IsPermission() || standsAlone):
			found[setOf(r)] = &Permission{Set: setOf(r)}
			report.Permissions = append(report.Permissions, found[setOf(r)])
		}
	}
	for _, r := range c.before.Relations() {
		if (r.IsPermission() || !usedBefore[setOf(r)]) && c.after.Relation(r.Type.Name, r.Name) == nil {
			report.Removed = append(report.Removed, setOf(r))
		}
	}
	compared := slices.DeleteFunc(c.dependenciesFirst(), func(s Set) bool { return found[s] == nil })
	edits := c.edits()
	done := 0
	advance := func() {
		done++
		if progress != nil {
			progress(done, 2*(len(compared)+len(edits)))
		}
	}
	for _, d := range []Direction{Gain, Loss} {
		for _, set := range compared {
			var err error
			found[set].Findings[d], err = c.Find(ctx, set, d)
			if err != nil {
				return nil, err
			}
			advance()
		}
		report.Effects = append(report.Effects, c.attribute(ctx, d, edits, found, advance)...)
	}
	return report, ctx.Err()
}

// usedByPermissions returns the permissions of s whose names are also in another schema, and all that
// they refer to.
func usedByPermissions(s, alsoIn *schema.Schema) map[Set]bool {
	used := map[Set]bool{}
	var visit func(Set)
	visit = func(set Set) {
		if r := s.Relation(set.Type, set.Name); r != nil && !used[set] {
			used[set] = true
			eachReference(r, visit)
		}
	}
	for _, r := range s.Relations() {
		if r.IsPermission() && alsoIn.Relation(r.Type.Name, r.Name) != nil {
			visit(setOf(r))
		}
	}
	return used
}

// dependenciesFirst returns the sets of the later schema that an edit can affect.
func (c *Comparison) dependenciesFirst() []Set {
	var order []Set
	seen := map[Set]bool{}
	var visit func(Set)
	visit = func(s Set) {
		if r := c.after.Relation(s.Type, s.Name); r != nil && c.earlier.affected[s] && !seen[s] {
			seen[s] = true
			eachReference(r, visit)
			order = append(order, s)
		}
	}
	for _, r := range c.after.Relations() {
		visit(setOf(r))
	}
	return order
}

// edit is a changed declaration.
type edit struct {
	Set
	dependents []Set    // the nearest first
	undone     *version // the later schema without this edit; nil until it is needed
}

// edits omits an added or removed set unless the other schema has an arrow that would lead to it.
// Otherwise it matters only through the edited declarations that name it.
func (c *Comparison) edits() []*edit {
	missingTargets := map[Set]bool{}
	for _, s := range []*schema.Schema{c.before, c.after} {
		for _, r := range s.Relations() {
			eachReference(r, func(used Set) {
				if s.Relation(used.Type, used.Name) == nil {
					missingTargets[used] = true
				}
			})
		}
	}
	var edits []*edit
	for _, r := range slices.Concat(c.after.Relations(), c.removed()) {
		s := setOf(r)
		inBoth := c.before.Relation(s.Type, s.Name) != nil && c.after.Relation(s.Type, s.Name) != nil
		if c.earlier.reverted[s] && c.isEdited(s) && (inBoth || missingTargets[s]) {
			edits = append(edits, &edit{Set: s, dependents: c.dependents(s)})
		}
	}
	return edits
}

func (c *Comparison) removed() []*schema.Relation {
	return slices.DeleteFunc(slices.Clone(c.before.Relations()), func(r *schema.Relation) bool {
		return c.after.Relation(r.Type.Name, r.Name) != nil
	})
}

// attribute groups the differences of one direction. A difference belongs to each edit without which
// it would lack an example. If there is no such edit, it belongs to the nearest.
func (c *Comparison) attribute(ctx context.Context, d Direction, edits []*edit, found map[Set]*Permission, advance func()) []*Effect {
	type distance struct {
		edit *edit
		rank int
	}
	reaching := map[Set][]distance{}
	for _, e := range edits {
		for rank, s := range e.dependents {
			if found[s] != nil && found[s].Findings[d].Example != nil {
				reaching[s] = append(reaching[s], distance{e, rank})
			}
		}
	}
	examples := map[*edit]map[Set]*Example{}
	attributed := map[Set]bool{}
	for _, e := range edits {
		examples[e] = map[Set]*Example{}
		for _, s := range e.dependents {
			if len(reaching[s]) < 2 || ctx.Err() != nil {
				continue
			}
			examples[e][s] = c.exampleThrough(ctx, e, s, d, found[s].Findings[d].Subjects)
			attributed[s] = attributed[s] || examples[e][s] != nil
		}
		advance()
	}
	for s, candidates := range reaching {
		if !attributed[s] {
			nearest := slices.MinFunc(candidates, func(a, b distance) int { return a.rank - b.rank })
			examples[nearest.edit][s] = found[s].Findings[d].Example
		}
	}
	var effects []*Effect
	for _, e := range edits {
		effect := &Effect{Direction: d, Edit: e.Set}
		for _, s := range e.dependents {
			if x := examples[e][s]; x != nil {
				effect.Examples = append(effect.Examples, x)
			}
		}
		if effect.Examples != nil {
			effects = append(effects, effect)
		}
	}
	return effects
}

// exampleThrough returns an example of a difference that disappears if only one edit is undone, or nil.
func (c *Comparison) exampleThrough(ctx context.Context, e *edit, set Set, d Direction, subjects []Set) *Example {
	if e.undone == nil {
		reverted := []Set{e.Set}
		if before := c.before.Relation(e.Type, e.Name); before != nil {
			for _, r := range engine.MadeOf(before) { // its earlier declaration may name removed sets
				if c.after.Relation(r.Type.Name, r.Name) == nil {
					reverted = append(reverted, setOf(r))
				}
			}
		}
		e.undone = c.newVersion(reverted)
	}
	q := c.question(set, d)
	undone := c.set(e.undone, set)
	if d == Gain {
		undone = undone.not()
	}
	q.literals = append(q.literals, undone)
	for _, q.subject = range subjects {
		if x, _ := c.findExample(ctx, q); x != nil {
			return x
		}
	}
	return nil
}

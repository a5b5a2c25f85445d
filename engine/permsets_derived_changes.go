package engine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// reshapes reports whether a relationship may change more of a restricted set or of a restriction than the
// membership of its subject.
func (d *differ) reshapes(rel *schema.Relation, c *Relationship) (bool, error) {
	if c.Subject.Relation != "" || c.Subject.IsWildcard() || d.plan.kinds[rel.Index].leads {
		return true, nil
	}
	before, errBefore := d.before.count(rel, c.Resource.ID, 1)
	after, errAfter := d.after.count(rel, c.Resource.ID, 1)
	return before != after, cmp.Or(errBefore, errAfter)
}

// noteInput records whose membership in an input of derived sets may have changed.
func (d *differ) noteInput(n node, who *subjects) {
	if d.inputs[n] == nil {
		d.inputs[n] = &subjects{}
	}
	d.inputs[n].add(who)
}

// markRestrictedMembers marks the subjects that a restricted set names directly, if a restriction has changed
// for them. It starts from the subjects, because a tenant has far more documents than one user.
func (d *differ) markRestrictedMembers() error {
	changed := map[Object]bool{}
	for n, who := range d.inputs {
		maps.Copy(changed, who.some)
		if !who.all {
			continue
		}
		err := d.after.eachRestrictedAbove(n, func(user node) error {
			d.mark(user).members.add(everySubject)
			return d.within()
		})
		if err != nil {
			return err
		}
	}
	for _, q := range d.plan.schema.Relations() {
		for _, k := range d.plan.kinds[q.Index].readers {
			if !d.plan.kinds[k.Index].restricted {
				continue
			}
			for o := range changed {
				if !slices.ContainsFunc(q.Allowed, func(a *schema.Allowed) bool { return a.Relation == nil && a.Type.Name == o.Type }) {
					continue
				}
				err := d.after.eachHolder(holding{q, Subject{Object: o}}, func(id string) error {
					d.mark(node{k.Relation, id}).members.add(oneSubject(o))
					return d.within()
				})
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// use says at which revisions a derived set is known to have a user.
type use struct{ before, after bool }

// compareRestrictions handles a restricted set whose links may have changed.
func (d *differ) compareRestrictions(n node, m *mark) error {
	shapeBefore, errBefore := d.before.shape(n)
	shapeAfter, _, errAfter := d.after.makeup(n) // it may be resolved now because of another object
	if err := cmp.Or(errBefore, errAfter); err != nil {
		return err
	}
	if !shapeBefore.hasSameMembers(&shapeAfter) {
		m.members.add(everySubject)
	}
	before, errBefore := d.before.derivedLinks(n)
	after, errAfter := d.after.derivedLinks(n)
	for s := range before.links {
		d.uses[s] = use{true, d.uses[s].after}
	}
	for s := range after.links {
		d.uses[s] = use{d.uses[s].before, true}
	}
	return cmp.Or(errBefore, errAfter, d.within())
}

// compareDerived finds the changes of derived sets, after those of all other sets.
func (d *differ) compareDerived() error {
	for row := range d.changes.Members {
		if n := d.after.node(row.Set); d.plan.Linked(n.relation) {
			d.noteInput(n, oneSubject(row.Member))
		}
	}
	index := &derivedIndex{}
	if d.after.Resolved != nil {
		index = &d.after.Resolved.derived
	}
	created, err := d.compareExistence(index)
	if err != nil {
		return err
	}
	clear(d.marks)
	for n, who := range d.inputs {
		derived, err := index.lookup(d.after, n)
		if err := cmp.Or(err, d.within()); err != nil {
			return err
		}
		for s := range derived {
			if !created[s] {
				m := d.markSet(s)
				m.through = append(m.through, who)
			}
		}
	}
	return d.compare()
}

// compareExistence adds all rows of the derived sets that have got their first user, which it
// returns, and removes those of the sets that have lost their last.
func (d *differ) compareExistence(index *derivedIndex) (created map[rowSet]bool, _ error) {
	created = map[rowSet]bool{}
	for s, used := range d.uses {
		if used.before && used.after {
			continue
		}
		with := d.before
		without := d.after
		if used.after {
			with, without = without, with
		}
		usedElsewhere, err := without.exists(s)
		if err != nil {
			return nil, err
		}
		if usedElsewhere {
			continue
		}
		members, err := with.members(s)
		if err := cmp.Or(err, d.within()); err != nil {
			return nil, err
		}
		if used.after {
			d.addChanges(s, nil, members)
		} else {
			d.addChanges(s, members, nil)
		}
		created[s] = used.after
		index.update(d.after, s, used.after)
	}
	return created, nil
}

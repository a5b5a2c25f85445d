package permsets

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// heldRows are the rows of one revision in memory.
type heldRows struct {
	revision       store.Revision
	schema         *schema.Schema
	answered       map[Permission]*answered // the key has Wildcards false
	sets           names[engine.SetRef]
	subjects       names[engine.Object]
	members, links table
	missed         atomic.Int64 // checks for which the rows were too old; a lookup counts as mostMissed
}

// outdated reports whether a change of these kinds or of the subject lies between the rows
// and a snapshot. If so, it counts missed checks.
func (h *heldRows) outdated(snap *replica.Snapshot, kinds *store.Kinds, subject *engine.Subject, checks int64) bool {
	if snap.Revision() == h.revision || snap.Unchanged(h.revision, kinds, subject) {
		return false
	}
	h.missed.Add(checks)
	return true
}

func (h *heldRows) len() int {
	return h.members.len + len(h.members.pending) + h.links.len + len(h.links.pending)
}

// mostlyGone reports whether most of the numbered names no longer have a row.
func (h *heldRows) mostlyGone() bool {
	return len(h.sets.list)+len(h.subjects.list) > 4*h.len()+100_000
}

// answered is a permission that can be answered from rows.
type answered struct {
	wild        bool         // it can hold a wildcard
	all, shared *store.Kinds // see kindsOf
}

// noteAnswered finds the permissions that can be answered at a view.
func (h *heldRows) noteAnswered(v *View) {
	h.answered = map[Permission]*answered{}
	for _, p := range v.List {
		if r, t, err := p.relation(v.Schema); err == nil && answerable(r) {
			p.Wildcards = false
			all, shared := kindsOf(r, p.SubjectType)
			h.answered[p] = &answered{engine.WildcardSource(r, t) != nil, v.snap.Kinds(all), v.snap.Kinds(shared)}
		}
	}
}

// held reads all rows of the view.
func (v *View) held(ctx context.Context) (*heldRows, error) {
	h := &heldRows{revision: v.Revision(), schema: v.Schema}
	if h.noteAnswered(v); len(h.answered) == 0 {
		return h, nil
	}
	for rows, err := range v.Rows(ctx, engine.Object{}) {
		if err != nil {
			return nil, err
		}
		for row, state := range rows.Members {
			h.members.write(h.sets.add(row.Set), h.subjects.add(row.Member), state)
		}
		for row, state := range rows.Links {
			h.links.write(h.sets.add(row.Parent), h.sets.add(row.Child), state)
		}
		if err := h.fits(v); err != nil {
			return nil, err
		}
	}
	h.members.flush()
	h.links.flush()
	return h, h.fits(v)
}

// fits returns an error if the rows cannot answer checks.
func (h *heldRows) fits(v *View) error {
	if h.len() > mostHeld {
		return &engine.LimitError{What: "rows of permission sets in memory", Limit: mostHeld}
	}
	if v.reader != nil && v.reader.Unanswered > 0 {
		return errUnanswered
	}
	return nil
}

// apply updates the rows with the changes of a step. After an error they are unchanged, or
// only too many.
func (h *heldRows) apply(s *Step) error {
	if err := h.fits(s.After); err != nil {
		return err
	}
	state := func(c engine.RowChange) engine.State {
		if !c.Has {
			return gone
		}
		return c.After
	}
	for row, change := range s.Changes.Members {
		h.members.write(h.sets.add(row.Set), h.subjects.add(row.Member), state(change))
	}
	for row, change := range s.Changes.Links {
		h.links.write(h.sets.add(row.Parent), h.sets.add(row.Child), state(change))
	}
	h.members.flush()
	h.links.flush()
	h.revision, h.schema = s.After.Revision(), s.After.Schema
	for _, a := range h.answered {
		if !s.After.snap.Tells(a.all) { // the database was replaced
			h.noteAnswered(s.After)
			break
		}
	}
	return h.fits(s.After)
}

// memberships are the member rows of a subject, and those of the wildcard of its type.
type memberships struct{ own, everybody []cell }

func (m *memberships) state(set uint32) engine.State {
	if at, ok := search(m.own, set); ok {
		return m.own[at].state()
	}
	if at, ok := search(m.everybody, set); ok {
		return m.everybody[at].state()
	}
	return engine.No
}

// membershipsOf returns the rows of a subject, if they are valid for a permission at a
// snapshot.
func (h *heldRows) membershipsOf(snap *replica.Snapshot, resourceType, permission string, subject *engine.Subject, checks int64) (m memberships, valid bool) {
	p := h.answered[Permission{ResourceType: resourceType, Permission: permission, SubjectType: subject.Type}]
	if p == nil || subject.Relation != "" || subject.IsWildcard() || h.outdated(snap, p.shared, subject, checks) {
		return m, false
	}
	if n, ok := h.subjects.numbers[subject.Object]; ok {
		m.own = h.members.up.of(n)
	}
	if n, ok := h.subjects.numbers[engine.Object{Type: subject.Type, ID: engine.Wildcard}]; ok {
		m.everybody = h.members.up.of(n)
	}
	return m, true
}

func (h *heldRows) check(snap *replica.Snapshot, resource engine.Object, permission string, subject engine.Subject) (yes, known bool) {
	m, valid := h.membershipsOf(snap, resource.Type, permission, &subject, 1)
	if !valid || resource.ID == engine.Wildcard {
		return false, false
	}
	root, ok := h.sets.numbers[engine.SetRef{Object: resource, Relation: permission}]
	if !ok {
		return false, true
	}
	best := m.state(root)
	for _, link := range h.links.down.of(root) {
		if best == engine.Yes {
			break
		}
		best = max(best, min(link.state(), m.state(link.number())))
	}
	return best == engine.Yes, best != engine.Conditional
}

// resourcesOf returns the ids of the objects on which a subject has a permission. It leaves
// conditional results to the engine, which knows the missing values.
func (h *heldRows) resourcesOf(snap *replica.Snapshot, resourceType, permission string, subject engine.Subject) (ids []string, known bool) {
	m, valid := h.membershipsOf(snap, resourceType, permission, &subject, mostMissed)
	if !valid {
		return nil, false
	}
	var found []cell
	add := func(number uint32, state engine.State) {
		if set := &h.sets.list[number]; set.Relation == permission && set.Object.Type == resourceType {
			found = append(found, cellOf(number, state))
		}
	}
	for i, set := range slices.Concat(m.own, m.everybody) {
		state := set.state()
		if i >= len(m.own) {
			state = m.state(set.number())
		}
		if state == engine.No {
			continue
		}
		add(set.number(), state)
		for _, link := range h.links.up.of(set.number()) {
			add(link.number(), min(state, link.state()))
		}
	}
	return certain(found, func(n uint32) string { return h.sets.list[n].Object.ID })
}

// subjectsOf returns the ids of the subjects that have a permission on an object. It leaves
// wildcards to the engine too: a lookup also returns who is named beside one, and the rows
// do not have them.
func (h *heldRows) subjectsOf(snap *replica.Snapshot, resource engine.Object, permission, subjectType string) (ids []string, known bool) {
	p := h.answered[Permission{ResourceType: resource.Type, Permission: permission, SubjectType: subjectType}]
	if p == nil || p.wild || resource.ID == engine.Wildcard || h.outdated(snap, p.all, &engine.Subject{}, mostMissed) {
		return nil, false
	}
	root, ok := h.sets.numbers[engine.SetRef{Object: resource, Relation: permission}]
	if !ok {
		return nil, true
	}
	var found []cell
	for _, link := range append([]cell{cellOf(root, engine.Yes)}, h.links.down.of(root)...) {
		for _, member := range h.members.down.of(link.number()) {
			if h.subjects.list[member.number()].Type == subjectType {
				found = append(found, cellOf(member.number(), min(link.state(), member.state())))
			}
		}
	}
	return certain(found, func(n uint32) string { return h.subjects.list[n].ID })
}

// certain returns the id of each number once, if the best state of each is Yes.
func certain(found []cell, id func(uint32) string) (ids []string, all bool) {
	slices.Sort(found)
	ids = make([]string, 0, len(found))
	for i, c := range found {
		if i+1 < len(found) && found[i+1].number() == c.number() {
			continue
		}
		if c.state() != engine.Yes {
			return nil, false
		}
		ids = append(ids, id(c.number()))
	}
	return ids, true
}

// answerable reports whether rows say as much as a check does. They do not if a
// relationship can expire, because a check then also says how long its answer is valid.
// They do not for "self" either, which also holds for objects without relationships.
func answerable(r *schema.Relation) bool {
	return !slices.ContainsFunc(engine.MadeOf(r), func(below *schema.Relation) bool {
		return slices.ContainsFunc(below.Allowed, func(a *schema.Allowed) bool { return a.Expiration }) ||
			slices.ContainsFunc(engine.Leaves(below), func(x schema.Expr) bool { _, self := x.(*schema.Self); return self })
	})
}

// kindsOf returns the kinds of relationships that a permission depends on, and those among
// them that affect more than their own subject.
func kindsOf(r *schema.Relation, subjectType string) (all, shared []store.Kind) {
	made := engine.MadeOf(r)
	leads := map[*schema.Relation]bool{} // relations that an arrow follows to other objects
	for _, below := range made {
		for _, x := range engine.Leaves(below) {
			if arrow, ok := x.(*schema.ArrowExpr); ok {
				leads[arrow.Left] = true
			}
		}
	}
	for _, below := range made {
		for _, a := range below.Allowed {
			k := store.Kind{Type: below.Type.Name, Relation: below.Name, SubjectType: a.Type.Name, Wildcard: a.Wildcard}
			if a.Relation != nil {
				k.SubjectRelation = a.Relation.Name
			}
			all = append(all, k)
			if leads[below] || a.Wildcard || a.Relation != nil || a.Type.Name != subjectType {
				shared = append(shared, k)
			}
		}
	}
	return all, shared
}

package undo

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// remainder is what one actor changed in the selected ranges, and the caller's key cannot undo.
type remainder struct {
	hidden store.Revision                     // one that the key cannot see
	grants map[accessdiff.Name]store.Revision // relations whose changes may have granted access
}

// confine refuses a revision whose selected changes exceed the key's writes. If the key can see
// none of it, it is hidden instead, so that a range may span other teams' revisions.
func (p *Plan) confine(r *Record) error {
	key := p.config.Scope
	if key.Writes("", "") || !p.selection.covers(r) || !Visible(r) {
		return nil
	}
	rest := cmp.Or(p.remainders[r.Actor], &remainder{grants: map[accessdiff.Name]store.Revision{}})
	p.remainders[r.Actor] = rest
	own := r.Actor == p.config.Caller
	seen := own || key.AllTypes()
	exceeds := false
	for c := range r.Changes(store.Select(store.Filter{})) {
		x := &c.Relationship
		seen = seen || key.Type(x.Resource.Type)
		// A key can delete subjects outside its types, by filter, but restores only its own deletes.
		if key.Writes(x.Resource.Type, x.Relation) && (key.Type(x.Subject.Type) || c.Op == store.Create || own) {
			continue
		}
		exceeds = exceeds || p.selection.matches(c)
		if p.grants(x, p.before(c).action(p.after(c), r.Time)) {
			rest.grants[accessdiff.Name{Type: x.Resource.Type, Relation: x.Relation}] = r.Revision
		}
	}
	r.hidden = !seen
	if seen && exceeds {
		return p.exceeded(r.Revision)
	} else if r.hidden && len(p.selection.Filters) == 0 && !p.selection.single[rest.hidden] {
		rest.hidden = r.Revision
	}
	return nil
}

func (p *Plan) exceeded(rev store.Revision) error {
	return p.config.Scope.RefuseWrite("revision %d has changes outside that scope; undo the key's part with --filter, or use a key that covers all of them", rev)
}

// checkRemainders refuses to undo a part of a change, unless a filter selects it and the rest
// cannot make it grant wrongly. The revisions of one actor count as one change.
func (p *Plan) checkRemainders() error {
	var granted map[*schema.Relation]bool
	for _, actor := range slices.Sorted(maps.Keys(p.remainders)) {
		rest := p.remainders[actor]
		if rest.hidden != 0 && (p.actors[actor] || p.selection.single[rest.hidden]) {
			return p.exceeded(rest.hidden)
		}
		for name, rev := range rest.grants {
			if granted == nil {
				granted = p.granted()
			}
			if (p.actors[actor] || p.selection.single[rev]) && slices.ContainsFunc(p.dependents(name), func(r *schema.Relation) bool { return granted[r] }) {
				return p.config.Scope.RefuseWrite("revision %d has changes outside that scope, and undoing only a part could grant access "+
					"that neither the old nor the new state grants; use a key that covers all of them", rev)
			}
		}
	}
	return nil
}

// granted returns the relations and permissions that the plan may grant.
func (p *Plan) granted() map[*schema.Relation]bool {
	all := map[*schema.Relation]bool{}
	done := map[accessdiff.Name]bool{}
	now := p.config.Now()
	for e := range p.selected {
		if name := (accessdiff.Name{Type: e.key.Resource.Type, Relation: e.key.Relation}); !done[name] && p.willGrant(e, now) {
			done[name] = true
			for _, r := range p.dependents(name) {
				all[r] = true
			}
		}
	}
	return all
}

// dependents includes the relation itself.
func (p *Plan) dependents(n accessdiff.Name) (all []*schema.Relation) {
	for _, s := range p.config.Schemas {
		if r := s.Relation(n.Type, n.Relation); r != nil {
			all = append(append(all, r), s.NeededBy(r)...)
		}
	}
	return all
}

package effect

import (
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Contextual returns the kinds that checks may supply as contextual relationships, such as the groups
// and the tenant in a sign-in token: all that are not links. A change must be ordered as if they were
// stored, or it could write a grant to one of those groups before the ban of another. Stored data
// says nothing about what requests supply, so the result depends only on the schemas.
func (m Model) Contextual() (kinds []Kind) {
	links := m.Links()
	for _, s := range m.Schemas {
		for _, r := range s.Relations() {
			for _, a := range r.Allowed {
				if k := AllowedKind(r, a); links.Bit(k) == 0 {
					kinds = append(kinds, k)
				}
			}
		}
	}
	return kinds
}

// WithoutRoles removes from kinds the direct roles that can keep phases from being ordered, so that
// memberships remain. These are the roles that no link leads to, and those on a hierarchy whose links
// are not free, such as the readers of folders that inherit both readers and bans.
func (m Model) WithoutRoles(kinds []Kind, phases []Phase) []Kind {
	links := m.Links()
	hierarchies := map[string]bool{}
	for _, p := range phases {
		for _, c := range p.Classes {
			if !p.Free && c.SubjectRelation == "" && links.Bit(c.Kind) != 0 {
				hierarchies[c.Type] = true
			}
		}
	}
	memberships := m.memberships()
	uses := Model{}.analyze(m.Roots()...).kinds
	return slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool {
		return memberships[k] == 0 && (hierarchies[k.Type] || uses[k]&remote == 0)
	})
}

// memberships returns the kinds that make up a userset, as in group#member, or a relation that an
// arrow names, as in tenant->member.
func (m Model) memberships() map[Kind]use {
	var sets []*schema.Relation
	addTargets := func(x schema.Expr) {
		arrow, ok := x.(*schema.ArrowExpr)
		if !ok {
			return
		}
		for _, target := range arrow.Targets {
			if target != nil && !target.IsPermission() {
				sets = append(sets, target)
			}
		}
	}
	for _, s := range m.Schemas {
		for _, r := range s.Relations() {
			eachLeaf(r.Expr, addTargets)
			for _, a := range r.Allowed {
				sets = append(sets, a.Relation)
			}
		}
	}
	return Model{}.analyze(sets...).kinds
}

package coverage

import (
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// excerptFor returns the tree with only some sets, those that they name, and the constraints. Each rule
// compiles a mutant, and in a large schema most declarations have nothing to do with it.
//
// The result shares its members with the tree. With partials it is the whole tree, because one member
// then stands for the sets of several types.
func (s *Suite) excerptFor(sets []*schema.Relation) *syntax.File {
	kept := map[*schema.Relation]bool{}
	for _, r := range sets {
		keepWithNamed(kept, r)
	}
	for _, t := range s.engine.Schema.Types() {
		for _, c := range t.Constraints {
			for _, r := range c.Relations {
				keepWithNamed(kept, r)
			}
		}
	}
	excerpt := *s.tree
	excerpt.Decls = slices.Clone(s.tree.Decls)
	for i, decl := range excerpt.Decls {
		d, ok := decl.(*syntax.Definition)
		if !ok {
			continue
		}
		if d.Partial {
			return s.tree
		}
		t := s.engine.Schema.Type(d.Name.Name)
		shorter := *d
		shorter.Members = slices.DeleteFunc(slices.Clone(d.Members), func(member syntax.Member) bool {
			switch m := member.(type) {
			case *syntax.Relation:
				return !kept[t.Relation(m.Name.Name)]
			case *syntax.Permission:
				return !kept[t.Relation(m.Name.Name)]
			}
			return false
		})
		excerpt.Decls[i] = &shorter
	}
	return &excerpt
}

func keepWithNamed(kept map[*schema.Relation]bool, r *schema.Relation) {
	if r == nil || kept[r] {
		return
	}
	kept[r] = true
	for _, a := range r.Allowed {
		keepWithNamed(kept, a.Relation)
	}
	for _, x := range engine.Leaves(r) {
		switch x := x.(type) {
		case *schema.Ref:
			keepWithNamed(kept, x.Relation)
		case *schema.ArrowExpr:
			keepWithNamed(kept, x.Left)
			for _, a := range x.Left.Allowed {
				keepWithNamed(kept, a.Type.Relation(x.Right))
			}
		}
	}
}

package effect

import (
	"github.com/pemba-authz/pemba/schema"
)

// A link is a relationship through which checks of its resource depend on the relationships of its
// subject: one with a userset, or on the left of an arrow.

// LinkSet is a set of kinds of links. If there are many, several share a bit.
type LinkSet uint64

// Links are the kinds of links of a Model.
type Links struct {
	Kinds []Kind
	bits  map[Kind]LinkSet
}

// Bit returns 0 unless a kind is a link.
func (l Links) Bit(k Kind) LinkSet { return l.bits[k] }

// Links returns the kinds of links, stored or not. They depend only on the schemas.
func (m Model) Links() Links {
	links := Links{bits: map[Kind]LinkSet{}}
	for _, s := range m.Schemas {
		followed := map[*schema.Relation]bool{}
		for _, r := range s.Relations() {
			eachLeaf(r.Expr, func(x schema.Expr) {
				if arrow, ok := x.(*schema.ArrowExpr); ok {
					followed[arrow.Left] = true
				}
			})
		}
		for _, r := range s.Relations() {
			for _, a := range r.Allowed {
				k := AllowedKind(r, a)
				if (a.Relation != nil || followed[r]) && links.bits[k] == 0 {
					links.bits[k] = 1 << (len(links.Kinds) % 64)
					links.Kinds = append(links.Kinds, k)
				}
			}
		}
	}
	return links
}

// eachLeaf visits the operands of an expression that are not operations themselves.
func eachLeaf(x schema.Expr, visit func(schema.Expr)) {
	var operands []schema.Expr
	switch x := x.(type) {
	case *schema.Union:
		operands = x.Of
	case *schema.Intersection:
		operands = x.Of
	case *schema.Exclusion:
		operands = []schema.Expr{x.Base, x.Minus}
	default:
		visit(x)
	}
	for _, operand := range operands {
		eachLeaf(operand, visit)
	}
}

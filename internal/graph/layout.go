package graph

import "encoding/binary"

// Layout is equal for two views only if Kind gives the same results in both.
type Layout struct {
	Variant
	table *symbolTable
	end   KindID
}

// Variant is the part of a Layout that a request chooses. The rest changes only with the stored
// relationships.
type Variant struct {
	prefixes Prefixes
	private  string // the kinds that only overlays have, in the order of their numbers
}

// maxVariantKinds bounds the cost of Layout, because the view of an old revision may have thousands
// of private kinds. Overlays with more never have equal layouts.
const maxVariantKinds = 32

// Layout identifies the numbering of kinds. Overlays of one view that add the same kinds have the same.
func (v *View) Layout() Layout {
	stored := &v.kinds
	for stored.parent != nil && v.kinds.end()-stored.first <= maxVariantKinds {
		stored = stored.parent
	}
	var private []byte
	for n := stored.end(); n < v.kinds.end(); n++ {
		k := v.kinds.at(n)
		for _, name := range [...]string{k.Type, k.Relation, k.SubjectType, k.SubjectRelation} {
			private = binary.AppendUvarint(private, uint64(len(name)))
			private = append(private, name...)
		}
	}
	return Layout{Variant{v.prefixes, string(private)}, stored.table, stored.end()}
}

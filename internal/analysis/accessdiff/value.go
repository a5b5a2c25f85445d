package accessdiff

// value has the result of a check for every subject of one kind. It is immutable, and nil if
// all are denied.
type value struct {
	allowed  set
	possible set // allowed or conditional
	unknown  set // the check may fail, so only the engine can decide
}

// The values of a relationship's trait.
var (
	allAllowed     = &value{allowed: everybody, possible: everybody}
	allConditional = &value{possible: everybody}
	allUnknown     = &value{unknown: everybody}
)

func (v *value) get() value {
	if v == nil {
		return value{}
	}
	return *v
}

// shared returns v, as one of its operands if possible.
func (v value) shared(a, b *value) *value {
	switch v {
	case value{}:
		return nil
	case *a:
		return a
	case *b:
		return b
	}
	return new(v)
}

// pairwise applies an operation to the allowed and to the possible subjects.
func pairwise(op func(a, b set) set, a, b *value, unknown set) value {
	v := value{allowed: op(a.allowed, b.allowed), unknown: unknown}
	v.possible = v.allowed
	if a.possible != a.allowed || b.possible != b.allowed {
		v.possible = op(a.possible, b.possible)
	}
	return v
}

// union returns a itself if b adds nothing.
func (g *algebra) union(a, b *value) *value {
	if a == nil || a == b {
		return b
	} else if b == nil {
		return a
	}
	return pairwise(g.or, a, b, g.or(a.unknown, b.unknown)).shared(a, b)
}

func (g *algebra) intersection(a, b *value) *value {
	if a == nil || b == allAllowed {
		return a
	} else if b == nil || a == allAllowed {
		return b
	}
	unknown := g.or(a.unknown, b.unknown)
	if unknown != nobody { // a certain denial decides
		unknown = g.and(unknown, g.and(g.or(a.possible, a.unknown), g.or(b.possible, b.unknown)))
	}
	return pairwise(g.and, a, b, unknown).shared(a, b)
}

func (g *algebra) exclusion(a, b *value) *value {
	if a == nil || b == nil {
		return a
	}
	return g.intersection(a, value{allowed: b.possible.not(), possible: b.allowed.not(), unknown: b.unknown}.shared(a, b))
}

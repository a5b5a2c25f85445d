package engine

import (
	"slices"
	"strings"
)

// Lookups answer whole sets where they can: for all subjects or resources of a type
// at once. The operators of a permission then combine sorted lists of ids, where
// checks would walk once for each id.

// verdict is the answer of a set for one id: nil if the id is in the set, outside,
// unclear, or else the caveat parameters that decide it.
type verdict struct{ missing []string }

var (
	outside = &verdict{} // the id is not in the set
	unclear = &verdict{} // only a check of the id can answer
)

// verdictOf converts the result of a check into a verdict.
func verdictOf(v *value) *verdict {
	switch {
	case v.undecided() || v.cut():
		return unclear
	case v.truth == yes:
		return nil
	case v.truth == conditional:
		return &verdict{v.needs()}
	}
	return outside
}

// state converts a verdict other than unclear into an answer.
func (v *verdict) state() (State, []string) {
	switch v {
	case nil:
		return Yes, nil
	case outside:
		return No, nil
	}
	return Conditional, v.missing
}

// opposite negates a verdict.
func (v *verdict) opposite() *verdict {
	switch v {
	case nil:
		return outside
	case outside:
		return nil
	}
	return v
}

// eitherOf combines the verdicts of alternatives, like or for values.
func eitherOf(a, b *verdict) *verdict {
	switch {
	case a == nil || b == nil:
		return nil
	case a == outside || a == b:
		return b
	case b == outside:
		return a
	}
	return a.with(b)
}

// bothOf combines the verdicts of conditions that must all hold, like and for
// values.
func bothOf(a, b *verdict) *verdict {
	switch {
	case a == outside || b == outside:
		return outside
	case a == nil || a == b:
		return b
	case b == nil:
		return a
	}
	return a.with(b)
}

// with combines two verdicts that both depend on caveats or checks.
func (v *verdict) with(b *verdict) *verdict {
	if v == unclear || b == unclear {
		return unclear
	}
	missing := merge(v.missing, b.missing)
	if len(missing) == len(v.missing) {
		return v
	}
	return &verdict{missing}
}

// idSet is a set of ids of one type, with a verdict for every id. It is immutable, unless it is
// unread. Such a set can only be combined with others; see sets_unread.go.
type idSet struct {
	rest   *verdict // of all ids that are not listed
	list   []listed // by ascending id
	unread *unread  // in place of list, only in lookups
}

type listed struct {
	id string
	*verdict
}

var nobody, everybody = &idSet{rest: outside}, &idSet{}

// only returns the set of one id.
func only(id string) *idSet { return &idSet{rest: outside, list: []listed{{id: id}}} }

func (s *idSet) empty() bool { return s.rest == outside && len(s.list) == 0 && s.unread == nil }

// finite reports whether all ids that may be in the set are listed.
func (s *idSet) finite() bool { return s.rest == outside }

// of returns the verdict for an id.
func (s *idSet) of(id string) *verdict {
	if i, ok := slices.BinarySearchFunc(s.list, id, compareListed); ok {
		return s.list[i].verdict
	}
	return s.rest
}

func compareListed(m listed, id string) int { return strings.Compare(m.id, id) }

// operator is how two sets are combined.
type operator uint8

const (
	union operator = iota
	intersection
	exclusion
	restriction // keeps the verdicts of the first set, for ids that the second may hold
	remainder   // the same, for ids that the second does not hold for certain
)

func (op operator) verdict(a, b *verdict) *verdict {
	switch op {
	case union:
		return eitherOf(a, b)
	case intersection:
		return bothOf(a, b)
	case exclusion:
		return bothOf(a, b.opposite())
	case restriction:
		if b == outside {
			return outside
		}
	case remainder:
		if b == nil {
			return outside
		}
	}
	return a
}

// subtracts reports whether the ids of the second set are those that the operator takes away.
func (op operator) subtracts() bool { return op == exclusion || op == remainder }

// of combines two sets in linear time. It is faster if one of them is small and no
// id outside it matters.
func (op operator) of(a, b *idSet) *idSet {
	switch {
	case op == union && (a.empty() || a == b), op == intersection && a == everybody:
		return b
	case a.empty(), b.empty() && (op == union || op.subtracts()), b == everybody && !op.subtracts() && op != union:
		return a
	case a.unread != nil || b.unread != nil:
		return &idSet{rest: op.verdict(a.rest, b.rest), unread: &unread{op: op, a: a, b: b}}
	}
	if op == intersection && b.finite() && (!a.finite() || len(b.list) < len(a.list)) {
		a, b = b, a
	}
	rest := op.verdict(a.rest, b.rest)
	if op != union && a.finite() {
		return &idSet{rest: rest, list: op.narrow(a.list, b)}
	}
	if op == union && len(a.list) < len(b.list) {
		a, b = b, a
	}
	if op == union && rest == outside && len(a.list) > sparse*len(b.list) {
		return &idSet{rest: rest, list: joinSparse(a.list, b.list)}
	}
	out := make([]listed, 0, len(a.list)+len(b.list))
	for x, y := a.list, b.list; len(x) > 0 || len(y) > 0; {
		order := -1
		if len(x) == 0 {
			order = 1
		} else if len(y) > 0 {
			order = strings.Compare(x[0].id, y[0].id)
		}
		m, other := listed{}, b.rest
		if order >= 0 {
			m, other, y = listed{y[0].id, a.rest}, y[0].verdict, y[1:]
		}
		if order <= 0 {
			m, x = x[0], x[1:]
		}
		if m.verdict = op.verdict(m.verdict, other); m.verdict != rest {
			out = append(out, m)
		}
	}
	return &idSet{rest: rest, list: out}
}

// sparse is how many times longer a list must be than the other before its ids are
// searched for instead of being read in order.
const sparse = 16

// narrow applies an operator that adds no ids to the list. It copies the list only if the
// operator changes it, which it often does not.
func (op operator) narrow(list []listed, b *idSet) []listed {
	most := len(list)
	if !op.subtracts() && b.finite() {
		most = min(most, len(b.list))
	}
	var out []listed
	search, y := len(b.list) > sparse*len(list), b.list
	for n, m := range list {
		i := 0
		if search {
			i, _ = slices.BinarySearchFunc(y, m.id, compareListed)
		} else {
			for i < len(y) && y[i].id < m.id {
				i++
			}
		}
		other := b.rest
		if y = y[i:]; len(y) > 0 && y[0].id == m.id {
			other, y = y[0].verdict, y[1:]
		}
		v := op.verdict(m.verdict, other)
		if out == nil && (v != m.verdict || v == outside) {
			out = append(make([]listed, 0, most), list[:n]...)
		}
		if out != nil && v != outside {
			out = append(out, listed{m.id, v})
		}
	}
	if out == nil {
		return slices.Clip(list)
	}
	return out
}

// joinSparse is the union of two finite lists, of which one is much shorter. Comparing ids
// misses the processor's cache, so it searches the long list and copies the runs between.
func joinSparse(long, short []listed) []listed {
	out := make([]listed, 0, len(long)+len(short))
	for _, m := range short {
		reach := sparse
		for reach < len(long) && long[reach-1].id < m.id {
			reach *= 2
		}
		at, found := slices.BinarySearchFunc(long[:min(reach, len(long))], m.id, compareListed)
		if out, long = append(out, long[:at]...), long[at:]; found {
			m.verdict, long = eitherOf(m.verdict, long[0].verdict), long[1:]
		}
		out = append(out, m)
	}
	return append(out, long...)
}

// allOf returns the union of many sets. It splits them into halves with equally many ids, so that
// one large set among thousands of small ones is copied twice, not once for each level.
func allOf(sets []*idSet) *idSet {
	switch len(sets) {
	case 0:
		return nobody
	case 1:
		return sets[0]
	}
	total := 0
	for _, s := range sets {
		total += len(s.list) + 1
	}
	half := 1
	for left := len(sets[0].list) + 1; half < len(sets)-1 && 2*left+len(sets[half].list) < total; half++ {
		left += len(sets[half].list) + 1
	}
	return union.of(allOf(sets[:half]), allOf(sets[half:]))
}

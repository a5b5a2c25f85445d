package engine

import (
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// errUnclear means that whole sets do not answer a question, or cost more than
// checks.
var errUnclear = errors.New("set evaluation does not support this query")

// leftToChecks reports whether checks may still find an answer.
func leftToChecks(err error) bool {
	limit := (*LimitError)(nil)
	return errors.Is(err, errUnclear) || errors.As(err, &limit)
}

// subjectSets answers for all subjects of one kind at once. It leaves to checks
// whatever depends on the depth limit, and cycles of relationships other than sets
// that contain each other.
//
// Sets that contain each other hold the same subjects. They are found as in
// stratified: a set that leads back to an open one stays open with it, and the
// outermost one has the answer for all of them.
//
// A set may be asked for within another one. Then the answer only has to be right
// for ids that the other set may hold. So in an intersection with a small set, a
// large set is not read but asked for single ids.
type subjectSets struct {
	*walk
	known    map[part]wholeSet
	places   map[node]int // of the open sets on the stack; closed for those that were answered
	stack    []node
	low      int // the lowest place of an open set that was reached again; closed if none
	answered int // how many answers there were, counting a set again within each other set
	partial  int // how many answers were used that are right only within another set
	copied   int // see mostCopied
	searched map[node]*searched
	mayLeave int     // how many more lists may be left unread; see sets_unread.go
	budget   int64   // bytes of ids that may still be kept
	window   *window // nil if all ids matter

	// For member lists; see cache_lists.go.
	uses      *uses   // of the current set; nil if lists are neither used nor made
	level     int     // hops to the current set
	ids       int     // how many were read or combined
	asker     Subject // lists must be right for this subject; if it has no id, for all of its type
	askerMark Mark
}

// part is a set, answered for the ids that matter within another set; for all ids
// if that is nil.
type part struct {
	node
	within *idSet
}

type wholeSet struct {
	*idSet
	height int // hops to the furthest object that was read
	uses   *uses
}

// mostAgain limits how often a set is answered on average: within other sets, it
// could be asked for again and again. Checks remember each set once.
const mostAgain = 64

// subjectsOf returns the verdicts of a set for all subjects of the walk's kind. It
// leaves at most mayLeave long lists unread.
func (w *walk) subjectsOf(n node, mayLeave int, window *window) (*idSet, error) {
	if w.engine.Strict || n.relation.Unstratified {
		return nil, errUnclear
	}
	s := w.subjectSets()
	s.mayLeave, s.window = mayLeave, window
	found, err := s.set(n.relation, n.id, 0, nil)
	if err == nil && len(found.list) > w.limits.Candidates {
		return nil, errUnclear
	}
	return found, err
}

func (w *walk) subjectSets() *subjectSets {
	s := &subjectSets{
		walk: w, known: map[part]wholeSet{}, places: map[node]int{}, low: closed, searched: map[node]*searched{},
		budget: w.limits.CandidateBytes, level: -1, asker: Subject{Object: Object{Type: w.subject.Type}},
	}
	if w.lists != nil {
		s.uses, w.everyoneMark = &uses{}, w.cache.Mark(&w.everyone)
	}
	return s
}

// spend subtracts the ids of a list from a budget in bytes. If the budget is
// exceeded, the search for candidates will report the limit.
func spend(budget *int64, list []listed) error {
	for i := range list {
		*budget -= int64(len(list[i].id))
	}
	if *budget < 0 {
		return errUnclear
	}
	return nil
}

func (s *subjectSets) set(r *schema.Relation, id string, hops int, within *idSet) (*idSet, error) {
	if !s.reachable(r) {
		return nobody, nil
	}
	if hops > s.limits.Depth {
		return nil, errUnclear
	}
	s.furthest = max(s.furthest, hops)
	if !r.IsPermission() && !r.Recursive {
		return s.members(r, id, hops, within)
	}
	n := node{r, id}
	known, ok := s.known[part{n, nil}]
	if !ok && within != nil {
		if known, ok = s.known[part{n, within}]; ok {
			s.partial++
		}
	}
	if !ok {
		known, ok = s.cachedSet(n, hops)
	}
	if ok {
		s.use(known.uses)
		if hops+known.height > s.limits.Depth {
			return nil, errUnclear
		}
		s.furthest = max(s.furthest, hops+known.height)
		return known.idSet, nil
	}
	if place, met := s.places[n]; met && place != closed {
		if s.unlistable++; !r.JoinsItself || s.onlyLists {
			return nil, errUnclear
		}
		s.low = min(s.low, place)
		return nobody, nil
	}
	if s.answered++; s.answered > mostAgain*(len(s.places)+mostAgain) {
		return nil, errUnclear
	}
	return s.answer(n, hops, within)
}

// answer answers a set that is not known yet.
func (s *subjectSets) answer(n node, hops int, within *idSet) (*idSet, error) {
	place, low, outer, partial := len(s.stack), s.low, s.furthest, s.partial
	s.places[n] = place
	s.stack = append(s.stack, n)
	s.low, s.furthest = closed, hops
	work := s.work()
	found, err := s.withUses(n, hops, within)
	if err != nil {
		return nil, err
	}
	if s.low >= place {
		if s.partial == partial { // it is right for all ids, so every other set can use it
			within = nil
		}
		same := s.stack[place:]
		found.height = s.furthest - hops + len(same) - 1 // from each of them
		if within == nil && hops > s.level {
			s.keepList(n, &found, s.work()-work)
		}
		for _, m := range same {
			s.places[m] = closed
			s.known[part{m, within}] = found
		}
		s.stack, s.low = s.stack[:place], closed
	}
	s.low, s.furthest = min(s.low, low), max(s.furthest, outer)
	return found.idSet, nil
}

// withUses answers a set from its parts, and records what it uses.
func (s *subjectSets) withUses(n node, hops int, within *idSet) (found wholeSet, err error) {
	outer, level, unlistable := s.uses, s.level, s.unlistable
	if outer != nil && s.answered <= mostListSets {
		found.uses = &uses{}
	}
	s.uses, s.level = found.uses, hops
	if found.idSet, err = s.members(n.relation, n.id, hops, within); err != nil {
		return found, err
	}
	s.ids += len(found.list)
	if s.level = level; s.uses != nil { // it stays nil once there are too many sets
		found.uses.barred = found.uses.barred || s.unlistable > unlistable
		s.uses = outer
		s.use(found.uses)
	}
	if s.onlyLists && (s.ids > mostListIDs || s.uses == nil) {
		return found, errUnclear
	}
	return found, nil
}

func (s *subjectSets) members(r *schema.Relation, id string, hops int, within *idSet) (found *idSet, err error) {
	if r.IsPermission() {
		found, err = s.expr(r.Plan, r, id, hops, within)
	} else {
		found, err = s.stored(r, id, hops, within)
	}
	if a := &s.subject; err == nil && a.Relation == r.Name && a.Type == r.Type.Name {
		found = union.of(found, only(id)) // every userset contains itself
	}
	return found, err
}

func (s *subjectSets) expr(x schema.Expr, r *schema.Relation, id string, hops int, within *idSet) (*idSet, error) {
	switch x := x.(type) {
	case *schema.Ref:
		return s.set(x.Relation, id, hops, within)
	case *schema.Self:
		if s.subject.Relation == "" && s.subject.Type == r.Type.Name {
			return only(id), nil
		}
	case *schema.Union:
		parts := make([]*idSet, len(x.Of))
		for i, operand := range x.Of {
			var err error
			if parts[i], err = s.expr(operand, r, id, hops, within); err != nil {
				return nil, err
			}
		}
		return allOf(parts), nil
	case *schema.Intersection:
		return s.common(x, r, id, hops, within)
	case *schema.Exclusion:
		return s.without(x, r, id, hops, within)
	case *schema.ArrowExpr:
		return s.arrow(x, id, hops, within)
	}
	return nobody, nil
}

// common answers an intersection. It leaves no list unread, because each operand
// narrows the next.
func (s *subjectSets) common(x *schema.Intersection, r *schema.Relation, id string, hops int, within *idSet) (*idSet, error) {
	defer func(before int) { s.mayLeave = before }(s.mayLeave)
	s.mayLeave = 0
	acc := everybody
	for _, operand := range nearestFirst(x.Of) {
		within = narrower(within, acc)
		found, err := s.expr(operand, r, id, hops, within)
		if err != nil {
			return nil, err
		}
		if acc = intersection.of(acc, found); acc.empty() {
			return nobody, nil
		}
	}
	return acc, nil
}

// without answers an exclusion. Its base stays unread only if the other side is known as a
// whole without reading a long list. Asking that side within an empty set finds out.
func (s *subjectSets) without(x *schema.Exclusion, r *schema.Relation, id string, hops int, within *idSet) (*idSet, error) {
	base, err := s.expr(x.Base, r, id, hops, within)
	if err != nil || base.empty() {
		return base, err
	}
	if partial := s.partial; base.unread != nil && within == nil {
		minus, err := s.expr(x.Minus, r, id, hops, nobody)
		if err != nil {
			return nil, err
		}
		if s.partial == partial {
			return exclusion.of(base, minus), nil
		}
		s.partial = partial // that answer is not used
		if err := base.readAll(s.readRest, func(*idSet) error { return nil }); err != nil {
			return nil, err
		}
	}
	minus, err := s.expr(x.Minus, r, id, hops, narrower(within, base))
	if err != nil {
		return nil, err
	}
	return exclusion.of(base, minus), nil
}

// narrower returns the set within which the next operand has to be right.
func narrower(within, found *idSet) *idSet {
	switch {
	case !found.finite() || found.unread != nil:
		return within
	case within == nil || len(found.list) <= len(within.list):
		return found
	}
	return restriction.of(found, within)
}

// nearestFirst orders operands by the number of subjects that they are likely to
// name.
func nearestFirst(of []schema.Expr) []schema.Expr {
	sorted := slices.Clone(of)
	slices.SortStableFunc(sorted, func(a, b schema.Expr) int { return nearness(a) - nearness(b) })
	return sorted
}

func (s *subjectSets) arrow(x *schema.ArrowExpr, id string, hops int, within *idSet) (*idSet, error) {
	from, err := s.source(x.Left, id)
	if err != nil {
		return nil, err
	}
	var parts []*idSet
	denied := false
	for i, a := range x.Left.Allowed {
		target := x.Targets[i]
		if !firstOfKind(x.Left.Allowed, i) || !x.All && (target == nil || !s.reachable(target)) {
			continue
		}
		s.useShape(&from, a)
		err := s.eachOf(&from, a, func(held value, subjectID string) (bool, error) {
			found, err := nobody, error(nil)
			if target != nil && held.most != no {
				if found, err = s.set(target, subjectID, hops+1, within); err != nil {
					return true, err
				}
			}
			if found, err = s.ifHeld(&held, found); err != nil {
				return true, err
			}
			parts = append(parts, found)
			denied = x.All && found.empty()
			return denied, nil
		})
		if err != nil {
			return nil, err
		}
		if denied {
			return nobody, nil
		}
	}
	if !x.All || len(parts) == 0 {
		return allOf(parts), nil
	}
	acc := parts[0]
	for _, p := range parts[1:] {
		acc = intersection.of(acc, p)
	}
	return acc, nil
}

// ifHeld limits a set by the caveat of the relationship that leads to it. In a
// cycle, a caveat makes the sets differ, so that is left to checks.
func (s *subjectSets) ifHeld(held *value, found *idSet) (*idSet, error) {
	switch {
	case held.truth == yes:
		return found, nil
	case s.low != closed:
		return nil, errUnclear
	}
	return intersection.of(found, &idSet{rest: verdictOf(held)}), nil
}

// stored answers a relation: the subjects that it names, and those of its usersets.
func (s *subjectSets) stored(r *schema.Relation, id string, hops int, within *idSet) (*idSet, error) {
	from, err := s.source(r, id)
	if err != nil {
		return nil, err
	}
	var parts []*idSet
	plain := false
	for i, a := range r.Allowed {
		if a.Relation == nil {
			plain = plain || a.Type.Name == s.subject.Type && s.subject.Relation == ""
			continue
		}
		if !firstOfKind(r.Allowed, i) || !s.reachable(a.Relation) {
			continue
		}
		s.useShape(&from, a)
		err := s.eachOf(&from, a, func(held value, subjectID string) (bool, error) {
			if held.most == no {
				return false, nil
			}
			found, err := s.set(a.Relation, subjectID, hops+1, within)
			if err == nil {
				found, err = s.ifHeld(&held, found)
				parts = append(parts, found)
			}
			return false, err
		})
		if err != nil {
			return nil, err
		}
	}
	if plain {
		s.useMembers(&from)
		found, err := s.plain(&from, within)
		if err != nil {
			return nil, err
		}
		parts = append(parts, found)
	}
	return allOf(parts), nil
}

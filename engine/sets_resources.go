package engine

import (
	"errors"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// errCostly means that checks or single look-ups are cheaper than reading the whole
// set.
var errCostly = errors.New("set evaluation is too expensive")

// resourceSets answers, for each relation and permission between the subject and
// the requested one, which resources hold the subject. Single resources are left to
// checks where these are cheaper, or where only a check can answer.
type resourceSets struct {
	*walk
	known  map[*schema.Relation]*idSet
	arrows map[*schema.ArrowExpr]*idSet
	wild   map[*schema.Relation]bool // relations that may hold every subject of the type
	size   int                       // of everything in known
	left   int                       // relationships that may still be read
	budget int64                     // bytes of ids that may still be kept
	unread int                       // lists whose rest is not read yet
	far    bool                      // there are sets beyond the depth limit
}

// resourcesOf returns the resources that hold the walk's subject in a relation or
// permission. Some may be unread.
func (w *walk) resourcesOf(r *schema.Relation) (*idSet, error) {
	if w.engine.Strict || r.Unstratified {
		return nil, errUnclear
	}
	s := &resourceSets{walk: w, known: map[*schema.Relation]*idSet{}, arrows: map[*schema.ArrowExpr]*idSet{}, wild: map[*schema.Relation]bool{}, left: w.limits.Reads, budget: w.limits.CandidateBytes}
	found, err := s.set(r)
	if errors.Is(err, errCostly) || err == nil && len(found.list) > w.limits.Candidates {
		return nil, errUnclear
	}
	return found, err
}

func (s *resourceSets) set(r *schema.Relation) (*idSet, error) {
	if !s.reachable(r) {
		return nobody, nil
	}
	found := s.known[r]
	if found != nil {
		return found, nil
	}
	if r.Recursive {
		err := s.cycle(r)
		return s.known[r], err
	}
	found, err := s.members(r)
	if err != nil {
		return nil, err
	}
	s.known[r] = found
	if s.size += len(found.list); s.size > MostSets {
		return nil, errUnclear
	}
	return found, nil
}

func (s *resourceSets) members(r *schema.Relation) (found *idSet, err error) {
	if r.IsPermission() {
		found, err = s.expr(r.Plan, r)
	} else {
		found, err = s.stored(r)
	}
	if a := &s.subject; err == nil && a.Relation == r.Name && a.Type == r.Type.Name {
		found = union.of(found, only(a.ID)) // every userset contains itself
	}
	return found, err
}

func (s *resourceSets) expr(x schema.Expr, r *schema.Relation) (*idSet, error) {
	switch x := x.(type) {
	case *schema.Ref:
		return s.set(x.Relation)
	case *schema.Self:
		if s.subject.Relation == "" && s.subject.Type == r.Type.Name {
			return only(s.subject.ID), nil
		}
	case *schema.Union:
		parts := make([]*idSet, len(x.Of))
		for i, operand := range operatorsLast(x.Of) {
			var err error
			if parts[i], err = s.beyond(parts[:i], operand, r); err != nil {
				return nil, err
			}
		}
		return allOf(parts), nil
	case *schema.Intersection, *schema.Exclusion:
		return s.beyond(nil, x, r)
	case *schema.ArrowExpr:
		return s.arrow(x)
	}
	return nobody, nil
}

// operatorsLast moves intersections and exclusions behind the other operands of a union.
func operatorsLast(of []schema.Expr) []schema.Expr {
	var others, operators []schema.Expr
	for _, x := range of {
		switch x.(type) {
		case *schema.Intersection, *schema.Exclusion:
			operators = append(operators, x)
		default:
			others = append(others, x)
		}
	}
	return append(others, operators...)
}

// beyond is expr for an operand of a union. It may leave out the resources that earlier
// operands hold for certain, which saves looking them up on the other side of an operator.
func (s *resourceSets) beyond(earlier []*idSet, x schema.Expr, r *schema.Relation) (*idSet, error) {
	var op operator
	var operands []schema.Expr
	switch x := x.(type) {
	case *schema.Intersection:
		op, operands = intersection, s.fewestFirst(x.Of, r)
	case *schema.Exclusion:
		op, operands = exclusion, []schema.Expr{x.Base, x.Minus}
	default:
		return s.expr(x, r)
	}
	acc, err := s.expr(operands[0], r)
	if err != nil {
		return nil, err
	}
	for _, found := range earlier {
		if found.unread == nil {
			acc = remainder.of(acc, found)
		}
	}
	for _, operand := range operands[1:] {
		if err != nil || acc.empty() {
			break
		}
		acc, err = s.narrow(op, acc, operand, r)
	}
	return acc, err
}

// fewestFirst orders the operands of an intersection by the number of resources
// that they are likely to return. Those that may hold every subject come last.
func (s *resourceSets) fewestFirst(of []schema.Expr, r *schema.Relation) []schema.Expr {
	if _, known := s.wild[r]; !known {
		below := wildcards(r, s.subject.Type, s.subject.Relation)
		maps.Copy(s.wild, below)
		s.wild[r] = below[r]
	}
	d := descent{wild: s.wild}
	price := func(x schema.Expr) int {
		if d.holdsWildcard(x) {
			return 10 + nearness(x)
		}
		return nearness(x)
	}
	sorted := slices.Clone(of)
	slices.SortStableFunc(sorted, func(a, b schema.Expr) int { return price(a) - price(b) })
	return sorted
}

// How many relationships may be read for the other side of an intersection or
// exclusion: readAnyway, and readForOne for each resource on this side. A check
// reads several relationships, one at a time, which costs more than reading a list.
const (
	readAnyway = 256
	readForOne = 16
	mostSingle = 4096 // resources up to which single look-ups in one relation are an alternative
)

// narrow applies the other side of an intersection or exclusion. If reading that as
// a whole costs too much, a plain relation is asked for each resource. Anything
// else is left to checks, which are only made for results that the caller reads.
func (s *resourceSets) narrow(op operator, acc *idSet, x schema.Expr, r *schema.Relation) (*idSet, error) {
	// In OpenFGA's models each relation is another name for a stored one. Only a userset can
	// tell the two apart, as it is a member of itself.
	if ref, ok := x.(*schema.Ref); ok && isPlain(ref.Relation.Plan) && s.subject.Relation == "" {
		x = ref.Relation.Plan
	}
	size := len(acc.list)
	if acc.unread != nil {
		size = s.engine.readAtOnce()
	}
	single := isPlain(x) && acc.unread == nil && size <= mostSingle
	forOne := readForOne
	if single {
		forOne = 2
	}
	left := s.left
	allowed := min(left, readAnyway+forOne*size)
	s.left = allowed
	found, err := s.whole(s.expr(x, r))
	s.left += left - allowed
	switch {
	case err == nil && !s.far:
		return op.of(acc, found), nil
	case err != nil && !errors.Is(err, errUnclear) && (!errors.Is(err, errCostly) || s.left <= 0):
		return nil, err
	case errors.Is(err, errCostly) && acc.unread != nil:
		// Try again with the real number of resources, which allows more reads.
		if acc, err = s.whole(acc, nil); err != nil {
			return nil, err
		}
		return s.narrow(op, acc, x, r)
	case !single || s.far:
		return intersection.of(acc, &idSet{rest: unclear}), nil
	}
	found = &idSet{rest: outside, list: make([]listed, 0, len(acc.list))}
	for _, m := range acc.list {
		v, err := s.direct(x.(*schema.Ref).Relation, m.id, 0)
		if err != nil {
			return nil, err
		}
		if v := verdictOf(&v); v != outside {
			found.list = append(found.list, listed{m.id, v})
		}
	}
	return op.of(acc, found), nil
}

// isPlain reports whether an expression is a relation without usersets.
func isPlain(x schema.Expr) bool {
	ref, ok := x.(*schema.Ref)
	return ok && !ref.Relation.IsPermission() &&
		!slices.ContainsFunc(ref.Relation.Allowed, func(a *schema.Allowed) bool { return a.Relation != nil })
}

func (s *resourceSets) arrow(x *schema.ArrowExpr) (*idSet, error) {
	if found := s.arrows[x]; found != nil {
		return found, nil
	}
	found, err := s.across(x.Left, x.Targets, s.set)
	if err != nil {
		return nil, err
	}
	if x.All {
		found = intersection.of(found, &idSet{rest: unclear})
	}
	s.arrows[x] = found
	return found, nil
}

// stored answers a relation: for the subject itself, its wildcard, and the usersets
// that hold it.
func (s *resourceSets) stored(r *schema.Relation) (*idSet, error) {
	usersets := make([]*schema.Relation, len(r.Allowed))
	for i, a := range r.Allowed {
		usersets[i] = a.Relation
	}
	found, err := s.across(r, usersets, s.set)
	if err != nil || s.subject.Relation != "" {
		return found, err
	}
	for i, a := range r.Allowed {
		if a.Relation != nil || a.Type.Name != s.subject.Type || !firstOfKind(r.Allowed, i) {
			continue
		}
		subject := s.subject.ID
		if a.Wildcard {
			subject = Wildcard
		}
		more, err := s.up(only(subject), a, r)
		if err != nil {
			return nil, err
		}
		found = union.of(found, more)
	}
	return found, nil
}

// across returns the resources that are related by via to an object whose target
// set holds the subject. of returns the objects of a target set.
func (s *resourceSets) across(via *schema.Relation, targets []*schema.Relation, of func(*schema.Relation) (*idSet, error)) (*idSet, error) {
	found := nobody
	for i, a := range via.Allowed {
		if targets[i] == nil || a.Wildcard || !firstOfKind(via.Allowed, i) || !s.reachable(targets[i]) {
			continue
		}
		inside, err := s.whole(of(targets[i]))
		if err != nil {
			return nil, err
		}
		more, err := s.up(inside, a, via)
		if err != nil {
			return nil, err
		}
		found = union.of(found, more)
	}
	return found, nil
}

// seekCost is the cost of reading the holders of a set, which are rarely cached, in reads.
const seekCost = 4

// up returns the resources whose relation via holds one of the objects inside.
func (s *resourceSets) up(inside *idSet, a *schema.Allowed, via *schema.Relation) (*idSet, error) {
	of := &reverseList{subject: Subject{Object: Object{Type: a.Type.Name}}, via: via}
	if a.Relation != nil {
		of.subject.Relation = a.Relation.Name
	}
	var found []listed
	var rests []*idSet
	s.scan.charge(seekCost * len(inside.list)) // in advance, while a scan can still save it
	for list := inside.list; len(list) > 0; {
		pages, err := s.pages(&of.subject, list[:min(len(list), idsAtOnce)], via)
		if err != nil {
			return nil, err
		}
		for i := range pages {
			of.subject.ID, of.by = list[i].id, list[i].verdict
			var stopped string
			if found, stopped, err = s.take(found, pages[i], of, s.unread < mostUnread); err != nil {
				return nil, err
			}
			if stopped != "" {
				rests = append(rests, restOf(new(*of), stopped))
				s.unread++
			}
		}
		list = list[len(pages):]
	}
	if len(inside.list) > 1 {
		found = sorted(found)
	}
	return union.of(&idSet{rest: outside, list: found}, allOf(rests)), spend(&s.budget, found)
}

// whole wraps a call that returns a set, and reads what is unread of that.
func (s *resourceSets) whole(set *idSet, err error) (*idSet, error) {
	if err != nil {
		return nil, err
	}
	return set, set.readAll(s.readRest, func(read *idSet) error {
		for _, known := range s.known {
			if known == read {
				s.size += len(read.list)
			}
		}
		if s.size > MostSets {
			return errUnclear
		}
		return nil
	})
}

func (s *resourceSets) readRest(l *listRest) ([]listed, error) {
	page, err := l.pageAfter(s.walk, l.after)
	if err != nil {
		return nil, err
	}
	found, _, err := s.take(nil, page, l, false)
	if err != nil {
		return nil, err
	}
	s.unread--
	return found, spend(&s.budget, found)
}

// idsAtOnce is the number of objects in one question to the Reader.
const idsAtOnce = 256

// pages reads the first page of resources for one or more objects.
func (s *resourceSets) pages(subject *Subject, list []listed, via *schema.Relation) ([]Page, error) {
	if scanner, ok := s.engine.Reader.(Scanner); ok && len(list) > 1 {
		ids := make([]string, len(list))
		for i := range list {
			ids[i] = list[i].id
		}
		return scanner.Holders(subject.Type, subject.Relation, ids, via.Type.Name, via.Name)
	}
	subject.ID = list[0].id
	entries, more, err := s.engine.Reader.Resources(*subject, via.Type.Name, via.Name, "")
	return []Page{{entries, more}}, err
}

// take adds the resources of a page and of those that follow it in a list. With mayStop, it
// leaves the rest of a long list unread, and returns the id after which it stopped.
func (s *resourceSets) take(found []listed, page Page, of storedList, mayStop bool) (_ []listed, stopped string, _ error) {
	for read := 0; ; {
		if s.left -= len(page.Entries) + 1; s.left < 0 {
			return nil, "", errCostly
		}
		s.scan.charge(len(page.Entries) / idsPerRead)
		err := s.count()
		if err == nil {
			found, err = of.holding(s.walk, found, page.Entries)
		}
		if err != nil || !page.More {
			return found, "", err
		}
		last := page.Entries[len(page.Entries)-1].ID
		if read += len(page.Entries); mayStop && read >= s.engine.readAtOnce() {
			return found, last, nil
		}
		if page, err = of.pageAfter(s.walk, last); err != nil {
			return nil, "", err
		}
	}
}

// reverseList is the list of the resources whose relation via holds the subject.
type reverseList struct {
	subject Subject
	via     *schema.Relation
	by      *verdict // of the subject; it limits that of the resources
}

func (l *reverseList) pageAfter(w *walk, id string) (Page, error) {
	entries, more, err := w.engine.Reader.Resources(l.subject, l.via.Type.Name, l.via.Name, id)
	return Page{entries, more}, err
}

func (l *reverseList) holding(w *walk, found []listed, entries []Entry) ([]listed, error) {
	plain := w.plainly(nil, l.via, &l.subject)
	found = slices.Grow(found, len(entries))
	for i := range entries {
		v := l.by
		if t := entries[i].Trait; t != nil || !plain {
			held, err := w.held(t, &source{relation: l.via, id: entries[i].ID}, &l.subject)
			if err != nil {
				return nil, err
			}
			if v = bothOf(l.by, verdictOf(&held)); v == outside {
				continue
			}
		}
		found = append(found, listed{entries[i].ID, v})
	}
	return found, nil
}

// sorted sorts ids that were found in several ways, and merges duplicates.
func sorted(found []listed) []listed {
	slices.SortFunc(found, func(a, b listed) int { return compareListed(a, b.id) })
	last := 0
	for i := range found {
		switch {
		case i == 0:
		case found[i].id == found[last].id:
			found[last].verdict = eitherOf(found[last].verdict, found[i].verdict)
		default:
			last++
			found[last] = found[i]
		}
	}
	return found[:min(last+1, len(found))]
}

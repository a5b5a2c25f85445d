package cascade

import "github.com/pemba-authz/pemba/engine"

// watch concerns the watched objects, on which the removal of a member depends: those on which it deletes
// something, and those whose survival would keep one of them. Others may move while it runs.
type watch struct {
	// An unwatched object may have left the set, and a watched one has got a link from or to an object
	// of the set. Together, they may keep the watched one.
	left, linked bool
}

// Watch adds an object of the set, on which the member loses a relationship.
func (s *Set) Watch(first engine.Object) {
	var todo []uint32
	add := func(o engine.Object) {
		n, reached := s.reached.Find(o.String())
		if reached && n > 0 && !s.states[n].watched {
			s.states[n].watched = true
			todo = append(todo, n)
		}
	}
	add(first)
	for ; len(todo) > 0; todo = todo[1:] {
		o := s.object(int(todo[0]))
		for link := range s.fromObject(s.parents, o) {
			add(link.Subject.Object)
		}
		if s.isOwned(todo[0]) {
			for r := range s.toObject(s.all, o) {
				add(r.Resource)
			}
			for r := range s.fromObject(s.toTenants(), o) {
				add(r.Subject.Object)
			}
		}
	}
}

func (s *Set) isWatched(o engine.Object) bool {
	n, reached := s.reached.Find(o.String())
	return reached && s.states[n].watched
}

// Outdates takes the relationships that were written after Find. It reports whether they may keep an
// object of which something would be deleted.
func (s *Set) Outdates(r *engine.Relationship) bool {
	o, isRescued := s.Rescued(r)
	switch {
	case s.Member == nil:
		return isRescued
	case isRescued && s.isWatched(o):
		return true
	case isRescued:
		s.watch.left = true
	}
	getsParent := s.NamesParent(r) && s.isWatched(r.Resource)
	getsReference := (s.NamesOwned(r) || s.hasOwned(r.Subject.Object)) && s.isWatched(r.Subject.Object)
	s.watch.linked = s.watch.linked || getsParent || getsReference
	return s.watch.left && s.watch.linked
}

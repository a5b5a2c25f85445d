package engine

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sync/atomic"
)

// One relationship can stand for a million results: an organization has that many
// documents, or a group that many members. A lookup leaves the rest of such a long list
// unread, with the operators that apply to it, and reads on as the caller takes
// results. So a page costs the same however many results follow, and a slow caller
// holds little memory.

// mostUnread is the number of lists that a lookup leaves unread. Resuming it takes a read
// in each.
const mostUnread = 8

// readAtOnce returns the length from which the rest of a list is left unread.
func (e *Engine) readAtOnce() int { return cmp.Or(e.longList, 4096) }

// unread stands for the ids of a set that are not known yet. It has either the rest of a
// stored list, or an operator with an operand that is unread.
type unread struct {
	rest *listRest
	op   operator
	a, b *idSet
}

// storedList is a list of ids that the Reader has.
type storedList interface {
	// pageAfter reads the page after an id.
	pageAfter(w *walk, id string) (Page, error)

	// holding adds those entries of a page whose relationships may hold.
	holding(w *walk, found []listed, entries []Entry) ([]listed, error)
}

// listRest is the part of a stored list after an id.
type listRest struct {
	storedList
	after  string
	latest atomic.Pointer[stretch] // the next page of results usually starts in it
}

// restOf returns the set of the ids of a list after one.
func restOf(l storedList, after string) *idSet {
	return &idSet{rest: outside, unread: &unread{rest: &listRest{storedList: l, after: after}}}
}

// stretch is the part of a list from after one id up to another.
type stretch struct {
	after, last string
	more        bool // false: it reaches to the end of the list, whatever last is
	list        []listed
}

// stretchAfter returns a stretch that includes the place right after an id.
func (l *listRest) stretchAfter(w *walk, id string) (*stretch, error) {
	if id < l.after {
		return &stretch{last: l.after, more: true}, nil
	}
	if s := l.latest.Load(); s != nil && s.after <= id && (id < s.last || !s.more) {
		return s, nil
	}
	if err := w.count(); err != nil {
		return nil, err
	}
	page, err := l.pageAfter(w, id)
	if err != nil {
		return nil, err
	}
	s := &stretch{after: id, more: page.More}
	if s.more {
		s.last = page.Entries[len(page.Entries)-1].ID
	}
	if s.list, err = l.holding(w, nil, page.Entries); err != nil {
		return nil, err
	}
	w.engine.Cost.readOn(len(s.list))
	l.latest.Store(s)
	return s, nil
}

// formula computes a set that is partly unread. Operands come before their operators, and the
// last term is the set. Several lookups may use it at the same time.
type formula []term

// term is a known set, the rest of a list, or an operator on two earlier terms.
type term struct {
	known *idSet
	rest  *listRest
	op    operator
	a, b  int
}

func formulaOf(set *idSet) formula {
	var f formula
	places := map[*idSet]int{}
	var add func(*idSet) int
	add = func(s *idSet) int {
		if place, ok := places[s]; ok {
			return place
		}
		var t term
		switch u := s.unread; {
		case u == nil:
			t.known = s
		case u.rest != nil:
			t.rest = u.rest
		default:
			t.op, t.a, t.b = u.op, add(u.a), add(u.b)
		}
		places[s], f = len(f), append(f, t)
		return len(f) - 1
	}
	add(set)
	return f
}

// candidateSize is the memory that a candidate uses besides its id, in bytes.
const candidateSize = 32

// size returns the number of ids in the known sets, and roughly their memory.
func (f formula) size() (ids int, bytes int64) {
	for _, t := range f {
		if t.known == nil {
			continue
		}
		ids += len(t.known.list)
		for i := range t.known.list {
			bytes += int64(len(t.known.list[i].id)) + candidateSize
		}
	}
	return ids, bytes
}

// after returns the listed ids of the set that follow an id. An error ends them.
func (f formula) after(w *walk, id string) iter.Seq2[listed, error] {
	return func(yield func(listed, error) bool) {
		for s := (&stretch{last: id, more: true}); s.more; {
			var err error
			if s, err = f.stretchAfter(w, s.last); err != nil {
				yield(listed{}, err)
				return
			}
			for _, m := range s.list {
				if !yield(m, nil) {
					return
				}
			}
		}
	}
}

// mostResults returns how many results a lookup may have. The limit on candidates cannot be
// applied to a set that is partly unread, so it is applied to the results.
func (f formula) mostResults(l *Limits) int {
	if f[len(f)-1].known != nil {
		return math.MaxInt
	}
	return l.Candidates
}

// stretchAfter computes the set from after an id, as far as the shortest stretch of its
// operands reaches.
func (f formula) stretchAfter(w *walk, id string) (*stretch, error) {
	if err := w.engine.pause(w.ctx); err != nil {
		return nil, err
	}
	type operand struct {
		idSet
		more bool // it may list ids after the stretch
	}
	last, values := "", make([]operand, len(f))
	for i, t := range f {
		v := &values[i]
		var end string
		switch {
		case t.rest != nil:
			s, err := t.rest.stretchAfter(w, id)
			if err != nil {
				return nil, err
			}
			v.rest, v.list, v.more, end = outside, s.list[upTo(s.list, id):], s.more, s.last
		case t.known != nil:
			v.rest, v.list = t.known.rest, t.known.list[upTo(t.known.list, id):]
			if n := min(w.engine.readAtOnce(), ctxEvery); len(v.list) > n {
				v.more, end = true, v.list[n-1].id
			}
		}
		if v.more && (last == "" || end < last) {
			last = end
		}
	}
	for i, t := range f {
		v := &values[i]
		if t.rest == nil && t.known == nil {
			a, b := &values[t.a], &values[t.b]
			ended := t.op != union && a.finite() && !a.more || t.op == intersection && b.finite() && !b.more
			*v = operand{*t.op.of(&a.idSet, &b.idSet), !ended && (a.more || b.more)}
		} else if last != "" {
			n := upTo(v.list, last)
			v.list, v.more = v.list[:n], v.more || n < len(v.list)
		}
	}
	set := &values[len(f)-1]
	return &stretch{after: id, last: last, more: set.more, list: set.list}, nil
}

// readAll reads what is unread of a set. It overwrites the set and its operands, so that
// others who use them need not read them again, and calls done for each.
func (s *idSet) readAll(read func(*listRest) ([]listed, error), done func(*idSet) error) error {
	switch u := s.unread; {
	case u == nil:
		return nil
	case u.rest != nil:
		found, err := read(u.rest)
		if err != nil {
			return err
		}
		*s = idSet{rest: outside, list: found}
	default:
		for _, operand := range []*idSet{u.a, u.b} {
			if err := operand.readAll(read, done); err != nil {
				return err
			}
		}
		*s = *u.op.of(u.a, u.b)
	}
	return done(s)
}

// upTo returns how many ids of a list do not come after the given one.
func upTo(list []listed, id string) int {
	n, found := slices.BinarySearchFunc(list, id, compareListed)
	if found {
		n++
	}
	return n
}

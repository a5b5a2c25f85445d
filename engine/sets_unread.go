package engine

import (
	"cmp"
	"iter"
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
		count, collected := 0, f[len(f)-1].known != nil // then the limit was applied before
		for s := (&stretch{last: id, more: true}); s.more; {
			var err error
			if s, err = f.stretchAfter(w, s.last); err != nil {
				yield(listed{}, err)
				return
			}
			for _, m := range s.list {
				if count++; count > w.limits.Candidates && !collected {
					err = tooManyResults(&w.limits)
				} else if count%ctxEvery == 0 {
					err = w.engine.pause(w.ctx)
				}
				if !yield(m, err) || err != nil {
					return
				}
			}
		}
	}
}

// stretchAfter computes the set from after an id, as far as a page of each unread list
// reaches.
func (f formula) stretchAfter(w *walk, id string) (*stretch, error) {
	if err := w.engine.pause(w.ctx); err != nil {
		return nil, err
	}
	out, values := &stretch{after: id}, make([]*idSet, len(f))
	for i, t := range f {
		if values[i] = t.known; t.rest == nil {
			continue
		}
		s, err := t.rest.stretchAfter(w, id)
		if err != nil {
			return nil, err
		}
		if s.more && (!out.more || s.last < out.last) {
			out.last, out.more = s.last, true
		}
		values[i] = &idSet{rest: outside, list: s.list}
	}
	for i, t := range f {
		if values[i] == nil {
			values[i] = t.op.of(values[t.a], values[t.b])
			continue
		}
		list := values[i].list
		if list = list[upTo(list, id):]; out.more {
			list = list[:upTo(list, out.last)]
		}
		values[i] = &idSet{rest: values[i].rest, list: list}
	}
	out.list = values[len(f)-1].list
	return out, nil
}

// upTo returns how many ids of a list do not come after the given one.
func upTo(list []listed, id string) int {
	n, found := slices.BinarySearchFunc(list, id, compareListed)
	if found {
		n++
	}
	return n
}

package searchsync

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
)

// entry is one value of a field or, with except, of its notField.
type entry struct {
	field, name string
	except      bool
}

// mayLink reports whether a document's entry can name a set. A subject's text may look like one.
func (e entry) mayLink() bool { return !e.except && strings.Contains(e.name, "#") }

// entries is the set of permission values of one document.
type entries map[entry]bool

func (e entries) equal(other entries) bool { return maps.Equal(e, other) }

// add is like append.
func (e entries) add(v entry) entries {
	if e == nil {
		e = entries{}
	}
	e[v] = true
	return e
}

// with returns the union, which may be e itself.
func (e entries) with(more entries) entries {
	if len(more) == 0 {
		return e
	}
	union := maps.Clone(more)
	maps.Copy(union, e)
	return union
}

// key returns a text that only equal entries share.
func (e entries) key() string {
	names := make([]string, 0, len(e))
	for v := range e {
		names = append(names, fmt.Sprintf("%q%q%t", v.field, v.name, v.except))
	}
	slices.Sort(names)
	return strings.Join(names, "")
}

// differences yields the entries that only one of e and want has, and whether that change
// grants: it does if it adds a member or removes an exception.
func (e entries) differences(want entries) iter.Seq2[entry, bool] {
	return func(yield func(entry, bool) bool) {
		for v := range e {
			if !want[v] && !yield(v, v.except) {
				return
			}
		}
		for v := range want {
			if !e[v] && !yield(v, !v.except) {
				return
			}
		}
	}
}

// toward returns e with those of its differences from want applied that allow accepts.
func (e entries) toward(want entries, allow func(e entry, grants bool) bool) entries {
	next := make(entries, len(want))
	maps.Copy(next, e)
	for v, grants := range e.differences(want) {
		switch {
		case !allow(v, grants):
		case want[v]:
			next[v] = true
		default:
			delete(next, v)
		}
	}
	return next
}

// linksTo reports whether a document links to one of some sets.
func (e entries) linksTo(sets map[string]bool) bool {
	for v := range e {
		if !v.except && sets[v.name] {
			return true
		}
	}
	return false
}

// meets is a terms lookup: it reports whether a document links to a set of which a subject
// is a member or, with except, an exception.
func (e entries) meets(field string, subject entries, except bool) bool {
	if len(subject) < len(e) {
		for v := range subject {
			if v.except == except && e[entry{field: field, name: v.name}] {
				return true
			}
		}
		return false
	}
	for v := range e {
		if v.field == field && !v.except && subject[entry{setsField, v.name, except}] {
			return true
		}
	}
	return false
}

// admits evaluates the filter of Config.Query on a document, given the entries of a subject
// and of its wildcard.
func (e entries) admits(field, subject string, own, everybody entries) bool {
	return e[entry{field: field, name: subject}] ||
		e.meets(field, own, false) ||
		(e[entry{field: field, name: wildcardOf(subject)}] && !e[entry{field, subject, true}]) ||
		(e.meets(field, everybody, false) && !e.meets(field, own, true))
}

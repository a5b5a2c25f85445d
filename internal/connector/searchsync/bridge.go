package searchsync

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// No order suits every change. If a user moves from set A to B while a document moves from B to A,
// the one who moves first leaks it; and if both first leave, others lose access. Such a document
// crosses the step on temporary entries, which the filter treats like any others:
//
//   - A few subjects who would miss it are pinned: the document names them directly.
//   - Otherwise it takes a detour. Each of its new sets that changes is copied with its new
//     members and exceptions, and the document links to the copies while the real sets change.
//     A detour is correct whatever else happens, so it also serves when checking is too much work.
//
// A step thus stores at most maxPins more entries in a document, and one more entry of 37 bytes for
// each row of a copied set. The next step that copies sets for a subject first removes the copies
// that an interrupted one left and that no document uses, so repeated kills do not pile them up.
const (
	maxPins = 64

	// copyPrefix has no colon, so it begins no name of a subject or a real set.
	copyPrefix = "copy#"

	// A step checks this many pairs of a subject and a document, and some more for each dirty document.
	checksPerStep     = 1 << 18
	checksPerDocument = 16
)

// risk is what the chosen order would do to one field of a document.
type risk struct {
	subjects []*move // who would get a wrong answer
	detour   bool    // they are too many, or cannot be named
}

// checker finds the documents that need temporary entries.
type checker struct {
	*timetable
	checks int             // that are left
	risks  map[string]risk // by the entries that matter, which documents in one folder share
}

func (t *timetable) bridge(all collections) {
	k := &checker{timetable: t, checks: t.maxChecks, risks: map[string]risk{}}
	var detours []*move
	for _, c := range all {
		if c.own || len(c.indexes) == 0 {
			continue
		}
		k.checks += checksPerDocument * len(t.moves[c])
		for _, id := range k.exposed(c) {
			pins, detour := k.check(c, id)
			if detour {
				detours = append(detours, t.include(c, id))
			} else if len(pins) > 0 {
				t.include(c, id).temporary = pins
			}
		}
	}
	if len(detours) > 0 {
		t.copySets(detours)
	}
}

// exposed returns the documents whose answers may depend on more than one write.
func (k *checker) exposed(c *collection) (ids []string) {
	for id, m := range k.moves[c] {
		if m.want.linksTo(k.unsteady) || slices.ContainsFunc(m.copies, func(h *hit) bool { return !h.values.equal(m.want) }) {
			ids = append(ids, id)
		}
	}
	if len(k.unsteady) > 0 {
		for id, want := range c.rows {
			if k.moves[c][id] == nil && len(id) <= maxID && want.linksTo(k.unsteady) {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids) // so that a repeated step spends its checks on the same documents
	return ids
}

// check returns the subjects to pin in a document, or that it needs a detour.
func (k *checker) check(c *collection, id string) (pins entries, detour bool) {
	want := c.rows[id]
	stored := []entries{want}
	if m := k.moves[c][id]; m != nil {
		stored = m.possible()
	}
	for _, is := range stored {
		for _, field := range slices.Concat(c.fields, c.retired) {
			r := k.riskOf(field, is, want)
			if r.detour {
				return nil, true
			}
			for _, subject := range r.subjects {
				switch wrong, allowed := k.answers(subject, field, is, want); {
				case wrong && allowed:
					pins = pins.add(entry{field: field, name: subject.id})
				case wrong:
					return nil, true
				}
			}
		}
	}
	return pins, len(pins) > maxPins
}

// riskOf ignores entries that grant the same throughout, so it may name too many subjects.
func (k *checker) riskOf(field string, is, want entries) risk {
	var groups [][]*move
	for when, links := range map[timing]entries{early: is, late: want} {
		for e := range links {
			if subjects := k.changed[e.name][when]; e.field == field && !e.except && len(subjects) > 0 {
				groups = append(groups, subjects)
			}
		}
	}
	if len(groups) == 0 { // the old entries meet only old sets, and the new entries only new ones
		return risk{}
	}
	before := k.essential(field, is, want)
	after := k.essential(field, want, is)
	key := before.key() + "\n" + after.key()
	r, known := k.risks[key]
	if !known {
		r = k.assess(groups, field, before, after)
		k.risks[key] = r
	}
	return r
}

func (k *checker) essential(field string, of, other entries) entries {
	kept := entries{}
	for e := range of {
		if e.field == field && (!other[e] || e.except || k.changed[e.name] != nil || k.public[e.name] || strings.HasSuffix(e.name, ":*")) {
			kept[e] = true
		}
	}
	return kept
}

func (k *checker) assess(groups [][]*move, field string, is, want entries) (r risk) {
	for _, subjects := range groups {
		for _, m := range subjects {
			k.checks--
			if k.checks < 0 {
				return risk{detour: true}
			}
			if m.kind == ofWildcards {
				c := m.course()
				public := is.meets(field, c.now, false)
				// If the document changes too, subjects that do not change are at risk as well.
				if !is.equal(want) || (public == is.meets(field, c.want, false) && public != is.meets(field, c.midway, false)) {
					return risk{detour: true}
				}
			} else if wrong, _ := k.answers(m, field, is, want); wrong && !slices.Contains(r.subjects, m) {
				r.subjects = append(r.subjects, m)
			}
			if len(r.subjects) > maxPins {
				return risk{detour: true}
			}
		}
	}
	return r
}

// answers plays the waves for one subject and document. It reports whether an answer differs
// from both the first and the last, and what the first is.
func (k *checker) answers(subject *move, field string, is, want entries) (wrong, allowed bool) {
	own := subject.course()
	all := k.everybody(subject.id)
	allowed = is.admits(field, subject.id, own.now, all.now)
	if allowed != want.admits(field, subject.id, own.want, all.want) {
		return false, allowed
	}
	wrong = allowed != is.admits(field, subject.id, own.midway, all.now) ||
		allowed != is.admits(field, subject.id, own.midway, all.midway) ||
		allowed != want.admits(field, subject.id, own.midway, all.midway) ||
		allowed != want.admits(field, subject.id, own.midway, all.want)
	return wrong, allowed
}

// copySets gives documents their detours, and subjects their entries in the copies.
func (t *timetable) copySets(detours []*move) {
	copied := map[string]bool{}
	for _, m := range detours {
		for e := range m.want {
			if !e.except && t.changed[e.name] != nil {
				copied[e.name] = true
			}
		}
	}
	members := t.membersOf(copied)
	names := map[string]string{}
	for set := range copied {
		// A name that follows from the content lets a repeated step continue to fill the copy.
		sum := sha256.Sum256([]byte(set + "\n" + members[set].key()))
		names[set] = fmt.Sprintf("%s%x", copyPrefix, sum[:16])
		for member := range members[set] {
			m := t.include(t.subjects, member.name)
			m.temporary = m.temporary.add(entry{setsField, names[set], member.except})
		}
	}
	for _, m := range detours {
		m.detour = make(entries, len(m.want))
		for e := range m.want {
			if !e.except && copied[e.name] {
				e.name = names[e.name]
			}
			m.detour[e] = true
		}
	}
}

// membersOf returns the new members and exceptions of some sets.
func (t *timetable) membersOf(sets map[string]bool) map[string]entries {
	members := map[string]entries{}
	for id, rows := range t.subjects.rows {
		concerned := false
		for e := range rows {
			concerned = concerned || sets[e.name]
		}
		if !concerned || len(id) > maxID {
			continue
		}
		for e := range t.subjects.want(id) {
			if sets[e.name] {
				members[e.name] = members[e.name].add(entry{name: id, except: e.except})
			}
		}
	}
	return members
}

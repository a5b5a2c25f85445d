package searchsync

import (
	"slices"
	"time"
)

// A document lags if it could not be read, or has missed a wave. The others go on, but a write
// is held back, and its document then lags too, if together with a lagging one it could
//
//   - grant what no revision allows. Such a grant waits for as long as necessary;
//   - hide what is visible and still allowed. As this delays a revocation, it ends once the lagging
//     document or the held one is overdue. Otherwise one broken index could keep revoked access forever.
//
// The position and the heartbeat are not stored while any document lags.
const (
	patience     = 15 * time.Second // shorter than the time for which --once retries
	patientSteps = 3                // so that a long step under load is repeated before it counts
)

// waiter is an ID that lags or, with an empty ID, a collection whose searchable state is unknown.
type waiter struct{ index, id string }

// wait says since when, and in how many steps, a waiter has been left behind.
type wait struct {
	since time.Time
	steps int
}

// holds is what a step knows of its lagging documents.
type holds struct {
	noGrants bool                 // some revocations may be unknown or not searchable
	blind    map[*collection]bool // any of their documents may differ from what is known
	links    map[string]bool      // sets from which a lagging document must be unlinked
	members  map[string]bool      // sets that a lagging subject must leave

	// The lagging moves that are not overdue.
	documents, named []*move
	wildcards        map[string]*move

	checks int  // that are left
	stale  bool // the stored heartbeat is older than patience
}

func (w *flush) overdue(c *collection, id string) bool {
	// A rejection ends --once, so only the heartbeat can tell how long it has lasted.
	if w.rejected != nil && w.failed == nil && w.stale {
		return true
	}
	waited := w.waits[waiter{c.name, id}]
	return waited.steps >= patientSteps && w.began.Sub(waited.since) > patience
}

func (w *flush) protect(m *move) {
	switch {
	case m.stuck || m.unread || w.overdue(m.c, m.id):
	case m.kind == ofDocuments:
		w.documents = append(w.documents, m)
	case m.kind == ofSubjects:
		w.named = append(w.named, m)
	default:
		w.wildcards[m.id] = m
	}
}

func (w *flush) markUnread(m *move) {
	w.protect(m)
	m.unread = true
	w.noGrants = true
}

func (w *flush) markBlind(c *collection) {
	w.blind[c] = true
	w.noGrants = true
}

// stick takes a document out of the remaining waves.
func (w *flush) stick(m *move) {
	w.protect(m)
	m.stuck = true
	pending := w.members
	if m.kind == ofDocuments {
		pending = w.links
	}
	for _, is := range m.possible() {
		for _, next := range []entries{m.want, m.bridged()} {
			for e, grants := range is.differences(next) {
				if !grants {
					pending[e.name] = true
				}
			}
		}
	}
}

// mayGrant reports whether a grant cannot combine with a revocation that is not in effect.
func (w *flush) mayGrant(m *move, e entry) bool {
	switch {
	case w.noGrants:
		return false
	case m.kind == ofDocuments:
		return !e.mayLink() || !w.members[e.name]
	case m.kind == ofWildcards || e.except:
		return !w.links[e.name] && !w.members[e.name]
	}
	return !w.links[e.name]
}

// held reports whether a write must wait for a lagging document.
func (w *flush) held(m *move, h *hit, next entries) bool {
	if w.failed == nil && w.rejected == nil {
		return false
	}
	grants, revokes := m.effect(h, next)
	if grants && w.noGrants {
		return true
	}
	for e, granting := range h.values.differences(next) {
		if granting && !w.mayGrant(m, e) {
			return true
		}
	}
	for c := range w.blind {
		if revokes && (c.own || m.c.own) && !w.overdue(c, "") {
			return true
		}
	}
	switch m.kind {
	case ofDocuments: // even a new link can hide a public document, if the set has exceptions
		return w.hidesDocument(m, h.values, next)
	case ofSubjects:
		return revokes && (w.wildcards[wildcardOf(m.id)] != nil || w.hidesFromSubject(m, h.values, next))
	}
	return revokes && (len(w.named) > 0 || w.hidesFromEverybody(h.values, next))
}

// anyOf is slices.ContainsFunc, but assumes the worst once the step's checks are used up.
func (w *flush) anyOf(lagging []*move, f func(*move) bool) bool {
	return slices.ContainsFunc(lagging, func(m *move) bool {
		w.checks--
		return w.checks < 0 || f(m)
	})
}

func (w *flush) hidesDocument(m *move, is, next entries) bool {
	for _, all := range w.wildcards {
		unsettled := changedNames(all.midway, all.bridged())
		for _, values := range all.possible() {
			for e := range values.differences(all.bridged()) {
				unsettled[e.name] = true
			}
		}
		if all.unread || is.linksTo(unsettled) || next.linksTo(unsettled) {
			return true
		}
	}
	unlinks := false
	for e := range is.differences(next) {
		unlinks = unlinks || e.mayLink()
	}
	return w.anyOf(w.named, func(subject *move) bool {
		all := w.everybody(subject.id)
		return slices.ContainsFunc(m.c.fields, func(field string) bool {
			if !m.want.admits(field, subject.id, subject.want, all.want) {
				return false
			}
			hides := func(own entries) bool {
				return is.admits(field, subject.id, own, all.now) && !next.admits(field, subject.id, own, all.now)
			}
			if subject.unread { // it may be in any set, and excepted from any
				return unlinks || (is.admits(field, subject.id, nil, nil) && !next.admits(field, subject.id, nil, nil))
			}
			return slices.ContainsFunc(subject.possible(), hides)
		})
	})
}

func (w *flush) hidesFromSubject(m *move, is, next entries) bool {
	all := w.everybody(m.id)
	return w.anyOf(w.documents, func(d *move) bool {
		return slices.ContainsFunc(d.c.fields, func(field string) bool {
			hides := func(values entries) bool {
				return values.admits(field, m.id, is, all.now) && !values.admits(field, m.id, next, all.now)
			}
			return d.want.admits(field, m.id, m.want, all.want) && (d.unread || slices.ContainsFunc(d.possible(), hides))
		})
	})
}

func (w *flush) hidesFromEverybody(is, next entries) bool {
	sets := changedNames(is, next)
	return w.anyOf(w.documents, func(d *move) bool {
		return d.unread || slices.ContainsFunc(d.possible(), func(values entries) bool { return values.linksTo(sets) })
	})
}

func changedNames(is, next entries) map[string]bool {
	names := map[string]bool{}
	for e := range is.differences(next) {
		names[e.name] = true
	}
	return names
}

// forced returns the entries of an overdue document: all its revocations, and the grants that are safe.
func (w *flush) forced(m *move, h *hit) entries {
	if !m.stuck || !w.overdue(m.c, m.id) || (h.absent && m.kind == ofDocuments) {
		return h.values
	}
	// A grant may be why its write failed.
	return h.values.toward(m.want, func(e entry, grants bool) bool { return !grants || (!m.failed && w.mayGrant(m, e)) })
}

// noteWaits records who is left behind by this step.
func (w *flush) noteWaits() {
	waits := map[waiter]wait{}
	note := func(who waiter) {
		waited, known := w.waits[who]
		if !known {
			waited.since = time.Now()
		}
		waited.steps++
		waits[who] = waited
	}
	for c, moves := range w.moves {
		if w.blind[c] {
			note(waiter{index: c.name})
		}
		for id, m := range moves {
			if m.stuck || m.unread {
				note(waiter{c.name, id})
			}
		}
	}
	w.waits = waits
}

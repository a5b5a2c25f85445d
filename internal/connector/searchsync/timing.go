package searchsync

import "strings"

// timing says whether a change to a subject is written before or after the documents.
type timing int

const (
	anytime timing = iota
	early
	late
)

// timetable is the order that is chosen for a step. It decides only the cost, because
// bridge.go covers the documents for which it is wrong.
type timetable struct {
	*schedule
	gained, lost map[string]bool // sets to which some document begins or ceases to link

	changed  map[string]map[timing][]*move // the subjects that change, by set
	unsteady map[string]bool               // sets whose changes take several writes for one subject
	public   map[string]bool               // sets with the wildcard of a subject that changes
}

// arrange gives the moves their intermediate entries. It may include more documents and subjects.
func (s *schedule) arrange(all collections) {
	var subjects []*move
	for _, m := range s.moves[s.subjects] {
		if len(m.copies) > 0 && !m.copies[0].values.equal(m.want) {
			subjects = append(subjects, m)
		}
	}
	if len(subjects) == 0 {
		return
	}
	t := &timetable{
		schedule: s, gained: map[string]bool{}, lost: map[string]bool{},
		changed: map[string]map[timing][]*move{}, unsteady: map[string]bool{}, public: map[string]bool{},
	}
	for _, c := range all {
		if !c.own {
			t.noteLinks(c)
		}
	}
	wildcards := map[string]bool{}
	for _, m := range subjects {
		t.split(m, len(subjects) == 1)
		wildcards[wildcardOf(m.id)] = true
	}
	for id := range wildcards {
		everybody := s.everybody(id)
		for e := range everybody.now.with(everybody.want) {
			t.public[e.name] = true
		}
	}
	t.bridge(all)
}

func (t *timetable) noteLinks(c *collection) {
	for _, m := range t.moves[c] {
		for _, h := range m.copies {
			for e, grants := range h.values.differences(m.want) {
				switch {
				case !e.mayLink():
				case grants:
					t.gained[e.name] = true
				default:
					t.lost[e.name] = true
				}
			}
		}
	}
}

// required returns the timing that other changes to the same set call for.
func (t *timetable) required(m *move, e entry, grants bool) timing {
	member := entry{field: setsField, name: e.name}
	everybody := t.everybody(m.id)
	switch {
	case t.abandoned(e.name):
		return early
	case m.kind == ofSubjects && everybody.now[member] != everybody.want[member]:
		// A subject's own entry, old or new, shields it while the wildcard changes.
		if m.want[member] || m.want[entry{setsField, e.name, true}] {
			return early
		}
		return late
	case t.gained[e.name] && t.lost[e.name] && grants:
		return late
	case t.gained[e.name]:
		return early
	case t.lost[e.name]:
		return late
	}
	return anytime
}

// abandoned reports whether a set is the copy of an interrupted step, and nothing links to it.
func (t *timetable) abandoned(set string) bool {
	return strings.HasPrefix(set, copyPrefix) && !t.lost[set]
}

// split divides a subject's changes into early and late ones. It keeps them together if it can.
func (t *timetable) split(m *move, alone bool) {
	is := m.copies[0].values
	var needs [late + 1]bool
	for e, grants := range is.differences(m.want) {
		needs[t.required(m, e, grants)] = true
	}
	unsteady := (needs[early] && needs[late]) || (m.kind == ofWildcards && !alone)
	m.midway = is.toward(m.want, func(e entry, grants bool) bool {
		when := t.required(m, e, grants)
		if when == anytime {
			when = early
			if needs[late] && (!needs[early] || !grants) {
				when = late
			}
		}
		if t.changed[e.name] == nil {
			t.changed[e.name] = map[timing][]*move{}
		}
		t.changed[e.name][when] = append(t.changed[e.name][when], m)
		if t.abandoned(e.name) {
			m.obsolete = m.obsolete.add(e)
		} else if unsteady {
			t.unsteady[e.name] = true
		}
		return when == early
	})
}

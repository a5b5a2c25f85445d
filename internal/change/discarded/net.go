package discarded

import (
	"maps"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Outcome is the state in which the changes leave a relationship.
type Outcome struct {
	Relationship engine.Relationship // with its last trait
	Revision     uint64              // of its last change
	Deleted      bool
}

// Absent reports whether the relationship was deleted, or has expired.
func (o *Outcome) Absent(now time.Time) bool {
	t := o.Relationship.Trait
	return o.Deleted || (t != nil && !t.Expires.IsZero() && !t.Expires.After(now))
}

// Net follows the changes of the main schema or of one store. Only the last change of a relationship
// counts, so a grant that was deleted and written again is not revoked, and a lifted ban stays lifted.
type Net struct {
	Rules *Rules

	outcomes []*Outcome
	byKey    map[engine.Relationship]*Outcome
	hidden   map[engine.Object]bool // subjects of which an omitted command has deleted a grant
	leavers  map[string]bool
}

// NewNet returns a Net without changes.
func NewNet(rules *Rules) *Net {
	return &Net{Rules: rules, byKey: map[engine.Relationship]*Outcome{}, hidden: map[engine.Object]bool{}, leavers: map[string]bool{}}
}

// Add takes the changes in the order of their revisions.
func (n *Net) Add(e *Entry, r engine.Relationship) {
	deletes := e.Operation == OpDelete
	o := n.byKey[r.Key()]
	if o == nil {
		role := n.Rules.Role(r)
		if (role == Grants && e.Operation == OpCreate) || (role == Bans && deletes) {
			return // it revokes nothing, and supersedes nothing that does
		}
		o = &Outcome{}
		n.byKey[r.Key()] = o
		n.outcomes = append(n.outcomes, o)
	}
	*o = Outcome{Relationship: r, Revision: e.Revision, Deleted: deletes}
	if subject, ok := n.losingSubject(e, r); ok && n.hidden[subject] {
		n.leavers[subject.String()] = true
	}
}

// Omit takes the place of Add for a change that was a mistake.
func (n *Net) Omit(e *Entry, r engine.Relationship) {
	if subject, ok := n.losingSubject(e, r); ok {
		n.hidden[subject] = true
	}
}

func (n *Net) losingSubject(e *Entry, r engine.Relationship) (subject engine.Object, ok bool) {
	ok = e.Operation == OpDelete && n.Rules.Role(r) != Bans && r.Subject.Relation == "" && !r.Subject.IsWildcard()
	return engine.Object{Type: r.Subject.Type, ID: r.Subject.ID}, ok
}

// Outcomes returns those that may be revocations, in the order of their first changes.
func (n *Net) Outcomes() []*Outcome { return n.outcomes }

// Leavers returns the subjects that lost a grant after an omitted command had deleted others of theirs.
// If they were offboarded, that found the others missing, so the backup cannot say that they are revoked.
func (n *Net) Leavers() []string { return slices.Sorted(maps.Keys(n.leavers)) }

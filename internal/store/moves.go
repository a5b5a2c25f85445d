package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Move transfers the relationships of a relation to another of the same type, with their
// caveats and expirations. Expired relationships are deleted instead. In a transaction that
// writes a schema it is a rename: that schema must not accept writes under the old name.
type Move struct {
	Type, From, To string // the field names are stored: see MovesKey
	Subjects       bool   // also rewrite the subjects Type:id#From
}

// ParseRename parses TYPE#OLD=NEW.
func ParseRename(text string) (Move, error) {
	m := Move{Subjects: true}
	var names string
	m.Type, names, _ = strings.Cut(text, "#")
	m.From, m.To, _ = strings.Cut(names, "=")
	if m.Type == "" || m.From == "" || m.To == "" || strings.ContainsAny(m.Type+m.From+m.To, "#=:, ") {
		return Move{}, fmt.Errorf("%.200q is not a rename: expected TYPE#OLD=NEW, such as document#viewer=reader", text)
	}
	return m, nil
}

// String returns TYPE#OLD=NEW.
func (m Move) String() string { return m.Type + "#" + m.From + "=" + m.To }

// Rewrites reports whether the move applies to relationships of a kind.
func (m Move) Rewrites(k Kind) bool {
	return (k.Type == m.Type && k.Relation == m.From) || (m.Subjects && k.SubjectType == m.Type && k.SubjectRelation == m.From)
}

func (m Move) filters() []Filter {
	filters := []Filter{{ResourceType: m.Type, Relation: m.From}}
	if m.Subjects {
		filters = append(filters, Filter{Subject: &SubjectFilter{Type: m.Type, Relation: &m.From}})
	}
	return filters
}

// MoveError refuses a move or a rename.
type MoveError struct {
	Move Move
	Msg  string
}

func (e *MoveError) Error() string {
	return fmt.Sprintf("cannot move %s#%s to %s: %s", e.Move.Type, e.Move.From, e.Move.To, e.Msg)
}

func (m Move) refuse(format string, args ...any) error {
	return &MoveError{Move: m, Msg: fmt.Sprintf(format, args...)}
}

// Check returns a *MoveError unless the move fits the schemas before and after it.
func (m Move) Check(before, after *schema.Schema) error {
	from, err := engine.Resolve(before, m.Type, m.From)
	if err != nil {
		return m.refuse("the stored schema has no %s#%s", m.Type, m.From)
	}
	switch to := after.Relation(m.Type, m.To); {
	case m.From == m.To:
		return m.refuse("the names must differ")
	case to == nil:
		return m.refuse("the schema must define %s#%s", m.Type, m.To)
	case to.IsPermission() && !from.IsPermission():
		return m.refuse("%s is a permission; the target must be a relation", to)
	case from.IsPermission() && !m.Subjects:
		return m.refuse("%s is a permission, so only subjects that name it can be moved", from)
	}
	return nil
}

// checkRetired refuses a schema under which a delete by the old name would succeed, and leave
// the renamed relationship in place.
func (m Move) checkRetired(after *schema.Schema) error {
	old := after.Relation(m.Type, m.From)
	if old == nil {
		return nil
	}
	if !old.IsPermission() {
		return m.refuse("the new schema still has the relation %s; remove it, or keep it for readers as `permission %s = %s`", old, m.From, m.To)
	}
	for _, r := range after.Relations() {
		if slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Relation == old }) {
			return m.refuse("%s still allows the subject type %s; replace it with %s#%s", r, old, m.Type, m.To)
		}
	}
	return nil
}

// checkMoves validates the names. Without swaps and chains, no target is also a source.
func (v *validator) checkMoves() error {
	for i, m := range v.tx.Moves {
		for k, other := range v.tx.Moves {
			switch {
			case k == i || other.Type != m.Type:
			case other.From == m.From:
				return m.refuse("%s is specified twice", m.From)
			case other.From == m.To:
				return m.refuse("%s is also renamed; swaps and chains require separate writes", m.To)
			}
		}
	}
	for _, m := range v.tx.Moves {
		if v.previous == nil {
			return ErrNoSchema
		}
		err := m.Check(v.previous, v.schema)
		if err == nil && v.tx.Schema != nil {
			err = m.checkRetired(v.schema)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// moves rewrites the relationships that the filter deletes have left.
func (v *validator) moves() error {
	if err := v.checkMoves(); err != nil || len(v.tx.Moves) == 0 {
		return err
	}
	room := MaxDelete - len(v.byKey)
	if v.tx.MoveLimit > 0 {
		room = min(room, v.tx.MoveLimit)
	}
	for _, m := range v.tx.Moves {
		for _, f := range m.filters() {
			sources, rest, err := v.removeSources(&f, room)
			if err != nil {
				return err
			}
			if rest != nil && v.tx.MoveLimit == 0 {
				return m.refuse("one revision can rewrite at most %d relationships; instead, write a schema with both relations (%s + %s), "+
					"have applications write %[3]s and delete from both, run `pemba relationship move %[4]s#%[2]s %[3]s`, and then remove %[2]s",
					MaxDelete, m.From, m.To, m.Type)
			}
			for _, source := range sources {
				if err := v.conflicts.add(v.writeTarget(m, source)); err != nil {
					return err
				}
			}
			room -= len(sources)
			if rest != nil {
				v.outcome.More = true
				v.swept = append(v.swept, newDeleteCursor(f, rest))
				return nil
			}
		}
	}
	return nil
}

// removeSources deletes up to limit relationships. rest is the first one that remains.
func (v *validator) removeSources(f *Filter, limit int) (sources []*change, rest *engine.Relationship, err error) {
	err = v.matching(f, true, func(r engine.Relationship, value []byte) bool {
		if v.byKey[string(forwardKey(nil, &r))] != nil {
			return true // already deleted or moved
		}
		if len(sources) >= limit {
			rest = new(r)
			return false
		}
		sources = append(sources, v.removeSource(r, value))
		return true
	})
	return sources, rest, err
}

// writeTarget writes a removed relationship under its new names.
func (v *validator) writeTarget(m Move, source *change) error {
	if !source.Before.Alive(v.now) {
		return nil
	}
	r := moved(source.Relationship, v.tx.Moves)
	if err := engine.Validate(v.schema, r); err != nil {
		return m.refuse("the schema does not allow the result for %s: %v", source.Relationship.Key(), err)
	}
	key := forwardKey(nil, &r)
	c := v.byKey[string(key)]
	if c == nil {
		c = &change{Change: Change{Relationship: r}, key: key}
		if err := v.stored(c, false); err != nil {
			return err
		}
		// Replacing an expired target would extend it. Before version 7, only snapshots refuse that.
		keep := v.tx.KeepRevocations || v.conflicts != nil || c.Before.Alive(v.now)
		c.has = c.had && keep
		c.after = c.before
		c.Relationship.Trait = c.Before
		v.byKey[string(key)] = c
	}
	if c.has && !bytes.Equal(c.after, source.before) {
		remedy := "delete one of them"
		if len(v.recorded.Aliases(r)) > 0 {
			remedy = "in one write, touch one of them and delete the other"
		}
		return m.refuse("%s and %s differ in caveat or expiration; %s", source.Relationship, c.Relationship, remedy)
	}
	c.Relationship = r
	c.has = true
	c.after = source.before
	return nil
}

// moved applies all moves, because one may rewrite the relation and another the subject.
func moved(r engine.Relationship, moves []Move) engine.Relationship {
	for _, m := range moves {
		if r.Resource.Type == m.Type && r.Relation == m.From {
			r.Relation = m.To
		}
		if m.Subjects && r.Subject.Type == m.Type && r.Subject.Relation == m.From {
			r.Subject.Relation = m.To
		}
	}
	return r
}

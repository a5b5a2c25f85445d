package store

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// MovesKey is the document that records moves whose old name can still be written. The store
// maintains it from cluster version 7 on, and refuses a write under one name that the same
// relationship under the other name, its alias, would defeat.
const MovesKey = "pemba-recorded-moves"

// Moves are recorded moves.
type Moves []Move

type movesDocument struct {
	Moves Moves `json:"recorded_moves"`
}

// Document returns the update that records exactly these moves.
func (all Moves) Document() DocumentUpdate {
	u := DocumentUpdate{Key: MovesKey, Class: ClassOpen}
	if len(all) > 0 {
		u.Value, _ = json.Marshal(movesDocument{all}) // only strings and booleans
	}
	return u
}

// cachedMoves saves each write a read. It is dropped before readers see a change of MovesKey.
type cachedMoves struct {
	since Revision
	moves Moves
}

func (d *database) movesAt(v view) (Moves, error) {
	if c := d.moves.Load(); c != nil && c.since <= v.revision() {
		return c.moves, nil
	}
	doc, _, err := v.document(MovesKey)
	var value movesDocument
	if err != nil || json.Unmarshal(doc.Value, &value) != nil {
		return nil, err
	}
	return value.Moves, nil
}

// RecordedMoves returns the recorded moves, which the caller must not modify.
func (sn *Snapshot) RecordedMoves() (Moves, error) { return sn.db.movesAt(sn.view) }

// cacheMoves requires the store's mu.
func (v *validator) cacheMoves() error {
	if v.tx.KeepRevocations && v.db.moves.Load() == nil {
		v.db.moves.Store(&cachedMoves{v.view.revision(), v.recorded})
	}
	return nil
}

// names returns a name, followed by all that moves connect with it.
func (all Moves) names(typeName, name string, ofSubject bool) []string {
	names := []string{name}
	for i := 0; i < len(names); i++ {
		for _, m := range all {
			switch {
			case m.Type != typeName || (ofSubject && !m.Subjects):
			case m.From == names[i] && !slices.Contains(names, m.To):
				names = append(names, m.To)
			case m.To == names[i] && !slices.Contains(names, m.From):
				names = append(names, m.From)
			}
		}
	}
	return names
}

// Aliases returns the keys of a relationship under its other names.
func (all Moves) Aliases(r engine.Relationship) (aliases []engine.Relationship) {
	if len(all) == 0 {
		return nil
	}
	alias := r.Key()
	for _, alias.Relation = range all.names(r.Resource.Type, r.Relation, false) {
		for _, alias.Subject.Relation = range all.names(r.Subject.Type, r.Subject.Relation, true) {
			if alias != r.Key() {
				aliases = append(aliases, alias)
			}
		}
	}
	return aliases
}

// FilterAliases returns the filters for the aliases of what a filter matches.
func (all Moves) FilterAliases(f Filter) []Filter {
	filters := []Filter{f}
	for i, m := range all {
		if slices.IndexFunc(all, func(o Move) bool { return o.Type == m.Type }) == i && cmp.Or(f.ResourceType, m.Type) == m.Type {
			alias := f
			alias.ResourceType = m.Type
			for _, alias.Relation = range all.names(m.Type, f.Relation, false)[1:] {
				filters = append(filters, alias)
			}
		}
	}
	if s := f.Subject; s != nil && s.Relation != nil {
		for _, alias := range filters {
			for _, name := range all.names(s.Type, *s.Relation, true)[1:] {
				alias.Subject = &SubjectFilter{Type: s.Type, ID: s.ID, Relation: &name}
				filters = append(filters, alias)
			}
		}
	}
	return filters[1:]
}

// AliasError refuses a write that a relationship under the other name of a move would defeat.
type AliasError struct {
	Move         Move
	Named, Alias string
}

func (e *AliasError) Error() string {
	return fmt.Sprintf("%s does not cover %s, although %s#%s is moved to %s: name that relationship, or both relations in one write; "+
		"if they are independent again, run `pemba relationship move %[3]s#%[4]s %[5]s --finish`", e.Named, e.Alias, e.Move.Type, e.Move.From, e.Move.To)
}

func (all Moves) refuse(named string, alias engine.Relationship) error {
	i := slices.IndexFunc(all, func(m Move) bool {
		return m.Rewrites(KindOf(&alias)) || Move{m.Type, m.To, m.From, m.Subjects}.Rewrites(KindOf(&alias))
	})
	return &AliasError{all[i], named, alias.Key().String()}
}

func (tx *Transaction) deletes(r *engine.Relationship) bool {
	return slices.ContainsFunc(tx.Deletes, func(d FilterDelete) bool { return d.Filter.Matches(r) })
}

// filterAliases refuses deletes and negative preconditions that overlook an alias.
func (v *validator) filterAliases() (err error) {
	if v.tx.KeepRevocations {
		v.recorded, err = v.db.movesAt(v.view)
	}
	if len(v.recorded) == 0 {
		return err
	}
	check := func(what string, f Filter, deleting bool) {
		for _, alias := range v.recorded.FilterAliases(f) {
			fault := v.matching(&alias, false, func(r engine.Relationship, _ []byte) bool {
				if err == nil && (!deleting || !v.tx.deletes(&r)) {
					err = v.recorded.refuse(what+f.String(), r)
				}
				return err == nil
			})
			err = cmp.Or(fault, err)
		}
	}
	for _, p := range v.tx.Preconditions {
		if !p.MustMatch {
			check("the precondition ", p.Filter, false)
		}
	}
	for _, d := range v.tx.Deletes {
		check("the filter ", d.Filter, true)
	}
	return err
}

// updateAliases refuses updates that leave a different alias, unless they replace one by the other.
func (v *validator) updateAliases() error {
	for i := 0; i < len(v.named) && len(v.recorded) > 0; i++ {
		c := v.named[i]
		if !c.stamped {
			continue
		}
		for _, r := range v.recorded.Aliases(c.Relationship) {
			alias := v.change(forwardKey(nil, &r))
			if alias == nil {
				alias = &change{key: forwardKey(nil, &r)}
				if err := v.stored(alias, false); err != nil {
					return err
				}
				alias.has = alias.had && alias.Before.Alive(v.now)
				alias.after = alias.before
			}
			replaces := len(v.tx.UnchangedMatches) > 0 // its filters do not delete every match
			deletedLater := !replaces && slices.ContainsFunc(v.tx.PartOf, func(d Deletion) bool { return d.Filter.Matches(&r) })
			if alias.has && !deletedLater && ((c.has && !bytes.Equal(c.after, alias.after)) || (!c.has && !alias.stamped)) {
				return v.recorded.refuse("the update of "+c.Relationship.Key().String(), r)
			}
		}
	}
	return nil
}

// recordMoves adds the moves of the transaction to MovesKey, and removes those that its schema ends.
func (v *validator) recordMoves() error {
	if !v.tx.KeepRevocations || (len(v.tx.Moves) == 0 && !v.record.Schema) {
		return nil
	}
	all := slices.Concat(v.recorded, v.tx.Moves)
	var next Moves
	for _, m := range all {
		retired := func(name string) bool { return Move{Type: m.Type, From: name}.checkRetired(v.schema) == nil }
		if v.record.Schema && retired(m.To) { // a later move or rename may have replaced the target
			others := slices.DeleteFunc(all.names(m.Type, m.From, false)[1:], retired)
			m.To = cmp.Or(others...)
		}
		if m.To != "" && !retired(m.From) && !slices.Contains(next, m) {
			next = append(next, m)
		}
	}
	if slices.Equal(next, v.recorded) {
		return nil
	}
	u := next.Document()
	old, had, err := v.view.document(MovesKey)
	if had && len(v.recorded) == 0 {
		err = &DocumentError{Key: MovesKey, Msg: "is needed to record the move; store its value under another key, and delete it"}
	}
	if err = cmp.Or(err, u.validate()); err == nil {
		v.writeDocument(&u, old, had)
	}
	return err
}

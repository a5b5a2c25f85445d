package schemacmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
)

// The edits in this file can widen access although no compared permission differs.

func undecidedAt(name string, at validationfile.Place) *accessEdit {
	return &accessEdit{Direction: directionUndecided, Name: name, File: at.File, Line: at.Line, Column: at.Column, Permissions: []string{}}
}

// additions returns an edit without a message for each type that has new permissions, at the first of them.
func additions(added []string, after *source) (edits []*accessEdit) {
	byType := map[string]*accessEdit{}
	for _, name := range added {
		typeName, _, _ := strings.Cut(name, "#")
		if byType[typeName] == nil {
			byType[typeName] = undecidedAt(typeName, after.declarations[name].at)
			edits = append(edits, byType[typeName])
		}
		byType[typeName].Permissions = append(byType[typeName].Permissions, name)
	}
	return edits
}

// possibleRenames returns the additions of a change that also removes permissions. Applications may
// check a new one in place of an old one, and nothing says which.
func (b *reportBuilder) possibleRenames() []*accessEdit {
	if len(b.Removed) == 0 {
		return nil
	}
	edits := additions(b.Added, b.after)
	for _, e := range edits {
		e.Message = fmt.Sprintf("%s adds %s while the change removes %s: a renamed permission is not compared", e.Name, e.shortNames(), someOf(b.Removed))
	}
	return edits
}

// weakenedConstraints returns the constraints that no longer refuse all that they did. The comparison
// covers all relationships, so it cannot see that more of them can now be stored.
func weakenedConstraints(before, after *source) (edits []*accessEdit) {
	for _, t := range before.schema.Types() {
		for _, c := range t.Constraints {
			later := after.schema.Type(t.Name)
			if later == nil || stillHolds(c, later) {
				continue
			}
			name := t.Name + "#" + c.Name
			current, exists := after.constraints[name]
			at := current.at
			if !exists {
				at = before.constraints[name].at
			}
			e := undecidedAt(name, at)
			e.InOld = !exists
			e.Before = c.String()
			e.After = current.text
			e.Message = fmt.Sprintf("the constraint %s is removed or weakened, so relationships that it refused may grant access", name)
			edits = append(edits, e)
		}
	}
	return edits
}

// stillHolds reports whether the constraints of a later type, under any names, demand as much of the
// relations that remain.
func stillHolds(c *schema.Constraint, later *schema.Type) bool {
	isDemanded := func(names ...string) bool {
		return slices.ContainsFunc(later.Constraints, func(other *schema.Constraint) bool {
			lacks := func(name string) bool { return !slices.Contains(other.Relations, later.Relation(name)) }
			return other.Kind == c.Kind && !slices.ContainsFunc(names, lacks)
		})
	}
	remaining := slices.DeleteFunc(slices.Clone(c.Relations), func(r *schema.Relation) bool { return later.Relation(r.Name) == nil })
	if c.Kind != schema.Exclusive {
		return len(remaining) == 0 || isDemanded(remaining[0].Name)
	}
	for i, r := range remaining {
		for _, other := range remaining[:i] {
			if !isDemanded(r.Name, other.Name) {
				return false
			}
		}
	}
	return true
}

// weakenedStatements returns the properties that promise less, and the assumptions that take more for granted.
func weakenedStatements(before, after *source) (edits []*accessEdit) {
	for _, w := range property.Weakenings(before.properties, after.properties) {
		s := w.Statement
		var e *accessEdit
		if w.IsAdded {
			e = undecidedAt(s.Type, after.placers[s.File](s.Pos.Line, s.Pos.Column))
			e.After = s.Text
		} else {
			e = undecidedAt(s.Type, before.placers[s.File](s.Pos.Line, s.Pos.Column))
			e.InOld = true
			e.Before = s.Text
		}
		e.Message = w.Message
		edits = append(edits, e)
	}
	return edits
}

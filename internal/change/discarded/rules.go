package discarded

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Role is what the relationships of a relation do to access.
type Role uint8

// The roles.
const (
	Unknown Role = iota // the schema lacks the relation
	Grants
	Bans
	Mixed // either, depending on other relationships
)

type name struct{ typeName, relation string }

// plainName drops what a compiled model adds to its names: a prefix, and a colon after a direct relation.
func plainName(r *schema.Relation) name {
	typeName := r.Type.Name[strings.LastIndexByte(r.Type.Name, ':')+1:]
	return name{typeName, strings.TrimSuffix(r.Name, ":")}
}

// Rules has the roles of a schema or of a store's model, by the names that users write.
type Rules struct {
	roles       map[name]Role
	notAccess   map[name]bool
	constrained map[name]bool // also a type, without a relation
}

// NewRules analyzes a schema.
func NewRules(s *schema.Schema) *Rules {
	rules := &Rules{roles: map[name]Role{}, notAccess: map[name]bool{}, constrained: map[name]bool{}}
	subtracted := effect.Subtracted(s)
	bans := effect.Bans(s)
	undeclared := gain.UndeclaredBans(s)
	// A permission that is only subtracted may be access all the same, as "edit" is in "listed - edit".
	mayBeAccess := func(r *schema.Relation) bool {
		return len(undeclared) > 0 && slices.ContainsFunc(effect.Dependents(s, []string{r.String()}), func(d *schema.Relation) bool { return undeclared[d] })
	}
	for _, r := range s.Relations() {
		switch n := plainName(r); {
		case r.IsPermission():
			rules.notAccess[n] = (bans[r] && !undeclared[r]) || (subtracted[r] && gain.OnlyHoldsTuples(r))
		case !subtracted[r]:
			rules.roles[n] = Grants
		case bans[r] && !mayBeAccess(r):
			rules.roles[n] = Bans
		default:
			rules.roles[n] = Mixed
		}
	}
	for _, t := range s.Types() {
		for _, c := range t.Constraints {
			rules.constrained[name{typeName: t.Name}] = true
			for _, r := range c.Relations {
				rules.constrained[plainName(r)] = true
			}
		}
	}
	return rules
}

// Role returns the role of a relationship's relation.
func (rules *Rules) Role(r engine.Relationship) Role {
	return rules.roles[name{r.Resource.Type, r.Relation}]
}

// IsAccess is false for a permission that only says who is banned, or who is in a group that can be.
func (rules *Rules) IsAccess(typeName, permission string) bool {
	return !rules.notAccess[name{typeName, permission}]
}

// MayViolate reports whether a constraint could refuse an update. Any new relationship can be the
// first of a resource that needs another.
func (rules *Rules) MayViolate(r engine.Relationship, deletes bool) bool {
	if deletes {
		return rules.constrained[name{r.Resource.Type, r.Relation}]
	}
	return rules.constrained[name{typeName: r.Resource.Type}]
}

// KindOf returns the kind of a change.
func (rules *Rules) KindOf(c store.Change) Kind {
	action := effect.Add
	switch c.Op {
	case store.Delete:
		action = effect.Remove
	case store.Touch:
		action = effect.Replacing(c.Before, c.Relationship.Trait)
	}
	switch role := rules.Role(c.Relationship); {
	case action == effect.Replace:
		return Unclear
	case role == Bans && action == effect.Remove:
		return Unban
	case role == Bans:
		return Ban
	case c.Op == store.Delete:
		return Delete
	case action == effect.Remove:
		return Narrow
	case role == Grants:
		return Grant
	}
	return Unclear
}

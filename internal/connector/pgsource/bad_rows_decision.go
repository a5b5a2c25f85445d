package pgsource

import (
	"encoding/json"
	"regexp"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

// A bad row says that a relationship exists, but not under which condition. It must grant nothing
// and lift no ban. What stands in for it depends only on the row and the schema, never on what Pemba
// has, so a round treats it like any other relationship.

// decision is what becomes of a bad row. Its values are stored in the table bad_rows.
type decision string

const (
	omitted       decision = "omitted"       // Pemba has no relationship for it
	unconditional decision = "unconditional" // it is stored without a caveat or expiration
	quarantined   decision = "quarantined"   // checks that depend on it cannot be decided
)

// power is what a relationship can do to the permissions that applications check.
type power struct{ grants, restricts bool }

// decide chooses for a bad row. allowsPlain says whether the schema allows it without a condition.
func decide(p power, allowsPlain bool) decision {
	switch {
	case !p.restricts:
		return omitted
	case !p.grants && allowsPlain:
		return unconditional
	}
	return quarantined
}

// standIn returns the decision for a bad row with these ids, and the relationship to store. That is
// nil for an omitted row, and for a quarantined one that has no placeholder.
func (s *Source) standIn(v *row, ids engine.Relationship) (decision, *engine.Relationship) {
	plain := s.lasting(ids, "")
	switch d := decide(s.powerOf(ids), plain != nil); d {
	case unconditional:
		// With request = member - view, the viewers look like a ban, although applications check view.
		if placeholder := s.placeholder(v, ids); placeholder != nil && s.addsToPermission(sourcestate.KindOf(&ids)) {
			return quarantined, placeholder
		}
		return d, plain
	case quarantined:
		return d, s.placeholder(v, ids)
	default:
		return d, nil
	}
}

func (s *Source) powerOf(ids engine.Relationship) power {
	if s.unreachable(ids) {
		return power{}
	}
	g := sourcestate.KindOf(&ids)
	restricts := s.excluding[effect.Kind(g)]
	return power{grants: !restricts || !s.onlyBans(g), restricts: restricts}
}

// endOfTime stands for no expiration in a relation that requires one.
var endOfTime = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// lasting returns a relationship that has no context and does not expire, or nil if the schema allows none.
func (s *Source) lasting(r engine.Relationship, caveat string) *engine.Relationship {
	if caveat != "" {
		r.Trait = &engine.Trait{Caveat: caveat}
	}
	if s.validate(r) == nil {
		return &r
	}
	r.Trait = &engine.Trait{Caveat: caveat, Expires: endOfTime}
	if !s.feedsStore() && s.validate(r) == nil {
		return &r
	}
	return nil
}

// shortCircuit matches what lets CEL reach a result although a parameter is missing.
var shortCircuit = regexp.MustCompile(`\|\||&&|\?|\.(all|exists|exists_one|filter|map)\(`)

// placeholder returns a relationship whose caveat lacks a parameter that the row was to supply, or
// nil if the relation has no such caveat. Checks, lookups and permission sets of every release treat
// it as undecided, both where it grants and where it is subtracted. Unlike the placeholder of an
// import, it needs no change of the schema, which a source may not write.
func (s *Source) placeholder(v *row, ids engine.Relationship) *engine.Relationship {
	relation := s.relation(sourcestate.KindOf(&ids))
	if relation == nil {
		return nil
	}
	supplied := v.parameters()
	for _, a := range relation.Allowed {
		if a.Caveat == nil || !slices.ContainsFunc(supplied, a.Caveat.Program.Uses) {
			continue
		}
		// The row's own caveat may reach a result, which then holds for every value. Another must not.
		if !v.hasOnly(a.Caveat) && shortCircuit.MatchString(a.Caveat.Program.Canonical()) {
			continue
		}
		if r := s.lasting(ids, a.Caveat.Name); r != nil {
			return r
		}
	}
	return nil
}

// parameters returns the names in the contexts of a row and its duplicates.
func (v *row) parameters() (names []string) {
	for _, text := range append([]string{v.context}, v.contexts...) {
		var context map[string]json.RawMessage
		_ = json.Unmarshal([]byte(text), &context) // only an object has names
		for name := range context {
			names = append(names, name)
		}
	}
	return names
}

// hasOnly reports whether a row and all its duplicates name a caveat.
func (v *row) hasOnly(c *schema.Caveat) bool {
	return v.caveat == c.Name && !slices.ContainsFunc(v.caveats, func(name string) bool { return name != c.Name })
}

// onlyBans reports whether adding a relationship of a kind can grant nothing, under any model.
func (u usage) onlyBans(g sourcestate.Kind) bool {
	for _, other := range u.others {
		if !other.onlyBans(g) {
			return false
		}
	}
	if u.cautious != nil {
		u = *u.cautious
	}
	return u.roles[u.relation(g)]&grants == 0
}

// addsToPermission reports whether a permission contains a relation, although that one may only be subtracted.
func (u usage) addsToPermission(g sourcestate.Kind) bool {
	r := u.relation(g)
	if own := u.schema.Relation(g.Type, g.Relation); own != nil && own != r { // in a store, that names the stored relation
		if _, isAlias := own.Expr.(*schema.Ref); isAlias {
			r = own
		}
	}
	return slices.ContainsFunc(u.uses[r], func(x use) bool { return !x.inverted })
}

// unreachable reports whether a relationship only concerns an id that no check can name.
func (s *Source) unreachable(r engine.Relationship) bool {
	// In a store, an id can be too long for a resource, but not for the subject of a link to it.
	unnamed := func(o engine.Object) bool {
		return s.checkKey(sourcestate.Kind{SubjectType: o.Type}, key{subject: o.ID}) != nil
	}
	return unnamed(r.Resource) || (!r.Subject.IsWildcard() && !s.links[effect.KindOf(&r)] && unnamed(r.Subject.Object))
}

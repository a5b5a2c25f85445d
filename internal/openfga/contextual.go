package openfga

import (
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
)

// hiddenExclusions returns the tuples that must take precedence over a question's contextual ones.
//
// The engine sees one tuple for each key: the first contextual one. OpenFGA considers all tuples
// of a wildcard, a userset or a parent, including the stored one. So that a false condition does
// not lift a ban that OpenFGA applies, the strongest tuple counts wherever such a key can exclude.
func (v *View) hiddenExclusions(q *Question) ([]engine.Relationship, error) {
	if !slices.ContainsFunc(q.contextual, func(r engine.Relationship) bool { return r.Trait != nil }) {
		return nil, nil
	}
	traits := map[engine.Relationship][]*engine.Trait{}
	for _, r := range q.contextual {
		traits[r.Key()] = append(traits[r.Key()], r.Trait)
	}
	var hidden []engine.Relationship
	for r, candidates := range traits {
		if candidates[0] == nil {
			continue
		}
		stored, found, err := v.Reader().Find(r.Resource, r.Relation, r.Subject)
		if err != nil {
			return nil, err
		}
		plain := SharedPrefix.Plain(r)
		if found && engine.Conforms(v.model.Direct(plain.Resource.Type, plain.Relation), &r.Subject, stored) {
			candidates = append(candidates, stored)
		}
		if len(candidates) == 1 {
			continue
		}
		r.Trait = v.strongest(candidates, q.values)
		if r.Trait != candidates[0] {
			hidden = append(hidden, r)
		}
	}
	if len(hidden) == 0 {
		return nil, nil
	}
	excluding := v.excluding()
	return slices.DeleteFunc(hidden, func(r engine.Relationship) bool { return !excluding[effect.KindOf(&r)] }), nil
}

// strongest returns the first trait that holds, else one that cannot be evaluated, else the first.
func (v *View) strongest(traits []*engine.Trait, values map[string]any) *engine.Trait {
	best := traits[0]
	for _, t := range traits {
		if t == nil {
			return nil
		}
		verdict, _, err := v.model.Schema.Caveat(t.Caveat).Program.Evaluate(t.Context, values)
		switch {
		case err != nil || verdict == schema.Unknown:
			best = t
		case verdict == schema.True:
			return t
		}
	}
	return best
}

// excludingSets returns the kinds of wildcards, usersets and parents that can revoke access.
func excludingSets(s *schema.Schema) map[effect.Kind]bool {
	m := effect.Model{Schemas: []*schema.Schema{s}}
	kinds := m.Excluding()
	for _, k := range m.Contextual() { // all but usersets and parents
		if !k.Wildcard {
			delete(kinds, k)
		}
	}
	return kinds
}

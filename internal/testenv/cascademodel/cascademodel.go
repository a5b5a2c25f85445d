// Package cascademodel is the reference for cascading deletes in tests.
package cascademodel

import (
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// Deleted returns whether a cascade through some relations, as TYPE#RELATION, deletes a
// relationship. It is quadratic, and ignores expirations.
func Deleted(all []engine.Relationship, root engine.Object, relations ...string) func(engine.Relationship) bool {
	links := slices.DeleteFunc(slices.Clone(all), func(r engine.Relationship) bool {
		return r.Resource == root || !slices.Contains(relations, r.Resource.Type+"#"+r.Relation)
	})
	deleted := map[engine.Object]bool{root: true}
	for _, inherited := range []bool{true, false} { // first deletion spreads to the children, then survival
		for range links {
			for _, r := range links {
				if deleted[r.Subject.Object] == inherited {
					deleted[r.Resource] = inherited
				}
			}
		}
	}
	return func(r engine.Relationship) bool { return deleted[r.Resource] || deleted[r.Subject.Object] }
}

package fgamodel

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Declarations maps "type T", "relation T#R" and "condition C" to texts that differ between
// two models if the declarations do.
func (m *Model) Declarations() map[string]string {
	all := map[string]string{}
	for name, t := range m.definitions {
		all["type "+name] = ""
		for relation, x := range t.GetRelations() {
			all["relation "+name+"#"+relation] = rewriteText(x, allowedText(t, relation))
		}
	}
	for _, c := range m.Schema.Caveats() {
		all["condition "+c.Name] = parametersText(c) + c.Program.Canonical()
	}
	return all
}

// SameTuples reports whether two versions of a stored relation certainly allow the same tuples.
func SameTuples(a, b *schema.Relation) bool {
	return a.Declaration() == b.Declaration() && slices.EqualFunc(a.Allowed, b.Allowed, func(x, y *schema.Allowed) bool {
		return parametersText(x.Caveat) == parametersText(y.Caveat)
	})
}

func parametersText(c *schema.Caveat) string {
	if c == nil {
		return ""
	}
	var b strings.Builder
	for _, p := range c.Params {
		b.WriteString(p.Name + ": " + p.Type.String() + ", ")
	}
	return b.String()
}

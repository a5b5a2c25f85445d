package schemapart

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Complete compiles a text with placeholders for the definitions and caveats that it refers
// to and lacks. own selects all but the placeholders. The result can validate relationships,
// except the context of a missing caveat, but cannot answer checks that reach a placeholder.
func Complete(text string, o schema.Options) (s *schema.Schema, own Names, err error) {
	lenient := o
	lenient.Lenient = true
	part, err := schema.Compile(text, lenient)
	if err != nil {
		return nil, nil, err
	}
	s, err = schema.Compile(text+placeholders(part), o)
	return s, func(name string) bool { return defines(part, name) }, err
}

func placeholders(part *schema.Schema) string {
	types := map[string]map[string]bool{}
	caveats := map[string]bool{}
	for _, r := range part.Relations() {
		for _, a := range r.Allowed {
			if a.Caveat != nil && !defines(part, a.Caveat.Name) {
				caveats[a.Caveat.Name] = true
			}
			if defines(part, a.Type.Name) {
				continue
			}
			if types[a.Type.Name] == nil {
				types[a.Type.Name] = map[string]bool{}
			}
			if a.Relation != nil {
				types[a.Type.Name][a.Relation.Name] = true
			}
		}
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(caveats)) {
		fmt.Fprintf(&b, "\ncaveat %s(unknown bool) { unknown }", name)
	}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		fmt.Fprintf(&b, "\ndefinition %s {\n", name)
		for _, member := range slices.Sorted(maps.Keys(types[name])) {
			fmt.Fprintf(&b, "permission %s = nil\n", member)
		}
		b.WriteString("}")
	}
	return b.String()
}

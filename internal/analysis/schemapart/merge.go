package schemapart

import (
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Part is the result of Complete.
type Part struct {
	Schema  *schema.Schema // with placeholders for what it lacks
	Defines Names
}

// Lacks returns the names of the placeholders.
func (p Part) Lacks() (names []string) {
	for _, t := range p.Schema.Types() {
		names = append(names, t.Name)
	}
	for _, c := range p.Schema.Caveats() {
		names = append(names, c.Name)
	}
	return slices.DeleteFunc(names, p.Defines)
}

// Merge compiles the declarations of several parts together, without the statements outside all
// definitions. Of two with one name, it takes the first.
func Merge(parts []Part, caveats schema.CaveatCompiler) (*schema.Schema, error) {
	flags := map[string]bool{}
	var blocks []string
	for i, part := range parts {
		texts, err := declarations(part.Schema)
		if err != nil {
			return nil, err
		}
		isFirst := func(name string) bool {
			return part.Defines(name) && !slices.ContainsFunc(parts[:i], func(earlier Part) bool { return earlier.Defines(name) })
		}
		needed, own := collect(part.Schema, isFirst, texts)
		blocks = append(blocks, own...)
		for _, flag := range needed {
			flags["use "+flag] = true
		}
	}
	text := strings.Join(append(slices.Sorted(maps.Keys(flags)), blocks...), "\n")
	return schema.Compile(text, schema.Options{Caveats: caveats})
}

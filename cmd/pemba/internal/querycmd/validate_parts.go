package querycmd

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
)

// schemaPart is a schema file that is valid apart from the definitions and caveats that it lacks.
type schemaPart = schemapart.Part

// schemaParts holds the schema files of one run, by path.
type schemaParts map[string]schemaPart

// readSchemaParts leaves out the files with other errors, which their own reports show.
func readSchemaParts(files []inputFile) schemaParts {
	parts := schemaParts{}
	for _, f := range files {
		if extension(f.path) != ".zed" {
			continue
		}
		text, err := textfile.ReadFile(f.path)
		if err != nil {
			continue
		}
		completed, defines, err := cli.CompilePart(f.path, string(text))
		if err == nil {
			parts[f.path] = schemaPart{Schema: completed, Defines: defines}
		}
	}
	return parts
}

// unresolved returns an error for each type, relation or caveat that a part uses and no file defines.
func (parts schemaParts) unresolved(path string) []outcome {
	var outcomes []outcome
	for _, r := range parts[path].Schema.Relations() {
		for _, allowed := range r.Allowed {
			missing := parts.missing(allowed)
			if missing == "" {
				continue
			}
			failure := fmt.Sprintf("%s uses %s, which no validated schema defines; if only the server has it, add a .zed file that defines it", r, missing)
			o := outcome{at: validationfile.Place{File: path}, failure: failure}
			if !cli.HasImports(parts[path].Schema.Source()) { // else the position may be in another file
				o.at.Line = allowed.Pos.Line
				o.at.Column = allowed.Pos.Column
			}
			outcomes = append(outcomes, o)
		}
	}
	return outcomes
}

// missing names what no file defines of a subject type, or returns "".
func (parts schemaParts) missing(allowed *schema.Allowed) string {
	name := allowed.Type.Name
	definers := parts.defining(name)
	hasRelation := func(s *schema.Schema) bool { return s.Relation(name, allowed.Relation.Name) != nil }
	switch {
	case len(definers) == 0:
		return fmt.Sprintf("the type %q", name)
	case allowed.Relation != nil && !slices.ContainsFunc(definers, hasRelation):
		return fmt.Sprintf("the relation %q", name+"#"+allowed.Relation.Name)
	case allowed.Caveat != nil && len(parts.defining(allowed.Caveat.Name)) == 0:
		return fmt.Sprintf("the caveat %q", allowed.Caveat.Name)
	}
	return ""
}

// defining returns the schemas that define a type or caveat themselves.
func (parts schemaParts) defining(name string) []*schema.Schema {
	var found []*schema.Schema
	for _, part := range parts {
		if part.Defines(name) {
			found = append(found, part.Schema)
		}
	}
	return found
}

package pembaapi

import (
	"path"
	"strings"

	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/schema"
)

// toPermission takes TYPE#NAME, in which a star stands for any text. A pattern without a type has all types.
func toPermission(text string) (accessdiff.Name, error) {
	typeName, name, hasType := strings.Cut(text, "#")
	if !hasType && strings.Contains(text, "*") {
		return accessdiff.Name{Type: "*", Relation: text}, nil
	}
	if typeName == "" || name == "" {
		return accessdiff.Name{}, apiconv.Invalid("permission %.200q: expected TYPE#NAME, such as document#view, or a pattern, such as can_* or *#view", text)
	}
	return accessdiff.Name{Type: typeName, Relation: name}, nil
}

// expandPatterns replaces the patterns of c.Permissions by the permissions of some schemas that they
// match, under the names that the caller knows. in is nil for the main schema.
func expandPatterns(c *accessdiff.Comparison, in *openfga.State, schemas ...*schema.Schema) error {
	var all []accessdiff.Name
	seen := map[accessdiff.Name]bool{}
	for _, given := range c.Permissions {
		names := []accessdiff.Name{given}
		if strings.Contains(given.String(), "*") {
			names = matchingPermissions(c, given, in, schemas)
		}
		if len(names) == 0 { // an empty list would select everything
			return apiconv.Invalid("the pattern %.200q matches no permission of the compared types: check its spelling, or name a relation as TYPE#NAME", given.String())
		}
		for _, name := range names {
			if !seen[name] {
				seen[name] = true
				all = append(all, name)
			}
		}
	}
	c.Permissions = all
	return nil
}

func matchingPermissions(c *accessdiff.Comparison, pattern accessdiff.Name, in *openfga.State, schemas []*schema.Schema) (names []accessdiff.Name) {
	for _, s := range schemas {
		for _, t := range s.Types() {
			typeName := in.PlainType(t.Name)
			isCompared := (c.Visible == nil || c.Visible(typeName)) && (c.Resource.Type == "" || c.Resource.Type == typeName)
			if !isCompared || !matchesStars(pattern.Type, typeName) {
				continue
			}
			for _, r := range t.Members {
				if r.IsPermission() && matchesStars(pattern.Relation, r.Name) {
					names = append(names, accessdiff.Name{Type: typeName, Relation: r.Name})
				}
			}
		}
	}
	return names
}

// onlyStars takes the meaning from the other characters of path.Match. No name has a space.
var onlyStars = strings.NewReplacer("/", " ", `\`, `\\`, "?", `\?`, "[", `\[`)

func matchesStars(pattern, name string) bool {
	matches, _ := path.Match(onlyStars.Replace(pattern), strings.ReplaceAll(name, "/", " ")) // the pattern is valid
	return matches
}

package schemacmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// parseRenames parses the values of --rename.
func parseRenames(texts []string) ([]*pembav1.ProposedMove, error) {
	var renames []*pembav1.ProposedMove
	for _, text := range texts {
		m, err := store.ParseRename(text)
		if err != nil {
			return nil, cli.Usagef("--rename: %v", err)
		}
		renames = append(renames, relationshipcmd.ProposedMove(m))
	}
	return renames, nil
}

// renameLines returns what a review says about renames.
func renameLines(review *consolev1.ReviewSchemaResponse) (lines []string) {
	for _, r := range review.GetRenames() {
		lines = append(lines, fmt.Sprintf("rename %s: %s to move", r.GetRename(), humanize.Count(int(r.GetRelationships()), "relationship")))
	}
	for _, refusal := range review.GetRenameRefusals() {
		lines = append(lines, "refused: "+refusal)
	}
	return append(lines, renameHints(review)...)
}

// renameHints mentions --rename for each relation in use that is removed from a type that gains one.
func renameHints(review *consolev1.ReviewSchemaResponse) (hints []string) {
	const hint = "hint: if this is a rename, keep the relationships with --rename "
	renames := slices.Clone(review.GetSuggestedRenames())
	if len(renames) > 0 {
		hints = append(hints, hint+strings.Join(renames, " --rename "))
	}
	for _, r := range review.GetRenames() {
		renames = append(renames, r.GetRename())
	}
	added := map[string][]string{} // by type
	for _, c := range review.GetChanges() {
		if c.Kind == consolev1.SchemaChange_KIND_RELATION_ADDED {
			added[c.Definition] = append(added[c.Definition], c.Name)
		}
	}
	for _, c := range review.GetChanges() {
		if c.Kind != consolev1.SchemaChange_KIND_RELATION_REMOVED || len(c.Obstacles) == 0 || len(added[c.Definition]) == 0 {
			continue
		}
		old := c.Definition + "#" + c.Name + "="
		if !slices.ContainsFunc(renames, func(r string) bool { return strings.HasPrefix(r, old) }) {
			hints = append(hints, hint+old+"NEW, where NEW is "+strings.Join(added[c.Definition], " or "))
		}
	}
	return hints
}

package datacmd

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/plural"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/store"
)

// parseRenames parses the values of --rename.
func parseRenames(texts []string) ([]*pembav1.ProposedMove, error) {
	var renames []*pembav1.ProposedMove
	for _, text := range texts {
		m, err := store.ParseRename(text)
		if err != nil {
			return nil, cli.Usagef("--rename: %v", err)
		}
		renames = append(renames, proposedMove(m))
	}
	return renames, nil
}

func proposedMove(m store.Move) *pembav1.ProposedMove {
	return &pembav1.ProposedMove{ResourceType: m.Type, From: m.From, To: m.To, Subjects: m.Subjects}
}

// renameLines returns what a review says about renames.
func renameLines(review *consolev1.ReviewSchemaResponse) (lines []string) {
	for _, r := range review.GetRenames() {
		lines = append(lines, fmt.Sprintf("rename %s: %s to move", r.GetRename(), plural.Count(int(r.GetRelationships()), "relationship")))
	}
	for _, refusal := range review.GetRenameRefusals() {
		lines = append(lines, "refused: "+refusal)
	}
	if suggested := review.GetSuggestedRenames(); len(suggested) > 0 {
		lines = append(lines, renameHint(suggested))
	}
	return lines
}

func renameHint(suggested []string) string {
	return "hint: if this is a rename, keep the relationships with --rename " + strings.Join(suggested, " --rename ")
}

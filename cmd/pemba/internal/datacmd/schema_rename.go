package datacmd

import (
	"context"
	"fmt"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/plural"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/store"
)

func renameFlag(c *cobra.Command, renames *[]string) {
	c.Flags().StringArrayVar(renames, "rename", nil, "rename a relation together with its relationships, as `TYPE#OLD=NEW`; repeatable")
}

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

// replaceSchema writes a schema. If it is refused, it suggests the renames that may be missing.
func replaceSchema(ctx context.Context, a *cli.App, cl *cli.Client, text, reason string, renames []string) (written *v1.ZedToken, err error) {
	switch {
	case len(renames) > 0:
		var r *pembav1.RenameRelationsResponse
		r, err = pembav1.NewMoveServiceClient(cl.Conn).RenameRelations(ctx, &pembav1.RenameRelationsRequest{SchemaText: text, Renames: renames, Reason: reason})
		if written = r.GetWrittenAt(); err == nil {
			a.Note("moved %s", plural.Count(int(r.GetMoved()), "relationship"))
		}
	case reason != "":
		written, err = writeSchemaFor(ctx, cl, text, reason)
	default:
		var r *v1.WriteSchemaResponse
		r, err = cl.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: text})
		written = r.GetWrittenAt()
	}
	if cli.IsCode(err, codes.InvalidArgument) || cli.IsCode(err, codes.FailedPrecondition) {
		review, _ := cl.Tools.ReviewSchema(ctx, &consolev1.ReviewSchemaRequest{SchemaText: text, Renames: renames}) // other servers lack the call
		if suggested := review.GetSuggestedRenames(); len(suggested) > 0 {
			a.Note("%s", renameHint(suggested))
		}
	}
	return written, err
}

package datacmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/schema"

	"github.com/pemba-authz/pemba/server/store"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/plural"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func bulkDeleteCommand(a *cli.App) *cobra.Command {
	var yes bool
	var dry dryRun
	var count int64
	var subject string
	var mustMatch, mustNotMatch []string
	c := &cobra.Command{
		Use:   "bulk-delete " + filterArgs,
		Short: "Delete all relationships that match",
		Long: fmt.Sprintf(`Counts the relationships that match and have not expired, and deletes them once that is
confirmed: by a "y" on a terminal, by --count with their number, or by --yes. Up to
%d are deleted atomically; larger deletes use several transactions, grants before exclusions.

@SUBJECT_TYPE:ID selects the relationships of a subject, on resources of all types. To delete an
object both as resource and as subject, use delete-object.`, store.MaxDelete),
		Example: "  pemba relationship bulk-delete document:plan --count 3\n  pemba relationship bulk-delete @user:bo --dry-run",
		Args:    cli.RangeArgs(1, 3, filterArgs),
		RunE: func(c *cobra.Command, args []string) error {
			f, err := filterOf(args, subject)
			if err != nil {
				return err
			}
			if err := checkPrefix(f.text); err != nil {
				return err
			}
			conditions, err := preconditions(mustMatch, mustNotMatch)
			if err != nil {
				return err
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				if err := checkPreconditions(c.Context(), cl, conditions); err != nil {
					return err
				}
				n, err := confirmDeletion(a, c, cl, f, count, yes || dry.enabled)
				if err != nil {
					return err
				}
				conditions, err = spellPreconditions(c.Context(), cl, conditions)
				if err != nil {
					return err
				}
				if dry.enabled {
					a.Note("%s would be deleted", plural.Count(int(n), "relationship"))
					return dry.write(c.Context(), a, cl, &pembav1.ProposedWrite{Deletes: spellings(f.RelationshipFilter, false), Preconditions: conditions})
				}
				return deleteMatching(c.Context(), a, cl, f, conditions, n)
			})
		},
		ValidArgsFunction: a.CompleteQuestion(cli.ObjectArg, cli.RelationArg, cli.SubjectArg),
	}
	cli.YesOrForceFlag(c, &yes)
	c.Flags().Int64Var(&count, "count", 0, "delete only if exactly this many match")
	c.Flags().StringVar(&subject, "subject-filter", "", "select by subject, as SUBJECT_TYPE[:ID[#RELATION]], without naming a relation")
	preconditionFlags(c, &mustMatch, &mustNotMatch)
	dry.declare(c)
	cli.SuspendFlag(c)
	return c
}

// confirmDeletion counts what matches and makes sure that the user means it.
func confirmDeletion(a *cli.App, c *cobra.Command, cl *cli.Client, f filter, count int64, yes bool) (int64, error) {
	var n int64
	for _, err := range matching(c.Context(), cl, f, "") {
		if err != nil {
			return 0, err
		}
		n++
	}
	if n == 0 {
		if err := checkMatchable(c.Context(), cl, "", "", f.RelationshipFilter, "@"); err != nil {
			return 0, err
		}
	}
	return n, confirmCount(a, c, fmt.Sprintf("%s match %s", plural.Count(int(n), "relationship"), f.text), n, count, yes)
}

// confirmCount makes sure that the user means to delete n things, which what describes.
func confirmCount(a *cli.App, c *cobra.Command, what string, n, count int64, yes bool) error {
	switch {
	case c.Flags().Changed("count"):
		if n != count {
			return &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("%s, but --count is %d: nothing was deleted", what, count)}
		}
	case yes || n == 0:
	case cli.IsTerminal(a.Stdin) && cli.IsTerminal(a.Stderr):
		return askToDelete(a, what)
	default:
		return cli.Usagef("%s: confirm with --count %d or --yes", what, n)
	}
	return nil
}

func askToDelete(a *cli.App, what string) error {
	a.Note("%s. Delete? [y/N]", what)
	answer, err := bufio.NewReader(a.Stdin).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if strings.TrimSpace(strings.ToLower(answer)) != "y" {
		return errors.New("nothing was deleted")
	}
	return nil
}

// deleteMatching shows the progress of a delete of about n relationships.
func deleteMatching(ctx context.Context, a *cli.App, cl *cli.Client, f filter, conditions []*v1.Precondition, n int64) error {
	bar := a.Progress(n, "deleting")
	defer bar.Finish()
	request := &v1.DeleteRelationshipsRequest{RelationshipFilter: f.RelationshipFilter, OptionalPreconditions: conditions}
	call, cancel := context.WithCancel(withEncodedIDs(ctx, f.RelationshipFilter, false))
	defer cancel()
	w, err := cl.StartBulk(call, &pembav1.WriteBulkOptions{Delete: request})
	if cli.IsCode(err, codes.Unimplemented) || err == nil && ignoredEncodedIDs(call, w.Header()) {
		if err := checkLiteralDelete(ctx, cl, f); err != nil {
			return err
		}
	}
	if cli.IsCode(err, codes.Unimplemented) {
		if s, err := cl.Schema(ctx); n > store.MaxDelete && f.OptionalRelation == "" && (err != nil || len(effect.Model{Schemas: []*schema.Schema{s}}.Excluding()) > 0) {
			return cli.Refusedf("a server before 0.4.0 may delete exclusions before grants: upgrade it, or delete one relation at a time, grants first")
		}
		r, err := cl.Permissions.DeleteRelationships(ctx, request)
		bar.Finish()
		if err != nil {
			return err
		}
		return printDeleted(a, deletedJSON{cl.Number(ctx, r.GetDeletedAt().GetToken()), int64(r.RelationshipsDeletedCount)})
	} else if err != nil {
		return err
	}
	var ranges revisionList
	done, err := w.Run(nil, func(r *pembav1.WriteBulkResponse) {
		bar.Set(int64(r.Written), max(n, int64(r.Written)))
		ranges.add(r.Revision)
	})
	bar.Finish()
	if err != nil {
		ranges.noteUndo(a, "delete", err)
	} else if done.Transactions > 1 {
		a.Note("the delete took %d transactions; to revert it: pemba relationship undo %s", done.Transactions, rangesText(ranges...))
	}
	if err == nil {
		if err := printDeleted(a, deletedJSON{fmt.Sprint(done.Revision), int64(done.Written)}); err != nil {
			return err
		}
		return a.CheckChange(ctx, cl, cli.Change{Large: done.Transactions > 1, Writes: func(resourceType, relation string) bool {
			return cmp.Or(f.ResourceType, resourceType) == resourceType && cmp.Or(f.OptionalRelation, relation) == relation
		}})
	}
	a.NoteSuspension(ctx, cl)
	switch {
	case cli.OutcomeUnknown(err):
		return fmt.Errorf("stopped after at least %s; run the command again to continue: %w", plural.Count(int(done.Written), "deletion"), err)
	case done.Written > 0:
		return fmt.Errorf("stopped after %s, the last at revision %d: %w", plural.Count(int(done.Written), "deletion"), done.Revision, err)
	}
	return err
}

// deletedJSON is what a bulk deletion answers with.
type deletedJSON struct {
	Revision string `json:"revision"` // the last
	Deleted  int64  `json:"deleted"`
}

func printDeleted(a *cli.App, d deletedJSON) error {
	return a.One([]string{"revision", "deleted"}, cli.Item{
		Text:  fmt.Sprintf("revision %s: %d deleted", d.Revision, d.Deleted),
		Cells: []string{d.Revision, fmt.Sprint(d.Deleted)},
		Value: d,
	})
}

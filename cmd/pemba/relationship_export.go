package main

import (
	"context"
	"errors"
	"io"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/backup"
)

func exportCommand(a *app) *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:   "export [FILE]",
		Short: "Print all relationships of a revision",
		Long: `Prints every stored relationship that has not expired, in the text form, or in the format
of -o; import reads them all. A FILE is written completely or not at all.`,
		Example: "  pemba relationship export relationships.txt\n  pemba relationship export -o jsonl",
		Args:    between(0, 1, "at most one FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withClientAt(c.Context(), at, func(cl *client, at string) error {
				if len(args) == 0 {
					return a.export(c.Context(), cl, at)
				}
				return backup.Whole(args[0], func(f io.Writer) error {
					into := *a
					into.stdout = f
					return into.export(c.Context(), cl, at)
				})
			})
		},
	}
	atFlag(c, &at)
	return c
}

func (a *app) export(ctx context.Context, cl *client, at string) error {
	stored, err := cl.schemaText(ctx, at) // and the revision, which exports do not tell
	if err != nil {
		return err
	}
	var bar *progress
	if !isTerminal(a.stdout) { // else the relationships themselves show it
		bar = a.progress(-1, "exporting")
	}
	defer bar.finish()
	p := a.list(relationshipColumns...)
	for r, err := range cl.exported(ctx, stored.readAt) {
		if err != nil {
			return err
		}
		if err := p.add(relationshipItem(r)); err != nil {
			return err
		}
		bar.add(1)
	}
	if err := p.close(); err != nil {
		return err
	}
	bar.finish()
	a.note("exported %s at revision %s", counted(p.items, "relationship"), cl.number(ctx, stored.readAt))
	return nil
}

// exported gives all relationships of a revision.
func (c *client) exported(ctx context.Context, at string) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := c.permissions.ExportBulkRelationships(ctx, &v1.ExportBulkRelationshipsRequest{Consistency: consistencyAt(at)})
		for err == nil {
			var page *v1.ExportBulkRelationshipsResponse
			page, err = stream.Recv()
			for _, r := range page.GetRelationships() {
				if !yield(relationshipFrom(r), nil) {
					return
				}
			}
		}
		if !errors.Is(err, io.EOF) {
			yield(engine.Relationship{}, err)
		}
	}
}

package relationshipcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func storeResumeCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume",
		Short: "Resume a suspended or stale imported store",
		Long: `Removes the staleness limit that "pemba import openfga --follow" has set. With --force, it also
resumes a store whose copy is incomplete, and which may therefore have a grant without its ban.
End the import first.`,
		Example: "  pemba openfga store resume --store docs",
		Args:    cli.ExactArgs(0, ""),
	}
	withStore := inStore(a, c)
	force := c.Flags().Bool("force", false, "resume even an incomplete copy")
	c.RunE = func(c *cobra.Command, _ []string) error {
		return withStore(func(cl *cli.Client, id string) error {
			d, err := cl.Stores.DescribeStore(c.Context(), &pembav1.DescribeStoreRequest{StoreId: id})
			if err != nil {
				return err
			}
			if why := d.GetImportState().GetSuspended(); why != "" && !*force {
				return cli.Refusedf("store %s may grant what its source denies: %s; finish the import or delete, or pass --force", id, why)
			}
			r := &pembav1.ImportChangesRequest{StoreId: id, PreviousProgress: d.GetImportProgress(), Progress: d.GetImportProgress(), State: &pembav1.ImportState{}}
			if _, err := cl.Stores.ImportChanges(c.Context(), r); err != nil {
				return err
			}
			return a.One([]string{"id"}, cli.Item{Text: "resumed " + id, Cells: []string{id}, Value: map[string]string{"id": id}})
		})
	}
	return c
}

func importStateText(s *pembav1.ImportState) string {
	switch {
	case s.GetSuspended() != "":
		return "suspended: " + s.GetSuspended()
	case s.GetStaleAt() != nil:
		return "stale at " + s.GetStaleAt().AsTime().Format(time.RFC3339)
	}
	return ""
}

package relationshipcmd

import (
	"cmp"
	"fmt"
	"os"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// OpenFGACommands takes "model plan" from the schema commands, which import this package.
func OpenFGACommands(a *cli.App, planModel *cobra.Command) *cobra.Command {
	return cli.Group("openfga", "Manage OpenFGA stores", `OpenFGA's SDKs and its CLI, fga, work with Pemba unchanged. These commands add
what they lack: explanations, plans, replacements, deletes by filter, and counting and renaming stores.
See also "pemba export openfga", and --store of "pemba watch", "pemba access diff",
"pemba relationship changes" and "pemba relationship undo".`,
		querycmd.StoreExplainCommand(a),
		cli.Group("store", "List, rename and resume stores", "", storeListCommand(a), storeRenameCommand(a), storeResumeCommand(a)),
		cli.Group("model", "Plan a new model", "", planModel),
		cli.Group("tuple", "Replace or delete tuples by a filter", "", tupleReplaceCommand(a), tupleDeleteCommand(a)),
	)
}

// inStore gives a command the flag --store. It returns a function like WithClient, which also
// finds the id of that store.
func inStore(a *cli.App, c *cobra.Command) func(f func(cl *cli.Client, storeID string) error) error {
	named := c.Flags().String("store", "", "id or name of the store (default: FGA_STORE_ID, or the only store)")
	return func(f func(*cli.Client, string) error) error {
		return a.WithClient(c.Context(), func(cl *cli.Client) error {
			id, err := cl.FindStore(c.Context(), cmp.Or(*named, os.Getenv("FGA_STORE_ID")))
			if err != nil {
				return err
			}
			return f(cl, id)
		})
	}
}

// storeJSON is a store as data.
type storeJSON struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Tuples  uint64 `json:"tuples"`
	Model   string `json:"model,omitempty"` // the id of the newest
	Created string `json:"created"`
	State   string `json:"import_state,omitempty"` // why or when it stops answering
}

func storeListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the stores, with the number of their tuples",
		Args:  cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				stores, err := cl.AllStores(c.Context())
				if err != nil {
					return err
				}
				out := a.List("id", "name", "tuples", "model", "created")
				for _, s := range stores {
					r, err := cl.Stores.DescribeStore(c.Context(), &pembav1.DescribeStoreRequest{StoreId: s.GetId()})
					if err != nil {
						return err
					}
					d := storeJSON{s.GetId(), s.GetName(), r.GetTuples(), r.GetModelId(), s.GetCreatedAt().AsTime().Format(time.RFC3339), importStateText(r.GetImportState())}
					text := fmt.Sprintf("%s %q %s", d.ID, d.Name, humanize.Count(int(d.Tuples), "tuple"))
					if d.State != "" {
						text += "; " + d.State
					}
					if err := out.Add(cli.Item{Text: text, Cells: []string{d.ID, d.Name, fmt.Sprint(d.Tuples), d.Model, d.Created}, Value: d}); err != nil {
						return err
					}
				}
				return out.Close()
			})
		},
	}
}

func storeRenameCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{Use: "rename NAME", Short: "Rename a store", Example: "  pemba openfga store rename wiki --store docs", Args: cli.ExactArgs(1, "NAME")}
	withStore := inStore(a, c)
	c.RunE = func(c *cobra.Command, args []string) error {
		return withStore(func(cl *cli.Client, id string) error {
			r := &fga.UpdateStoreRequest{StoreId: id, Name: args[0]}
			if r.Validate() != nil {
				return cli.Usagef("the name %q is not allowed: use 3 to 64 characters from A-Z a-z 0-9 . - / ^ _ & @ and spaces", r.Name)
			}
			if _, err := cl.OpenFGA.UpdateStore(c.Context(), r); err != nil {
				return err
			}
			return a.One([]string{"id", "name"}, cli.Item{
				Text: fmt.Sprintf("renamed %s to %q", id, r.Name), Cells: []string{id, r.Name}, Value: map[string]string{"id": id, "name": r.Name},
			})
		})
	}
	return c
}

package relationshipcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func OpenFGACommands(a *cli.App) *cobra.Command {
	return cli.Group("openfga", "Manage OpenFGA stores", `OpenFGA's SDKs and its CLI, fga, work with Pemba unchanged. These commands add
what they lack: explanations, plans, replacements, deletes by filter, and counting and renaming stores.
See also "pemba export openfga", and --store of "pemba watch", "pemba access diff",
"pemba relationship changes" and "pemba relationship undo".`,
		storeExplainCommand(a),
		cli.Group("store", "List, rename and resume stores", "", storeListCommand(a), storeRenameCommand(a), storeResumeCommand(a)),
		cli.Group("model", "Plan a new model", "", modelPlanCommand(a)),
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

func storeExplainCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "explain USER RELATION OBJECT",
		Short: "Check a relation in a store, and show why",
		Long: `Is "pemba check --store --explain", with the arguments of "fga query check". The exit code
is 0 for every answer.`,
		Example: "  pemba openfga explain user:anne viewer document:plan --store docs",
		Args:    cli.ExactArgs(3, "USER RELATION OBJECT"),
	}
	withStore := inStore(a, c)
	modelID := c.Flags().String("model-id", "", "id of the model (default: FGA_MODEL_ID, or the newest)")
	var at string
	cli.AtFlag(c, &at)
	values := c.Flags().String("condition-context", "", "values for conditions, as a JSON object")
	contextual := c.Flags().StringArray("contextual-tuple", nil, `"USER RELATION OBJECT [CONDITION]": contextual tuple for this check; may be repeated`)
	c.RunE = func(c *cobra.Command, args []string) error {
		user, badUser := fgamodel.ParseUser(args[0])
		object, err := fgamodel.ParseObject(args[2])
		if err = cmp.Or(badUser, err); err != nil {
			return cli.Usagef("%w", err)
		}
		target := querycmd.StoreTarget{ModelID: cmp.Or(*modelID, os.Getenv("FGA_MODEL_ID"))}
		if target.Values, err = querycmd.ContextFlag("--condition-context", *values); err != nil {
			return err
		}
		for _, text := range *contextual {
			tuple, err := contextualTuple(text)
			if err != nil {
				return cli.Usagef("--contextual-tuple %q: %w", text, err)
			}
			target.Contextual = append(target.Contextual, tuple)
		}
		return withStore(func(cl *cli.Client, id string) error {
			token, err := cl.Token(c.Context(), "--at", at)
			if err != nil {
				return err
			}
			target.Client = cl
			target.ID = id
			target.At = token
			return target.PrintExplanation(c.Context(), a, querycmd.Question{Resource: object, Permission: args[1], Subject: user})
		})
	}
	return c
}

// contextualTuple reads a tuple as the command fga takes it.
func contextualTuple(text string) (*v1.Relationship, error) {
	parts := strings.Fields(text)
	if len(parts) != 3 && len(parts) != 4 {
		return nil, errors.New(`must be "USER RELATION OBJECT", optionally followed by a condition name`)
	}
	user, badUser := fgamodel.ParseUser(parts[0])
	object, badObject := fgamodel.ParseObject(parts[2])
	if err := cmp.Or(badUser, badObject); err != nil {
		return nil, err
	}
	r := engine.Relationship{Resource: object, Relation: parts[1], Subject: user}
	if len(parts) == 4 {
		r.Trait = &engine.Trait{Caveat: parts[3]}
	}
	return cli.WireRelationship(r)
}

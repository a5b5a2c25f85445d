package relationshipcmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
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
		Long: `Answers a check, with the arguments of "fga query check". It shows every step with its
tuple, and for a denial the changes that would allow it, least access first.`,
		Example: "  pemba openfga explain user:anne viewer document:plan --store docs",
		Args:    cli.ExactArgs(3, "USER RELATION OBJECT"),
	}
	withStore := inStore(a, c)
	r := &pembav1.ExplainCheckRequest{Remedies: querycmd.NearestShown}
	c.Flags().StringVar(&r.ModelId, "model-id", "", "id of the model (default: FGA_MODEL_ID, or the newest)")
	var at string
	cli.AtFlag(c, &at)
	values := c.Flags().String("condition-context", "", "values for conditions, as a JSON object")
	contextual := c.Flags().StringArray("contextual-tuple", nil, `"USER RELATION OBJECT [CONDITION]": contextual tuple for this check; may be repeated`)
	c.RunE = func(c *cobra.Command, args []string) error {
		r.User = args[0]
		r.Relation = args[1]
		r.Object = args[2]
		r.ModelId = cmp.Or(r.ModelId, os.Getenv("FGA_MODEL_ID"))
		user, badUser := fgamodel.ParseUser(r.User)
		object, err := fgamodel.ParseObject(r.Object)
		if err = cmp.Or(badUser, err); err != nil {
			return cli.Usagef("%w", err)
		}
		if r.Context, err = querycmd.ContextFlag("--condition-context", *values); err != nil {
			return err
		}
		for _, text := range *contextual {
			parts := strings.Fields(text)
			if len(parts) != 3 && len(parts) != 4 {
				return cli.Usagef(`--contextual-tuple %q: must be "USER RELATION OBJECT", optionally followed by a condition name`, text)
			}
			r.ContextualTuples = append(r.ContextualTuples, &pembav1.Tuple{User: parts[0], Relation: parts[1], Object: parts[2], Condition: strings.Join(parts[3:], "")})
		}
		return withStore(func(cl *cli.Client, id string) error {
			r.StoreId = id
			explained, err := explainAt(c.Context(), cl, r, at)
			if err != nil {
				return err
			}
			q := querycmd.Question{Resource: object, Permission: r.Relation, Subject: user}
			return querycmd.PrintExplanation(c.Context(), a, cl, q, explained)
		})
	}
	return c
}

// explainAt explains a check at the revision of --at.
func explainAt(ctx context.Context, cl *cli.Client, r *pembav1.ExplainCheckRequest, at string) (*pembav1.ExplainResponse, error) {
	then, err := cl.Resolve(ctx, "--at", at)
	if err != nil {
		return nil, err
	}
	r.At = then.GetToken().GetToken()
	return cl.Stores.ExplainCheck(ctx, r)
}

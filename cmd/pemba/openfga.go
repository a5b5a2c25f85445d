package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/openfga/model"
)

func openFGACommands(a *app) *cobra.Command {
	return group("openfga", "Work on the stores of OpenFGA's API", `OpenFGA's SDKs and its command line fga work against Pemba as they are. These commands add
what they lack: explanations, deletes by filter, and counting and renaming stores.`,
		storeExplainCommand(a),
		group("store", "List, rename and resume stores", "", storeListCommand(a), storeRenameCommand(a), storeResumeCommand(a)),
		group("tuple", "Delete tuples by a filter", "", tupleDeleteCommand(a)),
	)
}

// inStore gives a command the flag --store. It returns a function like withClient, which also
// finds the id of that store.
func (a *app) inStore(c *cobra.Command) func(f func(cl *client, storeID string) error) error {
	named := c.Flags().String("store", "", "id or name of the store (default: FGA_STORE_ID, or the only store)")
	return func(f func(*client, string) error) error {
		return a.withClient(c.Context(), func(cl *client) error {
			id, err := cl.findStore(c.Context(), cmp.Or(*named, os.Getenv("FGA_STORE_ID")))
			if err != nil {
				return err
			}
			return f(cl, id)
		})
	}
}

// findStore returns the id of the store with an id or a name; of the only store for "".
func (c *client) findStore(ctx context.Context, named string) (string, error) {
	if openfga.IsID(named) {
		return named, nil
	}
	stores, err := c.allStores(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, s := range stores {
		if named == "" || s.GetName() == named {
			ids = append(ids, s.GetId())
		}
	}
	switch {
	case len(ids) == 1:
		return ids[0], nil
	case len(stores) == 0:
		return "", refusedf("there are no stores: `fga store create` or `pemba import openfga` makes one")
	case len(ids) == 0:
		return "", refusedf("there is no store %q: `pemba openfga store list` shows the stores", named)
	}
	return "", usagef("%d stores match: give --store with an id from `pemba openfga store list`", len(ids))
}

func (c *client) allStores(ctx context.Context) (all []*fga.Store, err error) {
	for r := (&fga.ListStoresRequest{}); ; {
		page, err := c.openFGA.ListStores(ctx, r)
		all = append(all, page.GetStores()...)
		if r.ContinuationToken = page.GetContinuationToken(); r.ContinuationToken == "" {
			return all, err
		}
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

func storeListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the stores, with the number of their tuples",
		Args:  exactly(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.withClient(c.Context(), func(cl *client) error {
				stores, err := cl.allStores(c.Context())
				if err != nil {
					return err
				}
				out := a.list("id", "name", "tuples", "model", "created")
				for _, s := range stores {
					r, err := cl.stores.DescribeStore(c.Context(), &pembav1.DescribeStoreRequest{StoreId: s.GetId()})
					if err != nil {
						return err
					}
					d := storeJSON{s.GetId(), s.GetName(), r.GetTuples(), r.GetModelId(), s.GetCreatedAt().AsTime().Format(time.RFC3339), importStateText(r.GetImportState())}
					text := fmt.Sprintf("%s %q %s", d.ID, d.Name, counted(int(d.Tuples), "tuple"))
					if d.State != "" {
						text += "; " + d.State
					}
					if err := out.add(item{text: text, cells: []string{d.ID, d.Name, fmt.Sprint(d.Tuples), d.Model, d.Created}, value: d}); err != nil {
						return err
					}
				}
				return out.close()
			})
		},
	}
}

func storeRenameCommand(a *app) *cobra.Command {
	c := &cobra.Command{Use: "rename NAME", Short: "Give a store another name", Example: "  pemba openfga store rename wiki --store docs", Args: exactly(1, "NAME")}
	withStore := a.inStore(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		return withStore(func(cl *client, id string) error {
			r := &fga.UpdateStoreRequest{StoreId: id, Name: args[0]}
			if r.Validate() != nil {
				return usagef("the name %q is not allowed: write 3 to 64 of A-Z a-z 0-9 . - / ^ _ & @ and spaces", r.Name)
			}
			if _, err := cl.openFGA.UpdateStore(c.Context(), r); err != nil {
				return err
			}
			return a.one([]string{"id", "name"}, item{
				text: fmt.Sprintf("renamed %s to %q", id, r.Name), cells: []string{id, r.Name}, value: map[string]string{"id": id, "name": r.Name},
			})
		})
	}
	return c
}

func tupleDeleteCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "delete",
		Short: "Delete all tuples of a user, a relation or an object",
		Long: `Counts the tuples that match, and deletes them once that is confirmed: by a "y" on a
terminal, by --count with their number, or by --force. Up to 1,000 are one transaction.`,
		Example: "  pemba openfga tuple delete --user user:anne\n  pemba openfga tuple delete --object document: --relation viewer --force",
		Args:    exactly(0, ""),
	}
	withStore, r := a.inStore(c), &pembav1.DeleteTuplesRequest{DryRun: true}
	c.Flags().StringVar(&r.User, "user", "", "a user, or TYPE: for all of a type")
	c.Flags().StringVar(&r.Relation, "relation", "", "a relation")
	c.Flags().StringVar(&r.Object, "object", "", "an object, or TYPE: for all of a type")
	force := c.Flags().Bool("force", false, "delete without asking")
	count := c.Flags().Int64("count", 0, "delete only if exactly this many match")
	c.RunE = func(c *cobra.Command, _ []string) error {
		for _, name := range []string{"user", "relation", "object"} {
			if f := c.Flag(name); f.Changed && f.Value.String() == "" { // an unset variable of a script must not widen the filter
				return usagef("--%s is empty: give a value, or leave the flag out", name)
			}
		}
		if r.User+r.Relation+r.Object == "" {
			return usagef("give at least one of --user, --relation and --object")
		}
		return withStore(func(cl *client, id string) error {
			r.StoreId = id
			found, err := cl.stores.DeleteTuples(c.Context(), r)
			if err != nil {
				return err
			}
			n := int64(found.GetDeleted())
			if err := a.confirmCount(c, "the filter matches "+counted(int(n), "tuple"), n, *count, *force); err != nil {
				return err
			}
			if n > 0 {
				r.DryRun = false
				done, err := cl.stores.DeleteTuples(c.Context(), r)
				if err != nil {
					return err
				}
				n = int64(done.GetDeleted())
			}
			return a.one([]string{"deleted"}, item{text: "deleted " + counted(int(n), "tuple"), cells: []string{fmt.Sprint(n)}, value: map[string]int64{"deleted": n}})
		})
	}
	return c
}

func storeExplainCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "explain USER RELATION OBJECT",
		Short: "Check a relation in a store, and show why",
		Long: `Answers a check, with the arguments of "fga query check". It shows every step with its
tuple, and for a denial the smallest changes that would allow it.`,
		Example: "  pemba openfga explain user:anne viewer document:plan --store docs",
		Args:    exactly(3, "USER RELATION OBJECT"),
	}
	withStore, r := a.inStore(c), &pembav1.ExplainCheckRequest{Remedies: nearestShown}
	c.Flags().StringVar(&r.ModelId, "model-id", "", "id of the model (default: FGA_MODEL_ID, or the newest)")
	values := c.Flags().String("condition-context", "", "values for conditions, as a JSON object")
	contextual := c.Flags().StringArray("contextual-tuple", nil, `"USER RELATION OBJECT [CONDITION]": a tuple that counts for this check alone; may be repeated`)
	c.RunE = func(c *cobra.Command, args []string) error {
		r.User, r.Relation, r.Object, r.ModelId = args[0], args[1], args[2], cmp.Or(r.ModelId, os.Getenv("FGA_MODEL_ID"))
		user, badUser := model.ParseUser(r.User)
		object, err := model.ParseObject(r.Object)
		if err = cmp.Or(badUser, err); err != nil {
			return usagef("%w", err)
		}
		if r.Context, err = contextFlag("--condition-context", *values); err != nil {
			return err
		}
		for _, text := range *contextual {
			parts := strings.Fields(text)
			if len(parts) != 3 && len(parts) != 4 {
				return usagef(`--contextual-tuple %q: write "USER RELATION OBJECT", and the name of a condition if it has one`, text)
			}
			r.ContextualTuples = append(r.ContextualTuples, &pembav1.Tuple{User: parts[0], Relation: parts[1], Object: parts[2], Condition: strings.Join(parts[3:], "")})
		}
		return withStore(func(cl *client, id string) error {
			r.StoreId = id
			explained, err := cl.stores.ExplainCheck(c.Context(), r)
			if err != nil {
				return err
			}
			return a.printAnswer(question{object, r.Relation, user}, cl.resultOf(c.Context(), explained))
		})
	}
	return c
}

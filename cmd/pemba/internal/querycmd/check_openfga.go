package querycmd

import (
	"cmp"
	"errors"
	"os"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
)

// StoreExplainCommand translates the arguments of "fga query check" to those of check.
func StoreExplainCommand(a *cli.App) *cobra.Command {
	f := checkFlags{explain: true}
	f.alwaysStore = true
	c := &cobra.Command{
		Use:   "explain USER RELATION OBJECT",
		Short: "Check a relation in a store, and show why",
		Long: `Is "pemba check --store --explain", with the arguments of "fga query check". The exit code
is 0 for every answer.`,
		Example: "  pemba openfga explain user:anne viewer document:plan --store docs",
		Args:    cli.ExactArgs(3, "USER RELATION OBJECT"),
		RunE: func(c *cobra.Command, args []string) error {
			f.store = cmp.Or(f.store, os.Getenv("FGA_STORE_ID"))
			f.modelID = cmp.Or(f.modelID, os.Getenv("FGA_MODEL_ID"))
			q, err := questionOfArgs(c, storeSyntax, []string{args[2], args[1], args[0]})
			if err != nil {
				return err
			}
			var given Given
			if given.Values, err = ContextFlag("--condition-context", f.context); err != nil {
				return err
			}
			for _, text := range f.contextual {
				tuple, err := contextualTuple(text)
				if err != nil {
					return cli.Usagef("--contextual-tuple %q: %w", text, err)
				}
				given.Contextual = append(given.Contextual, tuple)
			}
			return f.run(c.Context(), a, q, given)
		},
	}
	cli.AtFlag(c, &f.at)
	c.Flags().StringVar(&f.store, "store", "", "id or name of the store (default: FGA_STORE_ID, or the only store)")
	c.Flags().StringVar(&f.modelID, "model-id", "", "id of the model (default: FGA_MODEL_ID, or the newest)")
	c.Flags().StringVar(&f.context, "condition-context", "", "values for conditions, as a JSON object")
	c.Flags().StringArrayVar(&f.contextual, "contextual-tuple", nil, `"USER RELATION OBJECT [CONDITION]": contextual tuple for this check; may be repeated`)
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

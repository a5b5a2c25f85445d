package relationshipcmd

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func modelPlanCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "plan FILE",
		Short: "Show who would gain or lose access through a new model",
		Long: `Compares a store's model with FILE, on the stored tuples, and writes nothing. FILE is in the
modelling language, JSON, or an fga.mod. The plan also counts the tuples that the new model
would ignore, and those that it would put back in force. It fails if the store would refuse
the model because of a PostgreSQL source.

` + ComparisonHelp,
		Example: "  pemba openfga model plan model.fga --store docs --fail-on gain",
		Args:    cli.ExactArgs(1, "FILE"),
	}
	withStore := inStore(a, c)
	compare := &comparison{}
	compare.flags(c)
	c.Flags().Lookup("model-id").Usage = "id of the model to compare with (default: the newest)"
	c.RunE = func(c *cobra.Command, args []string) error {
		m, err := cli.UntilDone(c.Context(), func() (*fga.AuthorizationModel, error) { return fgafile.ReadModel(args[0]) })
		if cli.Is[*fs.PathError](err) {
			return err
		} else if err != nil {
			return cli.Refusedf("%w", err)
		}
		text, err := protojson.Marshal(m)
		if err != nil {
			return err
		}
		return withStore(func(cl *cli.Client, id string) error {
			compare.storeID = id
			summary, err := compare.run(c.Context(), a, cl, &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Model{Model: string(text)}})
			if refusal := summary.GetModelPlan().GetRefusal(); refusal != "" {
				return cli.Refusedf("the store would refuse this model: %s", refusal)
			}
			return err
		})
	}
	return c
}

// modelPlanJSON is what a new model changes, as data.
type modelPlanJSON struct {
	Added   []string          `json:"added,omitempty"`
	Changed []string          `json:"changed,omitempty"`
	Removed []string          `json:"removed,omitempty"`
	Ignored map[string]uint64 `json:"ignored_tuples,omitempty"`
	Revived map[string]uint64 `json:"revived_tuples,omitempty"`
	Refusal string            `json:"refusal,omitempty"`
}

func modelPlanData(p *pembav1.ModelPlan) *modelPlanJSON {
	if p == nil {
		return nil
	}
	return &modelPlanJSON{p.Added, p.Changed, p.Removed, p.IgnoredTuples, p.RevivedTuples, p.Refusal}
}

func (p *modelPlanJSON) text() string {
	if p == nil {
		return ""
	}
	var b strings.Builder
	declarations := func(verb string, names []string) {
		for i, name := range names {
			if i == shownGroups {
				fmt.Fprintf(&b, "%s %d more; -o json lists all\n", verb, len(names)-i)
				break
			}
			fmt.Fprintln(&b, verb, name)
		}
	}
	tuples := func(effect string, counts map[string]uint64) {
		for i, name := range slices.Sorted(maps.Keys(counts)) {
			if i == shownGroups {
				fmt.Fprintf(&b, "stored tuples of %s would %s\n", humanize.Count(len(counts)-i, "more relation"), effect)
				break
			}
			fmt.Fprintf(&b, "%s of %s would %s\n", humanize.Count(int64(counts[name]), "stored tuple"), name, effect)
		}
	}
	declarations("add", p.Added)
	declarations("change", p.Changed)
	declarations("remove", p.Removed)
	tuples("be ignored", p.Ignored)
	tuples("be in force again", p.Revived)
	if b.Len() == 0 {
		return "the model is unchanged\n"
	}
	return b.String() + "\n"
}

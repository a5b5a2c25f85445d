package relationshipcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeclarePlanComparison gives a command that has --store the flags of a comparison. It returns the
// function that obeys them, in the store that the request names.
func DeclarePlanComparison(cmd *cobra.Command) CompareFunc {
	c := &comparison{}
	c.flags(cmd)
	cmd.Flags().Lookup("model-id").Usage = "id of the store's model to compare with (default: the newest)"
	return func(ctx context.Context, a *cli.App, cl *cli.Client, r *pembav1.CompareAccessRequest) (*pembav1.AccessSummary, error) {
		c.storeID = r.StoreId
		return c.run(ctx, a, cl, r)
	}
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

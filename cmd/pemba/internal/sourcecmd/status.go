package sourcecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgsource"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// staleAfter is the lag at which the alert fires.
const staleAfter = 30 * time.Second

func statusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show each source's lag, relationships and problems", Args: cli.ExactArgs(0, ""),
		Long: "Exits with 3 if a source is blocked, stale or not loaded, has suspended permissions, or has a bad row that\nis quarantined or stored as a ban.",
		RunE: func(c *cobra.Command, _ []string) error {
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				all, err := pgsource.List(c.Context(), cl)
				if err != nil {
					return err
				}
				if len(all) == 0 {
					a.Note("there are no sources; pemba source setup creates one")
				}
				out := a.List("name", "state", "lag", "bad_rows", "problem")
				var verdict error
				for _, name := range slices.Sorted(maps.Keys(all)) {
					item, healthy := statusItem(name, all[name])
					if err := out.Add(item); err != nil {
						return err
					}
					if !healthy {
						verdict = cli.ErrNegative
					}
				}
				if err := out.Close(); err != nil {
					return err
				}
				return cmp.Or(noteSuspensions(c.Context(), a, cl), verdict)
			})
		},
	}
}

// noteSuspensions reports the permissions that an incomplete round has suspended.
func noteSuspensions(ctx context.Context, a *cli.App, cl *cli.Client) (verdict error) {
	all, err := cl.Suspensions(ctx, "")
	if err != nil {
		a.Note("warning: could not check for suspensions: %v", err)
	}
	for _, s := range all {
		if strings.Contains(s.GetOperation(), sourcestate.Key("")) {
			a.Note("warning: %s", cli.SuspensionText(s))
			verdict = cli.ErrNegative
		}
	}
	return verdict
}

func statusItem(name string, d pgsource.Document) (_ cli.Item, healthy bool) {
	state := "current"
	lag := d.Lag(time.Now()).Round(time.Millisecond)
	switch {
	case d.Problem != "":
		state = "blocked"
	case d.Done == 0:
		state = "not loaded"
	case lag > min(staleAfter, cmp.Or(d.MaxStaleness, staleAfter)):
		state = "stale"
	case d.Begun > d.Done:
		state = "applying"
	}
	lines := []string{fmt.Sprintf("%s: %s, lag %v, round %d", name, state, lag, d.Done)}
	if d.Store != "" {
		lines = append(lines, "feeds the store "+d.Store)
	}
	for _, g := range d.Owns {
		lines = append(lines, "owns "+g.String())
	}
	if state == "stale" {
		lines = append(lines, "no recent round: the source connector is stopped, disconnected or in a long round; see its log")
	}
	if d.MaxStaleness > 0 {
		lines = append(lines, fmt.Sprintf("checks fail once no revocations were applied for %v", d.MaxStaleness))
	}
	if d.BadRows > 0 {
		lines = append(lines, fmt.Sprintf("bad rows: %d, such as %s", d.BadRows, d.BadRow))
	}
	if d.Kept > 0 {
		lines = append(lines, keptText(d.Kept))
	}
	if d.Warning != "" {
		lines = append(lines, "warning: "+d.Warning)
	}
	if d.Problem != "" {
		lines = append(lines, "problem: "+d.Problem)
	}
	return cli.Item{Text: strings.Join(lines, "\n  "), Cells: []string{name, state, lag.String(), strconv.Itoa(d.BadRows), d.Problem}, Value: struct {
		Name   string  `json:"name"`
		Status string  `json:"state"`
		Lag    float64 `json:"lag_seconds"`
		pgsource.Document
	}{name, state, lag.Seconds(), d}}, d.Kept == 0 && (state == "current" || state == "applying")
}

func keptText(count int) string {
	return fmt.Sprintf("quarantined or stored as bans: %d relationships whose rows are bad; correct or delete the rows", count)
}

func verifyCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use: "verify NAME", Short: "Compare a source's queries with the stored relationships", Args: cli.ExactArgs(1, "NAME"),
		Long: `Writes nothing, and exits with 3 if relationships are missing or surplus, a rule is blocked, or a
bad row is quarantined or stored as a ban. Changes that wait for the next round count as pending,
so it can run beside pemba source follow.`,
	}
	s := newSource(a, c)
	c.RunE = func(c *cobra.Command, args []string) error {
		return run(a, c, s, args[0], func() error {
			v, err := s.Verify(c.Context())
			if err != nil {
				return err
			}
			counts := []any{v.Relationships, v.Missing, v.Surplus, v.Pending, v.BadRows}
			summary := fmt.Sprintf("relationships: %d, missing: %d, surplus: %d, pending: %d, bad rows: %d", counts...)
			unsound := slices.DeleteFunc(slices.Clone(v.Rules), func(r *pgsource.RuleReport) bool { return r.Findings() == 0 })
			lines := []string{summary}
			if v.Kept > 0 {
				lines = append(lines, keptText(v.Kept))
			}
			lines = slices.Concat(lines, v.Blocked, ruleLines(unsound))
			err = a.One([]string{"relationships", "missing", "surplus", "pending", "bad_rows"},
				cli.Item{Text: strings.Join(lines, "\n  "), Cells: strings.Fields(fmt.Sprint(counts...)), Value: v})
			if err == nil && v.Missing+v.Surplus+v.Kept+len(v.Blocked) > 0 {
				return cli.ErrNegative
			}
			return err
		})
	}
	return c
}

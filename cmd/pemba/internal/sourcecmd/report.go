package sourcecmd

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgsource"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// dryRun prints what the first round would do, and returns cli.ErrNegative unless that is nothing.
func dryRun(ctx context.Context, a *cli.App, s *pgsource.Source, rules *pgsource.Rules) error {
	listsAll := a.Format == "json" || a.Format == "jsonl"
	report, err := s.DryRun(ctx, rules, listsAll)
	if err != nil {
		return err
	}
	defer report.Close()
	switch {
	case listsAll:
		err = printAllFindings(a, report)
	case a.Format == "table" || a.Format == "csv":
		err = printRuleCounts(a, report)
	default:
		lines := []string{countsText(report.Counts)}
		for _, reason := range report.Blocked {
			lines = append(lines, "blocked: "+reason)
		}
		err = a.One(nil, cli.Item{Text: strings.Join(append(lines, ruleLines(report.Rules)...), "\n  "), Value: report})
	}
	if err == nil && report.Findings() > 0 {
		return cli.ErrNegative
	}
	return err
}

// printAllFindings adds the field differences to the report's JSON, without holding it in memory.
func printAllFindings(a *cli.App, report *pgsource.Report) error {
	summary, err := humanize.JSON(report)
	if err != nil {
		return err
	}
	newline := "\n"
	if a.Format == "jsonl" {
		newline = ""
	}
	out := bufio.NewWriter(a.Stdout) // it keeps its first error
	_, _ = out.WriteString(strings.TrimSuffix(string(summary), "}") + `,"differences":[`)
	separator := newline
	err = report.EachFinding(func(text string) error {
		_, err := out.WriteString(separator + text)
		separator = "," + newline
		return err
	})
	if err != nil {
		return err
	}
	_, _ = out.WriteString(newline + "]}\n")
	return out.Flush()
}

func printRuleCounts(a *cli.App, report *pgsource.Report) error {
	for _, reason := range report.Blocked {
		a.Note("blocked: %s", reason)
	}
	out := a.List("gives", "relationships", "missing", "surplus", "changed", "bad_rows")
	for _, r := range report.Rules {
		cells := strings.Fields(fmt.Sprintln(r.Gives, r.Relationships, r.Missing, r.Surplus, r.Changed, r.BadRows))
		if err := out.Add(cli.Item{Cells: cells}); err != nil {
			return err
		}
	}
	return out.Close()
}

func countsText(c pgsource.Counts) string {
	return fmt.Sprintf("relationships: %d, missing: %d, surplus: %d, changed: %d, bad rows: %d", c.Relationships, c.Missing, c.Surplus, c.Changed, c.BadRows)
}

// kindOrder puts first what can take access away.
var kindOrder = []string{pgsource.Surplus, pgsource.BadRow, pgsource.Changed, pgsource.Missing}

// ruleLines returns the counts of each rule, followed by its samples.
func ruleLines(rules []*pgsource.RuleReport) (lines []string) {
	for _, r := range rules {
		lines = append(lines, r.Gives.String()+": "+countsText(r.Counts))
		samples := slices.SortedStableFunc(slices.Values(r.Samples), func(a, b pgsource.Finding) int {
			return slices.Index(kindOrder, a.Kind) - slices.Index(kindOrder, b.Kind)
		})
		for _, f := range samples {
			lines = append(lines, "  "+findingText(f))
		}
	}
	return lines
}

func findingText(f pgsource.Finding) string {
	switch {
	case f.Kind == pgsource.Missing:
		return "missing: " + f.Wanted
	case f.Kind == pgsource.Surplus:
		return "surplus: " + f.Stored
	case f.Kind == pgsource.Changed:
		return "changed: " + f.Stored + " becomes " + f.Wanted
	case f.Stored != "":
		return "bad row: " + f.Reason + "; Pemba has " + f.Stored
	}
	return "bad row: " + f.Reason
}

package querycmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/coverage"
	"github.com/pemba-authz/pemba/internal/plural"
	"github.com/pemba-authz/pemba/server/suite"
	"github.com/pemba-authz/pemba/server/textfile"
)

// coverageFlags are --coverage and --min-coverage.
type coverageFlags struct {
	enabled     bool
	minimumText string
	minimum     float64
}

func (f *coverageFlags) parse(c *cobra.Command) error {
	if !c.Flags().Changed("min-coverage") {
		return nil
	}
	minimum, err := strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(f.minimumText, "%")), 64)
	if err != nil || math.IsNaN(minimum) || minimum < 0 || minimum > 100 {
		return cli.Usagef("--min-coverage %q: it must be a percentage from 0 to 100, such as 90", f.minimumText)
	}
	f.enabled = true
	f.minimum = minimum
	return nil
}

// noteProgressEvery is the interval of progress notes where there is no terminal, as in CI.
const noteProgressEvery = 10 * time.Second

// run measures the coverage of files whose expectations all hold.
func (f *coverageFlags) run(ctx context.Context, a *cli.App, reports []report) (*coverageResult, error) {
	start := time.Now()
	var suites []*coverage.Suite
	for _, r := range reports {
		s, err := r.coverageSuite(start)
		if err != nil {
			return nil, fmt.Errorf("measuring the coverage of %s: %w", r.file, err)
		}
		suites = append(suites, s)
	}
	bar := a.Progress(-1, "rules")
	defer bar.Finish()
	noted := start
	measured, err := coverage.Measure(ctx, suites, coverage.Options{RealPath: realPath, Progress: func(done, total int) {
		bar.Set(int64(done), int64(total))
		if bar == nil && time.Since(noted) >= noteProgressEvery {
			a.Note("coverage: %d of %d rules measured", done, total)
			noted = time.Now()
		}
	}})
	return &coverageResult{Report: measured, minimum: f.minimum, took: time.Since(start)}, err
}

func (r report) coverageSuite(now time.Time) (*coverage.Suite, error) {
	if r.suite == nil {
		return coverage.OfStore(r.file, engine.Engine{Now: now})
	}
	e := suiteEngine(r.suite, now)
	switch extension(r.file) {
	case ".csv":
		data, err := textfile.ReadFile(r.file)
		if err != nil {
			return nil, err
		}
		return coverage.OfDecisions(r.suite, e, data)
	case ".zed", ".txt":
		return coverage.OfSchema(r.suite, e)
	}
	return coverage.OfValidation(r.suite, e, r.file)
}

// coverageResult is nil if no coverage was measured.
type coverageResult struct {
	*coverage.Report
	minimum float64
	took    time.Duration
}

func (c *coverageResult) belowMinimum() bool { return c != nil && c.Percent() < c.minimum }

// The results of a coverageItem, besides the verdicts of rules.
const (
	resultExemption = "exemption"
	resultCoverage  = "coverage"
)

// coverageItem is a rule, a problem with an exemption, or the total. It follows the outcomes in a list.
type coverageItem struct {
	File    string `json:"file,omitempty"`
	Line    int    `json:"line,omitempty"`
	Column  int    `json:"column,omitempty"`
	Result  string `json:"result"`
	Message string `json:"message"`

	Kind     coverage.Kind  `json:"kind,omitempty"`
	Owner    string         `json:"owner,omitempty"`
	Rule     string         `json:"rule,omitempty"`
	Reason   string         `json:"reason,omitempty"`
	Proposal *proposalJSON  `json:"proposal,omitempty"`
	Coverage *coverageTotal `json:"coverage,omitempty"`

	change string
}

type proposalJSON struct {
	File    string `json:"file"`
	Section string `json:"section,omitempty"`
	Text    string `json:"text"`
}

type coverageTotal struct {
	Percent      float64 `json:"percent"`
	Minimum      float64 `json:"minimum"`
	Tested       int     `json:"tested"`
	Untested     int     `json:"untested"`
	Exempt       int     `json:"exempt"`
	Inconclusive int     `json:"inconclusive"`
}

// items lists the untested rules first, and the total last.
func (c *coverageResult) items() []coverageItem {
	if c == nil {
		return nil
	}
	var items []coverageItem
	for _, verdict := range []coverage.Verdict{coverage.Untested, coverage.Inconclusive, coverage.Exempt, coverage.Tested} {
		for _, r := range c.Rules {
			if r.Verdict == verdict {
				items = append(items, coverageItem{
					File: r.At.File, Line: r.At.Line, Column: r.At.Column, Result: string(r.Verdict), Message: r.Sentence(),
					Kind: r.Kind, Owner: r.Owner, Rule: r.Text, Reason: r.Reason, Proposal: (*proposalJSON)(r.Proposal), change: r.Change,
				})
			}
		}
	}
	for _, p := range c.Problems {
		items = append(items, coverageItem{File: p.At.File, Line: p.At.Line, Column: p.At.Column, Result: resultExemption, Message: p.Msg})
	}
	total := &coverageTotal{
		Percent: c.Percent(), Minimum: c.minimum, Tested: c.Count(coverage.Tested), Untested: c.Count(coverage.Untested),
		Exempt: c.Count(coverage.Exempt), Inconclusive: c.Count(coverage.Inconclusive),
	}
	return append(items, coverageItem{Result: resultCoverage, Message: total.String(), Coverage: total})
}

func (t *coverageTotal) String() string {
	text := fmt.Sprintf("%v %% (%d of %s tested", t.Percent, t.Tested, plural.Count(t.Tested+t.Untested, "rule"))
	if t.Exempt > 0 {
		text += fmt.Sprintf("; %d more exempt", t.Exempt)
	}
	if t.Inconclusive > 0 {
		text += fmt.Sprintf("; %d more inconclusive", t.Inconclusive)
	}
	text += ")"
	if t.Percent < t.Minimum {
		text += fmt.Sprintf(", below the minimum of %v %%", t.Minimum)
	}
	return text
}

func (it *coverageItem) place() suite.Place {
	return suite.Place{File: it.File, Line: it.Line, Column: it.Column}
}

// name identifies a case in a JUnit report.
func (it *coverageItem) name() string {
	if it.Coverage != nil {
		return "total"
	}
	return fmt.Sprintf("%s %s", it.place(), cmp.Or(it.change, it.Result))
}

// advice returns the proposal or the reason of a rule.
func (it *coverageItem) advice() string {
	p := it.Proposal
	switch {
	case p == nil:
		return it.Reason
	case p.Section == "":
		return fmt.Sprintf("if today's answer is right, add this row to %s:\n  %s", p.File, p.Text)
	}
	return fmt.Sprintf("if today's answer is right, add this to %s in %s:\n  %s", p.Section, p.File, p.Text)
}

// text is for people.
func (c *coverageResult) text(color cli.Palette) string {
	var out strings.Builder
	var section string
	proposed := false
	items := c.items()
	total := items[len(items)-1]
	for _, it := range items[:len(items)-1] {
		if it.Result == string(coverage.Tested) || it.Result == string(coverage.Exempt) {
			continue
		}
		if heading := it.heading(); heading != section {
			section = heading
			fmt.Fprintf(&out, "\n%s:\n", heading)
		}
		fmt.Fprintf(&out, "%s %s: %s\n", color.Bad(strings.ToUpper(it.Result)), it.place(), it.Message)
		if it.Result == string(coverage.Untested) {
			fmt.Fprintln(&out, cli.Indent(it.advice(), "     "))
		}
		proposed = proposed || it.Proposal != nil
	}
	if section != "" {
		out.WriteString("\n")
	}
	if proposed {
		out.WriteString("A proposed expectation records today's behavior, which may be wrong. Confirm it before you add it.\n")
	}
	fmt.Fprintf(&out, "coverage: %s\n", total.Message)
	return out.String()
}

func (it *coverageItem) heading() string {
	switch {
	case it.Result == resultExemption:
		return "Exemptions without effect"
	case it.Result == string(coverage.Inconclusive):
		return "Rules that count neither way"
	case it.Kind == coverage.Grant:
		return "Untested grants"
	}
	return "Untested restrictions, where a mistake would grant access"
}

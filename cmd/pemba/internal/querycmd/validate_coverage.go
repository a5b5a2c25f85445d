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

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/coverage"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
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
		return coverage.OfStore(r.file, engine.Engine{Now: now}, conditionCost)
	}
	e := suiteEngine(r.suite, now)
	switch extension(r.file) {
	case ".csv":
		data, err := textfile.ReadFile(r.file)
		if err != nil {
			return nil, err
		}
		return coverage.OfDecisions(r.suite, e, data, r.relationshipsFile)
	case ".zed", ".txt":
		return coverage.OfSchema(r.suite, e)
	}
	return coverage.OfValidation(r.suite, e, r.file, r.relationshipsFile)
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
	Proposal *proposalJSON  `json:"-"`
	Coverage *coverageTotal `json:"coverage,omitempty"`

	// Proposal is one of these, so that a program can add the text of any "proposal" by itself.
	Sufficient        *proposalJSON `json:"proposal,omitempty"`
	WithRelationships *proposalJSON `json:"case,omitempty"`

	change string
}

type proposalJSON struct {
	File    string `json:"file"`
	Section string `json:"section,omitempty"`
	Text    string `json:"text"`

	Relationships     []string `json:"relationships,omitempty"`
	RelationshipsFile string   `json:"relationships_file,omitempty"`
}

type coverageTotal struct {
	Percent      float64 `json:"percent"`
	Minimum      float64 `json:"minimum"`
	Tested       int     `json:"tested"`
	Untested     int     `json:"untested"`
	Exempt       int     `json:"exempt"`
	Inconclusive int     `json:"inconclusive"`
	Redundant    int     `json:"redundant,omitempty"`

	NeverDenied []permissionJSON `json:"never_denied,omitempty"`
}

type permissionJSON struct {
	File       string `json:"file"`
	Line       int    `json:"line"`
	Permission string `json:"permission"`
}

func itemOf(r *coverage.Rule) coverageItem {
	it := coverageItem{
		File: r.At.File, Line: r.At.Line, Column: r.At.Column, Result: string(r.Verdict), Message: r.Sentence(),
		Kind: r.Kind, Owner: r.Owner, Rule: r.Text, Reason: r.Reason, Proposal: (*proposalJSON)(r.Proposal), change: r.Change,
	}
	if it.Proposal != nil && len(it.Proposal.Relationships) > 0 {
		it.WithRelationships = it.Proposal
	} else {
		it.Sufficient = it.Proposal
	}
	return it
}

// items lists the untested rules first, and the total last.
func (c *coverageResult) items() []coverageItem {
	if c == nil {
		return nil
	}
	var items []coverageItem
	for _, verdict := range []coverage.Verdict{coverage.Untested, coverage.Inconclusive, coverage.Redundant, coverage.Exempt, coverage.Tested} {
		for _, r := range c.Rules {
			if r.Verdict == verdict {
				items = append(items, itemOf(r))
			}
		}
	}
	for _, p := range c.Problems {
		items = append(items, coverageItem{File: p.At.File, Line: p.At.Line, Column: p.At.Column, Result: resultExemption, Message: p.Msg})
	}
	total := &coverageTotal{
		Percent: c.Percent(), Minimum: c.minimum, Tested: c.Count(coverage.Tested), Untested: c.Count(coverage.Untested),
		Exempt: c.Count(coverage.Exempt), Inconclusive: c.Count(coverage.Inconclusive), Redundant: c.Count(coverage.Redundant),
	}
	for _, p := range c.NeverDenied {
		total.NeverDenied = append(total.NeverDenied, permissionJSON{File: p.At.File, Line: p.At.Line, Permission: p.Name})
	}
	return append(items, coverageItem{Result: resultCoverage, Message: total.String(), Coverage: total})
}

func (t *coverageTotal) String() string {
	text := fmt.Sprintf("%v %% (%d of %s tested", t.Percent, t.Tested, humanize.Count(t.Tested+t.Untested, "rule"))
	if t.Exempt > 0 {
		text += fmt.Sprintf("; %d more exempt", t.Exempt)
	}
	if t.Redundant > 0 {
		text += fmt.Sprintf("; %d more redundant", t.Redundant)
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

func (it *coverageItem) place() validationfile.Place {
	return validationfile.Place{File: it.File, Line: it.Line, Column: it.Column}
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
	if it.Proposal == nil {
		return it.Reason
	}
	return "if today's answer is right, " + additionsText(additionsOf(it.Proposal))
}

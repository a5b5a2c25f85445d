package consoleapi

import (
	"context"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/coverage"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// coverage measures a sandbox whose expectations all hold. The search for new relationships gets only
// a part of the time limit, so that it does not cost the verdicts.
func (b *sandbox) coverage(ctx context.Context, e engine.Engine, limit time.Duration) (*consolev1.SandboxCoverage, error) {
	s, err := coverage.OfValidation(b.ValidationFile, e, validationfile.PartAssertions, "")
	if err != nil {
		return nil, err
	}
	report, err := coverage.Measure(ctx, []*coverage.Suite{s}, coverage.Options{CaseTime: limit / 4})
	if err != nil {
		return nil, err
	}
	out := &consolev1.SandboxCoverage{
		Percent: report.Percent(), Tested: uint32(report.Count(coverage.Tested)),
		Untested: uint32(report.Count(coverage.Untested)), Exempt: uint32(report.Count(coverage.Exempt)),
		Redundant: uint32(report.Count(coverage.Redundant)),
	}
	for _, p := range report.NeverDenied[:min(len(report.NeverDenied), maxProblems)] {
		out.NeverDenied = append(out.NeverDenied, p.Name)
	}
	in := newRanges(b.files.SchemaText)
	for _, r := range report.Rules {
		if r.Verdict == coverage.Inconclusive || r.Verdict == coverage.Redundant {
			out.Notes = append(out.Notes, fmt.Sprintf("Line %d: %s", r.At.Line, r.Sentence()))
		}
		if r.Verdict != coverage.Untested || len(out.Rules) == maxProblems {
			continue
		}
		rule := &consolev1.UntestedRule{Range: in.between(r.Start, r.End), Restriction: r.Kind != coverage.Grant, Sentence: r.Sentence(), Reason: r.Reason}
		switch p := r.Proposal; {
		case p == nil:
		case len(p.Relationships) > 0:
			rule.NewCase = &consolev1.SandboxCase{Relationships: p.Relationships, Expectation: p.Text, Section: p.Section}
		default:
			rule.Expectation = p.Text
			rule.Section = p.Section
		}
		out.Rules = append(out.Rules, rule)
	}
	for _, p := range report.Problems {
		out.Notes = append(out.Notes, fmt.Sprintf("Line %d: %s", p.At.Line, p.Msg))
	}
	out.Notes = out.Notes[:min(len(out.Notes), maxProblems)]
	return out, nil
}

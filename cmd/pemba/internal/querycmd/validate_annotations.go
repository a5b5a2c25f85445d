package querycmd

import (
	"github.com/pemba-authz/pemba/internal/analysis/coverage"
	"github.com/pemba-authz/pemba/internal/cli"
)

// printAnnotations marks the lines of failures, and of rules that no test protects.
func printAnnotations(a *cli.App, reports []report, covered *coverageResult) error {
	var all []cli.Annotation
	for _, r := range reports {
		for _, o := range r.outcomes {
			if o.failure == "" {
				continue
			}
			n := cli.Annotation{File: o.at.File, Line: o.at.Line, Column: o.at.Column, Check: o.result(), Severity: cli.SeverityBlocker, Message: o.text()}
			if o.verdict != "" { // a refutation means little without its relationships
				n.Detail = o.detail
			}
			all = append(all, n)
		}
	}
	for _, it := range covered.items() {
		n := cli.Annotation{File: it.File, Line: it.Line, Column: it.Column, Check: it.Result, Message: it.Message}
		switch {
		case it.Result == resultExemption:
			n.Severity = cli.SeverityInfo
		case it.Result == string(coverage.Inconclusive) && a.Format == "github":
			n.Severity = cli.SeverityInfo
		case it.Result != string(coverage.Untested):
			continue
		case it.Kind == coverage.Grant:
			n.Severity = cli.SeverityMinor
			n.Detail = it.advice()
		default:
			n.Severity = cli.SeverityMajor
			n.Detail = it.advice()
		}
		all = append(all, n)
	}
	return a.PrintAnnotations(all, func() error { return printReports(a, reports, covered) })
}

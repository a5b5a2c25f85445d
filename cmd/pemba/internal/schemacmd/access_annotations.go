package schemacmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
)

// printOrAnnotate writes a report in the format of -o, which may be one that marks lines in CI.
func printOrAnnotate(a *cli.App, r *accessReport, after *source, failOn []string) error {
	if !a.Annotates() {
		return printAccess(a, r)
	}
	var all []cli.Annotation
	for _, e := range r.Edits {
		at := e.placeInNew(after)
		n := cli.Annotation{
			File: at.File, Line: at.Line, Column: at.Column, Check: "access-" + e.Direction,
			Severity: cli.SeverityMajor, Message: e.Message, Detail: strings.Join(r.details(e), "\n"),
		}
		switch {
		case e.fails(failOn):
			n.Severity = cli.SeverityBlocker
		case e.Direction == directionLoss:
			n.Severity = cli.SeverityMinor
		}
		all = append(all, n)
	}
	if len(r.Removed) == 0 { // otherwise the additions are among the undecided edits
		for _, e := range additions(r.Added, after) {
			all = append(all, cli.Annotation{
				File: e.File, Line: e.Line, Column: e.Column, Check: "access-new", Severity: cli.SeverityInfo,
				Message: fmt.Sprintf("new in %s, and not compared: %s", e.Name, e.shortNames()),
			})
		}
	}
	return a.PrintAnnotations(all, func() error { return printAccess(a, r) })
}

// placeInNew returns the line to mark, which must be in the files under review. A removed
// declaration is marked at the first one that its type still has, or else at the top of NEW.
func (e *accessEdit) placeInNew(after *source) validationfile.Place {
	if !e.InOld {
		return validationfile.Place{File: e.File, Line: e.Line, Column: e.Column}
	}
	typeName, _, _ := strings.Cut(e.Name, "#")
	var first validationfile.Place
	for name, d := range after.declarations {
		if strings.HasPrefix(name, typeName+"#") && (first.File == "" || isEarlier(d.at, first)) {
			first = d.at
		}
	}
	if first.File == "" {
		return validationfile.Place{File: after.file}
	}
	return first
}

func isEarlier(x, y validationfile.Place) bool {
	return cmp.Or(cmp.Compare(x.File, y.File), cmp.Compare(x.Line, y.Line), cmp.Compare(x.Column, y.Column)) < 0
}

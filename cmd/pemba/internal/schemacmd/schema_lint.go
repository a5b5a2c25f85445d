package schemacmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// finding is one thing that lint found.
type finding struct {
	File     string `json:"file"`
	Line     int    `json:"line,omitempty"`
	Column   int    `json:"column,omitempty"`
	Severity string `json:"severity"` // error or warning
	Message  string `json:"message"`

	mark string // the source line, for the text format
}

func schemaLintCommand(a *cli.App) *cobra.Command {
	var strict bool
	c := &cobra.Command{
		Use:   "lint FILE…|-",
		Short: "Check schemas for errors and likely mistakes",
		Long: `Reports every error in a schema, and warns about likely mistakes. The exit code is 3 if
there are errors, and with --strict also if there are warnings.

A file is a schema, a validation file, or an OpenFGA model, fga.mod or store file. Only its
schema or model is checked; "pemba validate" runs tests. Of a model, only the first error is reported.`,
		Args: cli.MinArgs(1, "FILE… or -"),
		RunE: func(_ *cobra.Command, args []string) error { return lint(a, args, strict) },
	}
	c.Flags().BoolVar(&strict, "strict", false, "count warnings as errors")
	return c
}

func lint(a *cli.App, names []string, strict bool) error {
	p := a.List("file", "line", "column", "severity", "message")
	bad := false
	for _, name := range cli.Matched(names) {
		findings, err := lintFile(a, name)
		if err != nil {
			return err
		}
		for _, f := range findings {
			bad = bad || strict || f.Severity == "error"
			if err := p.Add(f.item()); err != nil {
				return err
			}
		}
	}
	if err := p.Close(); err != nil {
		return err
	}
	if bad {
		return cli.ErrNegative
	}
	return nil
}

func lintFile(a *cli.App, name string) ([]finding, error) {
	text, err := a.ReadInput(name)
	if fault, ok := errors.AsType[*textfile.EncodingError](err); ok {
		return []finding{{File: cli.DisplayName(name), Line: fault.Line, Severity: "error", Message: textfile.ErrEncoding.Error()}}, nil
	}
	if err != nil {
		return nil, err
	}
	return lintText(name, text), nil
}

func lintText(name, text string) []finding {
	file := cli.DisplayName(name)
	switch {
	case fgafile.HasModel(name, text):
		return lintModel(file, text)
	case isValidation(text):
		s := cli.NewValidationFile(file)
		readValidationSchema(s, text)
		return append(findingsOf("error", s.Errors...), findingsOf("warning", s.Warnings...)...)
	}
	compiled, err := cli.CompileSchema(name, text)
	if err != nil {
		return findingsIn(file, "error", cli.SchemaErrors(err))
	}
	return findingsIn(file, "warning", compiled.Warnings())
}

func lintModel(file, text string) []finding {
	var warnings []validationfile.Problem
	m, err := readModel(file, text)
	if err == nil {
		warnings, err = m.warnings()
	}
	if fault, ok := errors.AsType[*fgafile.SyntaxError](err); ok {
		return findingsOf("error", validationfile.Problem{At: placeIn(fault.File)(fault.Line, fault.Column), Msg: fault.Msg})
	}
	if err != nil {
		return findingsOf("error", validationfile.Problem{At: validationfile.Place{File: file}, Msg: strings.TrimPrefix(err.Error(), file+": ")})
	}
	return findingsOf("warning", warnings...)
}

func findingsOf(severity string, problems ...validationfile.Problem) []finding {
	var all []finding
	for _, p := range problems {
		all = append(all, finding{File: p.At.File, Line: p.At.Line, Column: p.At.Column, Severity: severity, Message: p.Msg})
	}
	return all
}

func findingsIn(file, severity string, list syntax.ErrorList) []finding {
	var all []finding
	for _, e := range list {
		all = append(all, finding{file, e.Pos.Line, e.Pos.Column, severity, e.Msg, cli.SourceMark(e)})
	}
	return all
}

func (f finding) item() cli.Item {
	return cli.Item{
		Text:  placeIn(f.File)(f.Line, f.Column).String() + ": " + f.Severity + ": " + f.Message + f.mark,
		Cells: []string{f.File, fmt.Sprint(f.Line), fmt.Sprint(f.Column), f.Severity, f.Message},
		Value: f,
	}
}

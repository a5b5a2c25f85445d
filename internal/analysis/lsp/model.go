package lsp

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
)

// hasModel reports whether a document is an OpenFGA model, a module or a store file.
func (d *document) hasModel() bool {
	return (d.suite || fgafile.IsModelFile(d.path)) && fgafile.HasModel(d.path, d.text)
}

// modelProblems returns the first error of an OpenFGA model, or else its properties that are not proved.
func modelProblems(ctx context.Context, d *document) []validationfile.Problem {
	model, err := d.compileModel()
	if fault, ok := errors.AsType[*fgafile.SyntaxError](err); ok {
		return []validationfile.Problem{{At: validationfile.Place{File: fault.File, Line: fault.Line, Column: fault.Column}, Msg: fault.Msg}}
	}
	if err != nil {
		return []validationfile.Problem{{At: validationfile.Place{File: d.path}, Msg: err.Error()}}
	}
	var problems []validationfile.Problem
	for _, r := range unproved(ctx, model) {
		at := validationfile.Place{File: r.Statement.File, Line: r.Pos().Line, Column: r.Pos().Column}
		problems = append(problems, validationfile.Problem{At: at, Msg: r.Message()})
	}
	return problems
}

func (d *document) compileModel() (*property.Model, error) {
	source, positions, err := fgafile.ParseEdited(d.path, d.text)
	if err != nil {
		return nil, err
	}
	return property.OfOpenFGA(source, fgafile.Statements(positions))
}

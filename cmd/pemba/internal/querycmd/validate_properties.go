package querycmd

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// properties are the statements of a schema or an OpenFGA model, with their places.
type properties struct {
	model  *property.Model
	source string // the same for all reports that use this schema or model
	place  func(file string, pos syntax.Pos) validationfile.Place

	concerns func(*property.Result) bool // selects the results to report; nil for all
}

// propertiesOfSchema returns nil unless a suite has a schema with statements.
func propertiesOfSchema(s *validationfile.ValidationFile) *properties {
	if s.Schema == nil || len(s.Schema.Statements()) == 0 {
		return nil
	}
	root := s.SchemaFile
	inRoot := s.SchemaPlace
	place := func(imported string, pos syntax.Pos) validationfile.Place {
		if imported == "" {
			return inRoot(pos.Line, pos.Column)
		}
		return placeIn(cli.ImportPath(root, imported), pos)
	}
	return &properties{model: property.Of(s.Schema), source: fileID(root), place: place}
}

// propertiesOfModel returns nil unless the model of a store has statements.
func propertiesOfModel(file *fgafile.Store) (*properties, error) {
	positions, err := file.ModelPositions()
	statements := fgafile.Statements(positions)
	if err != nil || len(statements) == 0 {
		return nil, err
	}
	model, err := property.OfOpenFGA(file.Model, statements)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, p := range positions {
		paths = append(paths, fileID(p.File))
	}
	return &properties{model: model, source: strings.Join(paths, string(filepath.ListSeparator)), place: placeIn}, nil
}

// ProveModel fails unless the properties in the model of a store file are proved. A server cannot do
// that, because it gets the model without comments.
func ProveModel(ctx context.Context, file *fgafile.Store) error {
	p, err := propertiesOfModel(file)
	if p == nil {
		return err
	}
	return p.model.Check(ctx)
}

func placeIn(file string, pos syntax.Pos) validationfile.Place {
	return validationfile.Place{File: file, Line: pos.Line, Column: pos.Column}
}

// proveProperties adds the verdicts on each schema to one report: its own, or else the first that uses it.
func proveProperties(ctx context.Context, reports []report) error {
	owners := map[string]int{}
	for i, r := range reports {
		if r.properties == nil {
			continue
		}
		source := r.properties.source
		if _, taken := owners[source]; !taken || source == fileID(r.file) {
			owners[source] = i
		}
	}
	// An imported file is proved with the schema that imports it, whose assumptions it may need.
	for id := range importedFiles(reports) {
		delete(owners, id)
	}
	for _, i := range owners {
		r := &reports[i]
		start := time.Now()
		verdicts, err := r.properties.prove(ctx)
		if err != nil {
			return err
		}
		r.outcomes = append(verdicts, r.outcomes...)
		r.took += time.Since(start)
	}
	return nil
}

// importedFiles returns the fileID of each file that a schema imports.
func importedFiles(reports []report) map[string]bool {
	imported := map[string]bool{}
	for _, r := range reports {
		for _, path := range r.schemaImports {
			imported[fileID(path)] = true
		}
	}
	return imported
}

// prove returns an outcome for each property and each invalid statement.
func (p *properties) prove(ctx context.Context) ([]outcome, error) {
	results, err := p.model.Prove(ctx, true)
	if err != nil {
		return nil, err
	}
	if p.concerns != nil {
		results = slices.DeleteFunc(results, func(r *property.Result) bool { return !p.concerns(r) })
	}
	// A statement in a partial has a result for each definition, and is proved only if all are.
	lineOf := func(r *property.Result) validationfile.Place { return placeIn(r.Statement.File, r.Statement.Pos) }
	failed := map[validationfile.Place]bool{}
	for _, r := range results {
		if r.Fails() {
			failed[lineOf(r)] = true
		}
	}
	var outcomes []outcome
	seen := map[outcome]bool{}
	for _, r := range results {
		o := p.outcome(r)
		isProof := r.Verdict == property.Proved && !failed[lineOf(r)]
		if (isProof || r.Fails()) && !seen[o] {
			seen[o] = true
			outcomes = append(outcomes, o)
		}
	}
	return outcomes, nil
}

func (p *properties) outcome(r *property.Result) outcome {
	o := outcome{at: p.place(r.Statement.File, r.Pos())}
	if r.Verdict != property.Invalid { // which is an error in the file
		o.name = "property " + r.Name
		o.verdict = r.Summary()
	}
	if r.Fails() {
		o.failure = r.Summary()
	}
	if r.Example != nil {
		var lines []string
		for _, one := range r.Example.Relationships {
			lines = append(lines, one.String())
		}
		o.detail = strings.Join(lines, "\n")
	}
	return o
}

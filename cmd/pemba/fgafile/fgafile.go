// Package fgafile reads the files of OpenFGA's command line: models, tuples, and store files
// with their tests. It is the public interface of parsers that the server also uses.
package fgafile

import (
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/fgafile"
)

// Test is one entry under "tests".
type Test = fgafile.Test

// Store is the content of a store file. It and List are released types, so they are no aliases.
type Store struct {
	Name   string
	Model  *fga.AuthorizationModel
	Tuples []*fga.TupleKey
	Checks []*fga.Assertion
	Lists  []List

	Unnamed    bool     // the file gives no name, so Name is that of the file
	Tests      []*Test  // Checks and Lists again, by test
	TupleFiles []string // paths of the files that it includes
}

// List is a test of ListObjects or of ListUsers; the other request is nil.
type List fgafile.List

// ReadModel reads a model in the modelling language, as JSON, or as the modules of fga.mod.
func ReadModel(path string) (*fga.AuthorizationModel, error) { return fgafile.ReadModel(path) }

// ReadTuples reads tuples from YAML, JSON, JSON lines or CSV, according to the file's extension.
func ReadTuples(path string) ([]*fga.TupleKey, error) { return fgafile.ReadTuples(path) }

// IsStore reports whether a file is meant as a store file, by its keys or else its name.
func IsStore(path string) bool { return fgafile.IsStore(path) }

// ReadStore reads a store file and the files that it names.
func ReadStore(path string) (*Store, error) {
	s, err := fgafile.ReadStore(path)
	if err != nil {
		return nil, err
	}
	out := &Store{Name: s.Name, Model: s.Model, Tuples: s.Tuples, Checks: s.Checks, Unnamed: s.Unnamed, Tests: s.Tests, TupleFiles: s.TupleFiles}
	for _, l := range s.Lists {
		out.Lists = append(out.Lists, List(l))
	}
	return out, nil
}

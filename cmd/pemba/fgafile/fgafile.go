// Package fgafile reads the files of OpenFGA's command line: models, tuples, and store files
// with their tests. It is the public interface of parsers that the server also uses.
package fgafile

import (
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/fgafile"
)

type (
	// Store is the content of a store file.
	Store = fgafile.Store
	// Test is one entry under "tests".
	Test = fgafile.Test
	// List is a test of ListObjects or of ListUsers.
	List = fgafile.List
)

// ReadModel reads a model in the modelling language, as JSON, or as the modules of fga.mod.
func ReadModel(path string) (*fga.AuthorizationModel, error) { return fgafile.ReadModel(path) }

// ReadTuples reads tuples from YAML, JSON, JSON lines or CSV, according to the file's extension.
func ReadTuples(path string) ([]*fga.TupleKey, error) { return fgafile.ReadTuples(path) }

// IsStore reports whether a file is meant as a store file, by its keys or else its name.
func IsStore(path string) bool { return fgafile.IsStore(path) }

// ReadStore reads a store file and the files that it names.
func ReadStore(path string) (*Store, error) { return fgafile.ReadStore(path) }

package querycmd

import (
	"os"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
)

// includeRecorder records the imported schemas and the relationship files of a suite.
type includeRecorder struct {
	validationfile.Files
	paths         []string
	imports       []string // those of paths that are schemas
	relationships string   // the last of paths that has relationships
}

func recordIncludes(s *validationfile.ValidationFile) *includeRecorder {
	r := &includeRecorder{Files: s.Files}
	s.Files = r
	s.CompileSchema = func(file, text string) (*schema.Schema, error) {
		compiled, imports, err := cli.CompileWithImports(file, text)
		r.paths = append(r.paths, imports...)
		r.imports = imports
		return compiled, err
	}
	return r
}

// ReadRelationships implements validationfile.Files.
func (r *includeRecorder) ReadRelationships(s *validationfile.ValidationFile, path string, data []byte) {
	if path != s.File {
		r.paths = append(r.paths, path)
		r.relationships = path
	}
	r.Files.ReadRelationships(s, path, data)
}

// includedFiles returns the files that were validated as part of another, by realPath.
// Only a file that nothing includes counts as that other file: otherwise two schemas that
// import each other would both go unreported.
func includedFiles(reports []report) map[string]bool {
	byAny := map[string]bool{}
	for _, r := range reports {
		for _, path := range r.includes {
			byAny[realPath(path)] = true
		}
	}
	byRoot := map[string]bool{}
	for _, r := range reports {
		if byAny[realPath(r.file)] {
			continue
		}
		for _, path := range r.includes {
			byRoot[realPath(path)] = true
		}
	}
	return byRoot
}

// mustStandAlone reports whether a file must be valid by itself even if another includes
// it: relationships that were requested together with a schema must fit that schema.
func (f inputFile) mustStandAlone() bool {
	if f.nested || extension(f.path) != ".txt" {
		return false
	}
	_, err := os.Stat(beside(f.path, "", "schema.zed"))
	return err == nil || f.flags.schema != ""
}

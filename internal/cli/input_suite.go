package cli

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/format/jsonkeys"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

func HasImports(text string) bool {
	file, _ := syntax.Parse(text)
	return slices.ContainsFunc(file.Decls, func(d syntax.Decl) bool {
		_, ok := d.(*syntax.Import)
		return ok
	})
}

// NewValidationFile makes the suite of a file.
func NewValidationFile(file string) *validationfile.ValidationFile {
	return &validationfile.ValidationFile{File: file, Files: suiteFiles{}, CompileSchema: CompileSchema}
}

// suiteFiles opens what the file of a suite names.
type suiteFiles struct{}

// Path implements validationfile.Files.
func (suiteFiles) Path(from, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(from), name)
}

// Open implements validationfile.Files.
func (suiteFiles) Open(path string) ([]byte, error) { return textfile.ReadFile(path) }

// ReadRelationships implements validationfile.Files: one relationship a line.
func (suiteFiles) ReadRelationships(s *validationfile.ValidationFile, file string, data []byte) {
	for l, err := range ReadLines(bytes.NewReader(data)) {
		at := validationfile.Place{File: file, Line: l.Number}
		var r engine.Relationship
		if err == nil {
			r, err = backup.ParseLine(l.Text)
		}
		if err == nil {
			err = jsonkeys.CheckLine(l.Text)
		}
		if err != nil {
			s.Fail(at, "%v", err)
			continue
		}
		s.Add(at, r)
	}
}

// CompileFile compiles the schema of a suite from a file.
func CompileFile(s *validationfile.ValidationFile, name, text string) {
	s.Compile(name, text, func(line, column int) validationfile.Place {
		return validationfile.Place{File: name, Line: line, Column: column}
	})
}

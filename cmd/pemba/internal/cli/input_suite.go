package cli

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/jsonkeys"
	"github.com/pemba-authz/pemba/schema/syntax"
	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/suite"
	"github.com/pemba-authz/pemba/server/textfile"
)

func HasImports(text string) bool {
	file, _ := syntax.Parse(text)
	return slices.ContainsFunc(file.Decls, func(d syntax.Decl) bool {
		_, ok := d.(*syntax.Import)
		return ok
	})
}

// NewSuite makes the suite of a file.
func NewSuite(file string) *suite.Suite {
	return &suite.Suite{File: file, Files: suiteFiles{}, CompileSchema: CompileSchema}
}

// suiteFiles opens what the file of a suite names.
type suiteFiles struct{}

// Path implements suite.Files.
func (suiteFiles) Path(from, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(from), name)
}

// Open implements suite.Files.
func (suiteFiles) Open(path string) ([]byte, error) { return textfile.ReadFile(path) }

// ReadRelationships implements suite.Files: one relationship a line.
func (suiteFiles) ReadRelationships(s *suite.Suite, file string, data []byte) {
	for l, err := range ReadLines(bytes.NewReader(data)) {
		at := suite.Place{File: file, Line: l.Number}
		var r engine.Relationship
		if err == nil {
			r, err = backup.ParseLine(l.Text)
		}
		if err == nil {
			err = jsonkeys.CheckLine(l.Text, nil)
		}
		if err != nil {
			s.Fail(at, "%v", err)
			continue
		}
		s.Add(at, r)
	}
}

// CompileFile compiles the schema of a suite from a file.
func CompileFile(s *suite.Suite, name, text string) {
	s.Compile(name, text, func(line, column int) suite.Place { return suite.Place{File: name, Line: line, Column: column} })
}

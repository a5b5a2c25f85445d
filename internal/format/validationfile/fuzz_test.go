package validationfile

import (
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

// newSuite returns a suite that can refer to other files, none of which exist.
func newSuite(file string) *ValidationFile {
	caveats := caveat.New()
	return &ValidationFile{File: file, Files: noFiles{}, CompileSchema: func(_, text string) (*schema.Schema, error) {
		return schema.Compile(text, schema.Options{Caveats: caveats})
	}}
}

type noFiles struct{}

func (noFiles) Path(_, name string) string                        { return name }
func (noFiles) Open(string) ([]byte, error)                       { return nil, errors.New("there is none") }
func (noFiles) ReadRelationships(*ValidationFile, string, []byte) {}

// FuzzValidationFile checks that no input leads to a panic, and that every error
// names its file.
func FuzzValidationFile(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	f.Add([]byte("schema: |\n  definition user {}\nrelationships: |\n  user:a#b@user:c\nassertions:\n  assertTrue:\n    - user:a#b@user:c with {}\nvalidation:\n  user:a#b: [\"[user:*] is <user:a#b>\"]\n"))
	f.Add([]byte("a: &x [*x]\nassertions: {assertTrue: null}\n"))
	f.Add([]byte("relationships: >-\n\n  x\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		s := newSuite("fuzz.yaml")
		s.ReadValidation(data)
		s.ValidateConstraints()
		for _, p := range append(s.Errors, s.Warnings...) {
			if p.At.File == "" || p.At.Line < 0 || p.Msg == "" {
				t.Fatalf("%+v", p)
			}
		}
	})
}

// FuzzFoundLine checks that a line of an expected set prints as a line with the
// same meaning.
func FuzzFoundLine(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	f.Add("[user:ana] is <document:plan#viewer>")
	f.Add("[user:* - {user:bad, user:may[...]}] is <document:d#viewer>/<document:d#owner>")
	f.Add("[group:staff#member[...]] is <document:d#viewer>")
	f.Fuzz(func(t *testing.T, line string) {
		found, err := parseFound(line)
		if err != nil {
			return
		}
		text := foundText(found)
		again, err := parseFound(text)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if got := foundText(again); got != text {
			t.Fatalf("%q became %q", text, got)
		}
	})
}

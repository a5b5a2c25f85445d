package cli

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
)

// IsValidation tells a validation file from a schema and from relationships by its
// first line that says something: a key, with a blank or nothing after its colon.
// known is false for a text in which that line is not complete.
func IsValidation(start string) (yes, known bool) {
	for line := range strings.Lines(start) {
		text := strings.TrimSpace(line)
		if text == "" || text[0] == '#' || text[0] == '%' || strings.HasPrefix(text, "---") {
			continue
		}
		key, value, colon := strings.Cut(text, ":")
		yes = colon && slices.Contains(validationfile.Keys, strings.Trim(key, ` "'`)) && (value == "" || value[0] == ' ' || value[0] == '\t')
		return yes, strings.HasSuffix(line, "\n")
	}
	return false, false
}

// StartsValidation looks at as much of an input as it takes to tell, and reads none.
func StartsValidation(in *bufio.Reader) bool {
	for n := 1; ; n = in.Buffered() + 1 {
		if _, err := in.Peek(n); err != nil { // the end, or a beginning longer than the buffer
			start, _ := in.Peek(in.Buffered())
			yes, _ := IsValidation(string(start))
			return yes
		}
		start, _ := in.Peek(in.Buffered())
		if yes, known := IsValidation(string(start)); known {
			return yes
		}
	}
}

// RelationshipsOf returns the relationships of a validation file, each checked against
// the schema of the store.
func (a *App) RelationshipsOf(name string, in io.Reader, stored *schema.Schema) ([]engine.Relationship, error) {
	data, err := io.ReadAll(in)
	if err != nil {
		return nil, refusedIfNotText(err)
	}
	s := NewValidationFile(DisplayName(name))
	s.Schema = stored
	if v, ok := s.OpenValidation(data); ok {
		v.ReadRelationships()
	}
	return s.Relationships, a.RefuseFile(s)
}

// SchemaOf compiles the schema of a validation file, and says what else there is.
func (a *App) SchemaOf(name, text string) (*schema.Schema, error) {
	s := NewValidationFile(DisplayName(name))
	v, ok := s.OpenValidation([]byte(text))
	if ok && !v.HasSchema() {
		return nil, Refusedf("%s has neither schema nor schemaFile", s.File)
	}
	if ok {
		v.ReadSchema()
	}
	if err := a.RefuseFile(s); err != nil {
		return nil, err
	}
	if v.HasRelationships() {
		a.Note("only the schema of %s is used; `pemba relationship import` imports its relationships", s.File)
	}
	return s.Schema, nil
}

// RefuseFile prints what is wrong with a file, and what is odd.
func (a *App) RefuseFile(s *validationfile.ValidationFile) error {
	for _, w := range s.Warnings {
		a.Note("warning: %s", w)
	}
	if len(s.Errors) == 0 {
		return nil
	}
	faults := make([]error, len(s.Errors))
	for i, p := range s.Errors {
		faults[i] = errors.New(p.String())
	}
	return Refusedf("%w", errors.Join(faults...))
}

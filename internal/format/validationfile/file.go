package validationfile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Place is a place in a file. Column 0 means the whole line, line 0 the whole file.
type Place struct {
	File         string
	Line, Column int
}

// String returns "file:line:column", without the parts that are 0.
func (p Place) String() string {
	switch {
	case p.Line == 0:
		return p.File
	case p.Column == 0:
		return fmt.Sprintf("%s:%d", p.File, p.Line)
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

// Problem is a fault in a file.
type Problem struct {
	At  Place
	Msg string
}

// String returns "place: message".
func (p Problem) String() string { return p.At.String() + ": " + p.Msg }

// Files opens the files that a suite refers to.
type Files interface {
	// Path returns the path of the file name that the file from refers to.
	Path(from, name string) string

	// Open returns the content of a file.
	Open(path string) ([]byte, error)

	// ReadRelationships adds the relationships of a file to the suite.
	ReadRelationships(s *ValidationFile, path string, data []byte)
}

// ValidationFile is a file of expectations after parsing. It must be used by a single
// goroutine.
type ValidationFile struct {
	File  string
	Files Files // nil: the suite cannot refer to other files

	// CompileSchema compiles a schema text. Imports are relative to file.
	CompileSchema func(file, text string) (*schema.Schema, error)

	// AnyContext leaves the validation of stored contexts to the caller.
	AnyContext bool

	Schema        *schema.Schema // nil until a schema was compiled
	Relationships []engine.Relationship
	Claims        []Claim
	Sets          []SetClaim
	Warnings      []Problem // do not make the suite fail
	Errors        []Problem // make the suite unusable

	// The file of the schema's text, and the place of a position in that text.
	SchemaFile  string
	SchemaPlace func(line, column int) Place

	seen map[engine.Relationship]Place // place of each relationship, by key
}

// Fail adds an error.
func (s *ValidationFile) Fail(at Place, format string, args ...any) {
	s.Errors = append(s.Errors, Problem{at, fmt.Sprintf(format, args...)})
}

// Warn adds a warning.
func (s *ValidationFile) Warn(at Place, format string, args ...any) {
	s.Warnings = append(s.Warnings, Problem{at, fmt.Sprintf(format, args...)})
}

// Claim is one expected answer.
type Claim struct {
	At         Place
	Text       string // as written in the file
	Resource   engine.Object
	Permission string
	Subject    engine.Subject
	Context    map[string]any
	Want       engine.State
}

// SetClaim is an expected set: all subjects that have a permission, and the
// relations that give it to them.
type SetClaim struct {
	At         Place
	Resource   engine.Object
	Permission string
	Want       []engine.FoundSubject
}

// Compile compiles the schema of the suite and adds its errors and warnings. at
// converts a position in text to a place.
func (s *ValidationFile) Compile(file, text string, at func(line, column int) Place) {
	compiled, err := s.CompileSchema(file, text)
	if err != nil {
		list := syntax.ErrorList(nil)
		if !errors.As(err, &list) {
			list = syntax.ErrorList{{Msg: err.Error()}}
		}
		for _, e := range list {
			s.Fail(at(e.Pos.Line, e.Pos.Column), "%s", e.Msg)
		}
		return
	}
	for _, w := range compiled.Warnings() {
		s.Warn(at(w.Pos.Line, w.Pos.Column), "%s", w.Msg)
	}
	s.Schema = compiled
	s.SchemaFile = file
	s.SchemaPlace = at
}

// Add adds a relationship. It is an error if the relationship is repeated, or if
// the schema does not allow it.
func (s *ValidationFile) Add(at Place, r engine.Relationship) {
	if first, ok := s.seen[r.Key()]; ok {
		s.Fail(at, "the relationship %s appears twice, first at %s", r.Key(), first)
		return
	}
	if s.seen == nil {
		s.seen = map[engine.Relationship]Place{}
	}
	s.seen[r.Key()] = at
	if s.Schema != nil {
		checked := r
		if s.AnyContext && r.Trait != nil {
			checked.Trait = &engine.Trait{Caveat: r.Trait.Caveat, Expires: r.Trait.Expires}
		}
		if err := engine.Validate(s.Schema, checked); err != nil {
			s.Fail(at, "%s: %v", r.Key(), err)
			return
		}
	}
	s.Relationships = append(s.Relationships, r)
}

// ValidateConstraints checks the relationships against the constraints of the schema.
func (s *ValidationFile) ValidateConstraints() {
	if len(s.Errors) > 0 {
		return
	}
	judge := engine.ConstraintValidator{
		Constraints: func(t *schema.Type) []*schema.Constraint { return t.Constraints },
		Violated:    func(v engine.Violation) { s.Fail(s.placeOf(v), "%s", v) },
	}
	for _, r := range slices.SortedFunc(slices.Values(s.Relationships), engine.Relationship.Compare) {
		judge.Add(s.Schema.Type(r.Resource.Type), r)
	}
	judge.Done()
}

// placeOf returns the place of the last relationship that takes part in a
// violation. If the violation has no subjects, any relationship of the resource
// counts.
func (s *ValidationFile) placeOf(v engine.Violation) Place {
	at := Place{File: s.File}
	named := func(r engine.Relationship) bool {
		return slices.ContainsFunc(v.Constraint.Relations, func(x *schema.Relation) bool { return x.Name == r.Relation })
	}
	for _, r := range s.Relationships {
		if r.Resource == v.Resource && (len(v.Subjects) == 0 || (slices.Contains(v.Subjects, r.Subject) && named(r))) {
			at = s.seen[r.Key()]
		}
	}
	return at
}

// Word returns the word for an answer.
func Word(s engine.State) string {
	switch s {
	case engine.Yes:
		return "allow"
	case engine.Conditional:
		return "conditional"
	}
	return "deny"
}

// Describe returns the word for an answer, and the parameters that it still needs.
func Describe(a engine.Answer) string {
	if a.State == engine.Conditional && len(a.Missing) > 0 {
		text := Word(a.State) + ", it needs "
		for i, name := range a.Missing {
			if i > 0 {
				text += ", "
			}
			text += name
		}
		return text
	}
	return Word(a.State)
}

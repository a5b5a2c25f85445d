package schemapart

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// General returns the statements outside all definitions, as Canonical prints them. They concern
// every type, so they belong to no part.
func General(s *schema.Schema) string {
	var lines []string
	for _, statement := range s.Statements() {
		if statement.Type == "" {
			lines = append(lines, "// "+statement.Text)
		}
	}
	return strings.Join(lines, "\n")
}

// IndexOf returns the index of a statement with the same text in the same definition, or -1.
func IndexOf(statements []schema.Statement, wanted schema.Statement) int {
	return slices.IndexFunc(statements, func(s schema.Statement) bool { return s.Type == wanted.Type && s.Text == wanted.Text })
}

// Dropped returns the statements that next lacks in the definitions that it keeps.
func Dropped(stored, next *schema.Schema) []schema.Statement {
	return slices.DeleteFunc(slices.Clone(stored.Statements()), func(s schema.Statement) bool {
		return next.Type(s.Type) == nil || IndexOf(next.Statements(), s) >= 0
	})
}

// checkStatements refuses a new statement outside the part, which would otherwise be lost in silence.
func (j *joiner) checkStatements() error {
	for _, s := range j.part.Statements() {
		isOwn := j.Owns(s.Type)
		if s.Type == "" {
			isOwn = j.Whole != nil
		}
		if !isOwn && IndexOf(j.stored.Statements(), s) < 0 {
			return syntax.ErrorList{s.Error(0, "the statement is outside the part that is written: move it into a definition of the part, or write the whole schema")}
		}
	}
	return nil
}

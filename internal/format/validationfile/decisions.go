package validationfile

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/format/table"
)

var decisionColumns = []string{"resource", "permission", "subject", "expected"}

// ReadDecisions reads a decision table into s. Its first row has the names of the
// columns; each row below has one expected answer. Unknown columns are ignored.
func (s *ValidationFile) ReadDecisions(data []byte) {
	r := table.Reader{Known: func(name string) bool { return slices.Contains(decisionColumns, normalize.Fold(name)) }}
	t, err := r.Read(data)
	if errors.Is(err, table.ErrEmpty) {
		s.Fail(Place{File: s.File, Line: 1}, "the table is empty: the first line must contain the column names: %s", strings.Join(decisionColumns, ","))
		return
	}
	if err != nil {
		s.Fail(Place{File: s.File}, "%v", err)
		return
	}
	column, ok := s.decisionColumns(t)
	if !ok {
		return
	}
	for _, row := range t.Rows {
		at := Place{File: s.File, Line: row.Line}
		if row.Err != nil {
			s.Fail(at, "%v", row.Err)
			continue
		}
		s.decide(at, row.Cells[column[0]], row.Cells[column[1]], row.Cells[column[2]], row.Cells[column[3]])
	}
	if len(t.Rows) == 0 {
		s.Fail(Place{File: s.File, Line: t.Line}, "the table has no decisions below its header")
	}
}

// decisionColumns finds the index of each column.
func (s *ValidationFile) decisionColumns(t *table.Table) ([]int, bool) {
	column := make([]int, len(decisionColumns))
	var missing []string
	for i, name := range decisionColumns {
		column[i] = slices.IndexFunc(t.Head, func(h string) bool { return normalize.Fold(h) == name })
		if column[i] < 0 {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		s.Fail(Place{File: s.File, Line: t.Line}, "the header does not have %s: it has %s, but needs %s",
			strings.Join(missing, ", "), strings.Join(t.Head, ","), strings.Join(decisionColumns, ","))
	}
	return column, len(missing) == 0
}

// decide adds one expected answer.
func (s *ValidationFile) decide(at Place, resource, permission, subject, expected string) {
	want, ok := expectation(expected)
	if !ok {
		s.Fail(at, "expected is %q: it must be allow, deny or conditional", expected)
		return
	}
	o, err1 := engine.ParseObject(resource)
	err2 := engine.CheckRelationName(permission)
	sub, err3 := engine.ParseSubject(subject)
	if err := cmp.Or(err1, err2, err3); err != nil {
		s.Fail(at, "%v", err)
		return
	}
	s.Claims = append(s.Claims, Claim{
		At: at, Text: resource + "#" + permission + "@" + subject,
		Resource: o, Permission: permission, Subject: sub, Want: want,
	})
}

// expectation parses the word for an answer.
func expectation(word string) (engine.State, bool) {
	for _, state := range []engine.State{engine.Yes, engine.No, engine.Conditional} {
		if normalize.Fold(word) == Word(state) {
			return state, true
		}
	}
	allow, ok := normalize.Truth(word)
	if allow {
		return engine.Yes, ok
	}
	return engine.No, ok
}

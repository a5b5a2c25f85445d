// Package table reads tables that people keep in spreadsheets and pass on as text,
// whether saved in any country, copied from the screen, or typed. It detects the
// separator and the header. It returns every row below the header with its
// line number, and an error for each row that it cannot read, so that no row is lost
// unnoticed. It does not know what the columns mean.
package table

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// Table is a parsed table.
type Table struct {
	Text      string   // content of the file, with "\n" as line end
	Separator rune     // separator between cells
	Line      int      // line of the header
	Head      []string // names of the columns; "" for a column without a name
	Rows      []Row    // rows below the header, without empty ones
}

// Row is a row. It has one cell for each column, in the form of normalize.Clean.
type Row struct {
	Line  int // first line of the row, from 1
	Cells []string
	Err   error // if not nil, the row cannot be read and has no cells
}

// ErrEmpty is the error for a table without content.
var ErrEmpty = errors.New("it is empty")

// ErrDashes is the error for a row of which IsDashes is true. Such a table is not read by skipping
// the line, because it may also shorten, wrap or escape its cells.
var ErrDashes = errors.New("this line of dashes is not a row: delete it and any footer, or save the table as CSV, as psql --csv does")

// IsDashes reports whether a row is the line that psql, MySQL or Markdown draws below a header.
func IsDashes(cells []string) bool {
	dashes := 0
	for _, cell := range cells {
		if strings.TrimLeft(cell, "-+|:= ") != "" {
			return false
		}
		dashes += strings.Count(cell, "--")
	}
	return dashes > 0
}

// Reader reads tables with known columns.
type Reader struct {
	// Known reports whether a text is the name of a column. It is used to find the
	// header, even below a title, and the separator.
	Known func(name string) bool

	// MaxRows is the largest number of rows in a table. 0 means no limit.
	MaxRows int
}

// Read reads a table. It returns an error if the whole table cannot be read. An error in
// a single row is in that Row.
func (r *Reader) Read(data []byte) (*Table, error) {
	if bytes.HasPrefix(data, []byte("PK\x03\x04")) || bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")) {
		return nil, errors.New("it is a spreadsheet workbook, not text: save it as “CSV UTF-8”")
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return nil, err
	}
	t := &Table{Text: strings.ReplaceAll(string(text), "\r\n", "\n")}
	head, err := r.FindHeader(t.Text)
	if err != nil {
		return nil, err
	}
	t.Separator = head.Separator
	t.Line = head.Line
	t.Head = head.Names
	rows, err := r.below(t)
	if err != nil {
		return nil, err
	}
	t.fill(rows)
	return t, nil
}

// below returns the rows below the header that are not empty.
func (r *Reader) below(t *Table) ([]*record, error) {
	var rows []*record
	s := &scanner{text: t.Text, by: t.Separator}
	s.begin()
	for row := s.next(); row != nil; row = s.next() {
		if row.hides {
			return nil, fmt.Errorf("line %d: %w", row.line, row.err)
		}
		if row.line <= t.Line || (row.texts() == 0 && row.err == nil) {
			continue
		}
		if r.MaxRows > 0 && len(rows) == r.MaxRows {
			return nil, fmt.Errorf("it has more than %d rows: split it into several files, each with the header row", r.MaxRows)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// fill adds the rows to the table, and removes columns without a name that are empty.
func (t *Table) fill(records []*record) {
	used := make([]bool, len(t.Head))
	for i, name := range t.Head {
		used[i] = name != ""
	}
	for _, rec := range records {
		row := Row{Line: rec.line, Err: rec.err}
		if row.Err == nil {
			row.Cells, row.Err = rec.fit(len(t.Head), t.Separator)
		}
		for i, cell := range row.Cells {
			used[i] = used[i] || cell != ""
		}
		t.Rows = append(t.Rows, row)
	}
	if !slices.Contains(used, false) {
		return
	}
	t.Head = chosen(t.Head, used)
	for i := range t.Rows {
		if t.Rows[i].Err == nil {
			t.Rows[i].Cells = chosen(t.Rows[i].Cells, used)
		}
	}
}

func chosen(cells []string, used []bool) []string {
	out := make([]string, 0, len(cells))
	for i, cell := range cells {
		if used[i] {
			out = append(out, cell)
		}
	}
	return out
}

// fit returns the cells of a row, as many as the header has.
func (r *record) fit(columns int, by rune) ([]string, error) {
	cells := r.clean()
	if IsDashes(cells) {
		return nil, ErrDashes
	}
	for len(cells) > columns && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	switch {
	case len(cells) > columns:
		return nil, fmt.Errorf("the row has %s, and the header row %d; a cell that contains a %s must be quoted", humanize.Count(len(cells), "cell"), columns, called(by))
	case len(cells) < columns:
		return nil, fmt.Errorf("the row has %s, and the header row %d", humanize.Count(len(cells), "cell"), columns)
	}
	return cells, nil
}

// called returns the name of a separator, for people.
func called(by rune) string {
	switch by {
	case ';':
		return "semicolon"
	case '\t':
		return "tab"
	case '|':
		return "vertical bar"
	}
	return "comma"
}

// clean returns the cells in the form of normalize.Clean. A quoted cell can have several
// lines.
func (r *record) clean() []string {
	out := make([]string, len(r.cells))
	for i, cell := range r.cells {
		out[i] = normalize.Clean(cell)
	}
	return out
}

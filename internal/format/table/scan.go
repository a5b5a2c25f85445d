package table

import (
	"encoding/csv"
	"errors"
	"io"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/normalize"
)

var (
	errBareQuote = errors.New(`a cell that contains a quote must be quoted, as in "19"" rack"`)
	errOpenQuote = errors.New("a quote is not closed at the end of its cell")
)

// record is a row as it is in the text.
type record struct {
	line  int // the first line is 1
	cells []string
	err   error
	hides bool // its quote is not closed, so the rows below it were not read
}

// texts counts the cells that are not empty.
func (r *record) texts() int {
	n := 0
	for _, cell := range r.cells {
		if normalize.Clean(cell) != "" {
			n++
		}
	}
	return n
}

// scanner splits a text into records.
type scanner struct {
	text string
	by   rune
	rows *csv.Reader
}

func (s *scanner) begin() { s.rows = newCSV(strings.NewReader(s.text), s.by) }

func newCSV(in io.Reader, separator rune) *csv.Reader {
	rows := csv.NewReader(in)
	rows.Comma = separator
	rows.FieldsPerRecord = -1
	rows.TrimLeadingSpace = separator != '\t'
	return rows
}

// next returns the next record, or nil at the end.
func (s *scanner) next() *record {
	cells, err := s.rows.Read()
	if errors.Is(err, io.EOF) {
		return nil
	}
	if fault, ok := errors.AsType[*csv.ParseError](err); ok {
		err = errOpenQuote
		if errors.Is(fault, csv.ErrBareQuote) {
			err = errBareQuote
		}
		return &record{line: fault.StartLine, err: err, hides: fault.Line > fault.StartLine}
	}
	line, _ := s.rows.FieldPos(0)
	return &record{line: line, cells: cells}
}

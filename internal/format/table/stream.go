package table

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Header is the beginning of a table whose rows are read as a stream.
type Header struct {
	Separator rune
	Line      int      // from 1
	Names     []string // of all columns, in the form of normalize.Clean
	Above     []string // the lines before Line; the caller must make sure that they are only a title
}

// FindHeader finds the header in the start of a decoded text.
func (r *Reader) FindHeader(start string) (*Header, error) {
	s, head := r.separated(start)
	if head == nil {
		return nil, ErrEmpty
	}
	if head.err != nil {
		return nil, fmt.Errorf("line %d: %w", head.line, head.err)
	}
	lines := strings.SplitN(start, "\n", head.line)
	return &Header{Separator: s.by, Line: head.line, Names: head.clean(), Above: lines[:head.line-1]}, nil
}

// EachRow reads the whole text from its start, and calls visit for each row below the header
// that is not empty. Unlike Read, it leaves the cells as they are, because ids and JSON must
// keep their bytes, and it stops at the first error. visit must not keep the slice.
func (h *Header) EachRow(text io.Reader, visit func(line int, cells []string) error) error {
	in := bufio.NewReader(text)
	for range h.Above {
		if _, err := in.ReadString('\n'); err != nil {
			return err
		}
	}
	text = io.MultiReader(strings.NewReader(strings.Repeat("\n", len(h.Above))), in) // keeps the line numbers
	if h.Separator == '\t' {
		text = quoteJSON(text)
	}
	rows := newCSV(text, h.Separator)
	rows.ReuseRecord = true
	for {
		cells, err := rows.Read()
		fault, malformed := errors.AsType[*csv.ParseError](err)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, csv.ErrBareQuote):
			return fmt.Errorf(`%w: quote the field as CSV requires, such as "{""hour"":9}"`, err)
		case malformed:
			return fmt.Errorf("line %d: %w", fault.StartLine, errOpenQuote)
		case err != nil:
			return err
		}
		line, _ := rows.FieldPos(0)
		if line == h.Line || !slices.ContainsFunc(cells, hasText) {
			continue
		}
		if err := visit(line, cells); err != nil {
			return err
		}
	}
}

func hasText(cell string) bool { return strings.TrimSpace(cell) != "" }

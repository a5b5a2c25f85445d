package relationshipcmd

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

var (
	// These match -o table, whose empty cells leave no trace.
	tableHeader = regexp.MustCompile(`^RESOURCE +RELATION +SUBJECT `)
	tableRow    = regexp.MustCompile(`^(\S+) +(\S+) +(\S+)(?: +([\w/|-]+))?(?: +(\{.*\}))?(?: +(\d\S+))?$`)
)

// headerSeparator returns 0 unless the line is a header. Every relationship has a colon.
func headerSeparator(line string) rune {
	if strings.ContainsAny(line, ":|") || strings.HasPrefix(line, "//") {
		return 0
	}
	isKnown := func(name string) bool { return columnNamed(strings.Trim(name, "\" \r")) != unknownColumn }
	for _, separator := range ",;\t " {
		names := strings.Split(line, string(separator))
		if len(names) > 1 && slices.ContainsFunc(names, isKnown) {
			return separator
		}
	}
	return 0
}

func readHeader(line int, names []string, found *doubts) (*rowReader, error) {
	rows := &rowReader{doubts: found}
	if err := rows.setHeader(names); err != nil {
		return nil, fmt.Errorf("line %d: %w: expected %s", line, err, expectedHeader)
	}
	return rows, nil
}

func isBlankRow(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

func (emit emitRecord) row(line int, rows *rowReader, cells []string) error {
	if len(cells) != len(rows.columns) {
		if id := objectid.RoundedWithComma(strings.Join(cells, ",")); id != "" {
			return fmt.Errorf("line %d: %s", line, objectid.DescribeRounded(id))
		}
		return fmt.Errorf("line %d: the header has %d columns, but this row has %d", line, len(rows.columns), len(cells))
	}
	row, err := rows.convert(cells)
	if err != nil {
		return fmt.Errorf("line %d: %w", line, err)
	}
	return emit(line, row)
}

func csvRecords(in io.Reader, separator rune, found *doubts, emit emitRecord) error {
	if separator == '\t' {
		in = table.QuoteJSON(in)
	}
	r := csv.NewReader(in)
	r.Comma = separator
	r.FieldsPerRecord = -1
	r.TrimLeadingSpace = separator != '\t'
	var rows *rowReader
	for {
		cells, err := r.Read()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, csv.ErrBareQuote):
			return fmt.Errorf(`%w: quote the field as CSV requires, such as "{""hour"":9}"`, err)
		case err != nil:
			return err
		case isBlankRow(cells):
			continue
		}
		line, _ := r.FieldPos(0)
		if rows == nil {
			rows, err = readHeader(line, cells, found)
		} else {
			err = emit.row(line, rows, cells)
		}
		if err != nil {
			return err
		}
	}
}

// spacedRecords reads a header and rows that are separated by spaces. No cell can be empty or have a space.
func spacedRecords(in io.Reader, found *doubts, emit emitRecord) error {
	var rows *rowReader
	for l, err := range cli.ReadLines(in) {
		switch {
		case err != nil:
		case rows == nil:
			rows, err = readHeader(l.Number, strings.Fields(l.Text), found)
		default:
			err = emit.row(l.Number, rows, strings.Fields(l.Text))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func tableRecords(in io.Reader, emit emitRecord) error {
	rows, err := readHeader(1, relationshipColumns, nil)
	if err != nil {
		return err
	}
	for l, err := range cli.ReadLines(in) {
		switch m := tableRow.FindStringSubmatch(l.Text); {
		case err != nil, tableHeader.MatchString(l.Text):
		case m == nil:
			err = l.Fault(fmt.Errorf("not a row with the columns %s", strings.Join(relationshipColumns, ", ")))
		default:
			err = emit.row(l.Number, rows, m[1:])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

package relationshipcmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

var (
	// These match -o table, whose empty cells leave no trace.
	tableHeader = regexp.MustCompile(`^RESOURCE +RELATION +SUBJECT `)
	tableRow    = regexp.MustCompile(`^(\S+) +(\S+) +(\S+)(?: +([\w/|-]+))?(?: +(\{.*\}))?(?: +(\d\S+))?$`)

	// objectInText matches type:id, but neither a time nor a URL.
	objectInText = regexp.MustCompile(`\b[a-zA-Z_]\w*:[^\s/,;"]`)
)

// headerWindow is the number of bytes in which a header is looked for.
const headerWindow = 64 << 10

func isColumnName(name string) bool { return columnNamed(name) != unknownColumn }

// isHeader tells a header from a comment, and from a relationship, which has a colon.
func isHeader(names []string) bool {
	text := strings.Join(names, " ")
	return len(names) > 1 && slices.ContainsFunc(names, isColumnName) && !strings.Contains(text, ":") && !strings.HasPrefix(text, "//")
}

// findHeader returns the header of a table with separators, or nil. It consumes no input.
func findHeader(in *bufio.Reader, preamble []byte) (*table.Header, error) {
	start, err := in.Peek(min(len(preamble)+headerWindow, in.Size()))
	if errors.Is(err, textfile.ErrEncoding) { // it may have cut the header; the next read repeats any other error
		return nil, err
	}
	reader := table.Reader{Known: isColumnName}
	head, err := reader.FindHeader(blankLines(preamble) + string(start[len(preamble):]))
	if err != nil || !isHeader(head.Names) {
		return nil, nil // the reader of lines says what is wrong
	}
	return head, nil
}

// checkTitle refuses a line above the header that may be a relationship, as after sorting,
// and warns of any other.
func checkTitle(head *table.Header, found *doubts) error {
	const leastCells = 3 // of a relationship
	for i, line := range head.Above {
		line = strings.TrimSpace(line)
		cells := strings.FieldsFunc(line, func(r rune) bool { return r == head.Separator })
		cells = slices.DeleteFunc(cells, func(cell string) bool { return strings.Trim(cell, `" `) == "" })
		switch {
		case len(cells) == 0, validationfile.NoRelationship(line):
		case strings.EqualFold(line, "sep="+string(head.Separator)): // it tells Excel the separator
		case len(cells) >= leastCells, objectInText.MatchString(line):
			return fmt.Errorf("line %d: %.80q may be a relationship, but the header is in line %d: move it below the header, or delete it", i+1, line, head.Line)
		default:
			found.add(skippedTitle, "the text above the header in line %d is skipped as a title: %.80q", head.Line, line)
		}
	}
	return nil
}

func readHeader(line int, names []string, found *doubts) (*rowReader, error) {
	rows := &rowReader{doubts: found}
	if err := rows.setHeader(names); err != nil {
		return nil, fmt.Errorf("line %d: %w: expected %s", line, err, expectedHeader)
	}
	return rows, nil
}

func (emit emitRecord) row(line int, rows *rowReader, cells []string) error {
	if table.IsDashes(cells) {
		return fmt.Errorf("line %d: %w", line, table.ErrDashes)
	}
	if len(cells) != len(rows.columns) {
		if isFence(strings.Join(cells, "")) {
			return fmt.Errorf("line %d: %w", line, errFence)
		}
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

func csvRecords(in io.Reader, head *table.Header, found *doubts, emit emitRecord) error {
	rows, err := readHeader(head.Line, head.Names, found)
	if err != nil {
		return err
	}
	if err := checkTitle(head, found); err != nil {
		return err
	}
	isExport := slices.Equal(head.Names, relationshipColumns)
	return head.EachRow(in, func(line int, cells []string) error {
		if isExport { // other programs guard no cells
			for i, cell := range cells {
				cells[i] = table.Unguard(cell)
			}
		}
		return emit.row(line, rows, cells)
	})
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

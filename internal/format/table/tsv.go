package table

import (
	"bufio"
	"fmt"
	"io"
	"strings"
)

// Databases do not quote the JSON that they print between tabs. csv.Reader.LazyQuotes would read
// that too, but then one stray quote swallows all the rows that follow.

// quoteJSON quotes the cells that begin with a brace.
func quoteJSON(in io.Reader) io.Reader { return &reader{in: bufio.NewReader(in)} }

type reader struct {
	in       *bufio.Reader
	line     int
	inQuotes bool // a quoted cell continues beyond a tab or a line

	rest string
	err  error // follows rest
}

func (r *reader) Read(p []byte) (int, error) {
	for r.rest == "" {
		if r.err != nil {
			return 0, r.err
		}
		r.readLine()
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *reader) readLine() {
	r.line++
	r.rest, r.err = r.in.ReadString('\n')
	if !strings.Contains(r.rest, `"`) {
		return
	}
	content := strings.TrimRight(r.rest, "\r\n")
	cells := strings.Split(content, "\t")
	for i, cell := range cells {
		isJSON := !r.inQuotes && strings.HasPrefix(cell, "{")
		switch {
		case isJSON && strings.Contains(cell, `\\`):
			r.rest = ""
			r.err = fmt.Errorf(`line %d: the context has \\, which is one backslash to psql and mysql, but two to other programs: export the table as CSV`, r.line)
			return
		case isJSON:
			cells[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		case strings.Count(cell, `"`)%2 == 1:
			r.inQuotes = !r.inQuotes
		}
	}
	r.rest = strings.Join(cells, "\t") + r.rest[len(content):]
}

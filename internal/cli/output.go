package cli

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

var formats = []string{"auto", "table", "json", "jsonl", "yaml", "csv"}

// ExtraFormat is the annotation of a command that prints further formats, separated by spaces.
const ExtraFormat = "format"

func (a *App) checkFormat(c *cobra.Command) error {
	known := formats
	if extra := c.Annotations[ExtraFormat]; extra != "" {
		known = slices.Concat(known, strings.Fields(extra))
	}
	if !slices.Contains(known, a.Format) {
		return Usagef("-o %s: the formats are %s", a.Format, strings.Join(known, ", "))
	}
	return nil
}

// Item is one thing that a command answers with, in the three ways it can be
// printed.
type Item struct {
	Text  string   // -o auto: a line or more, without the last newline
	Cells []string // -o table and csv: one a column
	Value any      // -o json, jsonl and yaml
}

// Printer writes the items of one command to stdout in the chosen format.
// Every command ends with close.
type Printer struct {
	format  string
	Out     *bufio.Writer
	item    bytes.Buffer // the one that is being formatted
	table   *tabwriter.Writer
	csv     *csv.Writer
	guarded []string // the cells of the row that csv is writing
	Items   int
	single  bool // the command answers with one thing, not with a list of them
}

// List starts an answer of any number of items.
func (a *App) List(columns ...string) *Printer {
	p := &Printer{format: a.Format, Out: bufio.NewWriter(a.Stdout)}
	switch a.Format {
	case "table":
		p.table = tabwriter.NewWriter(&spaceTrimmer{out: p.Out}, 0, 0, 2, ' ', 0)
		p.cells(strings.Split(strings.ToUpper(strings.Join(columns, "\x00")), "\x00"))
	case "csv":
		p.csv = csv.NewWriter(&p.item)
		p.cells(columns)
		_ = p.writeItem() // Out keeps its first error
	}
	return p
}

// One prints an answer that is one thing.
func (a *App) One(columns []string, it Item) error {
	p := a.List(columns...)
	p.single = true
	if err := p.Add(it); err != nil {
		return err
	}
	return p.Close()
}

func (p *Printer) cells(cells []string) {
	if p.csv != nil {
		p.guarded = p.guarded[:0]
		for _, cell := range cells {
			p.guarded = append(p.guarded, csvCell(cell))
		}
		// A csv.Writer keeps its first error; close returns it.
		_ = p.csv.Write(p.guarded)
		p.csv.Flush()
		return
	}
	_, _ = io.WriteString(p.table, strings.Join(cells, "\t")+"\n")
}

// csvCell guards a cell against spreadsheets. A negative number stays a number for programs.
func csvCell(text string) string {
	if digits, negative := strings.CutPrefix(text, "-"); negative && strings.Trim(digits, "0123456789.") == "" {
		return text
	}
	return table.Guard(text)
}

// spaceTrimmer leaves out the spaces at the ends of lines. A tabwriter aligns only lines
// that have all cells, and pads the empty ones at the end too.
type spaceTrimmer struct {
	out    io.Writer
	spaces int // held back until something follows on the line
}

func (t *spaceTrimmer) Write(text []byte) (int, error) {
	var b []byte
	for _, c := range text {
		switch c {
		case ' ':
			t.spaces++
			continue
		case '\n':
			t.spaces = 0
		}
		for ; t.spaces > 0; t.spaces-- {
			b = append(b, ' ')
		}
		b = append(b, c)
	}
	if _, err := t.out.Write(b); err != nil {
		return 0, err
	}
	return len(text), nil
}

// Add prints one item. Errors of writing may come only with a later add or
// with close.
func (p *Printer) Add(it Item) error {
	p.Items++
	if err := p.formatItem(it); err != nil {
		return err
	}
	return p.writeItem()
}

// writeItem lets Out flush only between items. Otherwise the output of a command that fails could
// end in a valid but wrong relationship: with a part of its id, or without its expiration.
func (p *Printer) writeItem() error {
	if p.item.Len() > p.Out.Available() {
		if err := p.Out.Flush(); err != nil {
			return err
		}
	}
	_, err := p.item.WriteTo(p.Out)
	return err
}

func (p *Printer) formatItem(it Item) error {
	switch p.format {
	case "table", "csv":
		p.cells(it.Cells)
		return nil
	case "json", "jsonl":
		return p.addJSON(it.Value)
	case "yaml":
		return p.addYAML(it.Value)
	}
	p.item.WriteString(it.Text)
	return p.item.WriteByte('\n')
}

func (p *Printer) addJSON(value any) error {
	data, err := humanize.JSON(value)
	if err != nil {
		return err
	}
	switch {
	case p.format == "json" && p.single:
		var b bytes.Buffer
		if err := json.Indent(&b, data, "", "  "); err != nil {
			return err
		}
		data = b.Bytes()
	case p.format == "json" && p.Items == 1:
		p.item.WriteString("[\n")
	case p.format == "json":
		p.item.WriteString(",\n")
	}
	p.item.Write(data)
	if p.single || p.format == "jsonl" {
		p.item.WriteByte('\n')
	}
	return nil
}

// Close ends the answer and returns the first error of writing it.
func (p *Printer) Close() error {
	switch {
	case p.table != nil:
		if err := p.table.Flush(); err != nil {
			return err
		}
	case p.csv != nil:
		if err := p.csv.Error(); err != nil {
			return err
		}
	case p.format == "json" && !p.single && p.Items == 0:
		_, _ = p.Out.WriteString("[]\n")
	case p.format == "json" && !p.single:
		_, _ = p.Out.WriteString("\n]\n")
	case p.format == "yaml" && p.Items == 0:
		_, _ = p.Out.WriteString("[]\n")
	}
	return p.Out.Flush()
}

// IsTerminal reports whether a stream is a terminal and not a file or a pipe.
func IsTerminal(stream any) bool {
	f, ok := unqueued(stream).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Words joins what is not empty.
func Words(parts ...string) string {
	var out []string
	for _, p := range parts {
		if p != "" {
			out = append(out, p)
		}
	}
	return strings.Join(out, "  ")
}

func Indent(text, prefix string) string {
	return prefix + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n"+prefix)
}

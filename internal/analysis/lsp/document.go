package lsp

import (
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/pemba-authz/pemba/schema/syntax"
)

// document is the text of an open file. The text never changes: an edit makes a new
// document.
type document struct {
	uri, path string
	version   int
	text      string
	lines     []string // without line ends
	schema    part
	suite     bool // the file is a validation file

	known *names // cached result of names; needs no lock, because requests are handled one after the other
}

// part is the schema in a document: all of it, or a block in a validation file.
type part struct {
	text   string
	line   int // first line in the document
	indent int // number of spaces before each line
}

var lineEnd = regexp.MustCompile(`\r\n|\r|\n`)

func newDocument(uri string, version int, text string) *document {
	d := &document{uri: uri, path: pathOf(uri), version: version, text: text, lines: lineEnd.Split(text, -1), schema: part{text: text}}
	switch strings.ToLower(filepath.Ext(d.path)) {
	case ".yaml", ".yml":
		d.suite = true
		d.schema = schemaBlock(d.lines)
	}
	return d
}

var schemaKey = regexp.MustCompile(`^schema:\s*\|[-+0-9]*\s*(#.*)?$`)

// schemaBlock finds the schema in a validation file, even if the file has errors.
// It only finds a literal block ("|"), because other styles do not keep the lines
// of the schema.
func schemaBlock(lines []string) part {
	for i, line := range lines {
		if !schemaKey.MatchString(line) {
			continue
		}
		p := part{line: i + 1}
		var block []string
		for _, line := range lines[i+1:] {
			indent := len(line) - len(strings.TrimLeft(line, " "))
			blank := strings.TrimSpace(line) == ""
			if !blank && indent == 0 {
				break
			}
			if p.indent == 0 && !blank {
				p.indent = indent
			}
			block = append(block, line)
		}
		for i, line := range block {
			block[i] = line[min(p.indent, len(line)-len(strings.TrimLeft(line, " "))):]
		}
		p.text = strings.Join(block, "\n")
		return p
	}
	return part{}
}

// at converts a place in the schema to one in the document.
func (d *document) at(p syntax.Pos) position {
	line := d.schema.line + max(p.Line, 1) - 1
	return d.character(line, d.schema.indent+max(p.Column, 1)-1)
}

// character returns the place before the n-th character of a line, counted from 0.
func (d *document) character(line, n int) position {
	if line >= len(d.lines) {
		return position{Line: len(d.lines) - 1, Character: units(d.lines[len(d.lines)-1])}
	}
	text := d.lines[line]
	at := 0
	for ; n > 0 && at < len(text); n-- {
		_, size := utf8.DecodeRuneInString(text[at:])
		at += size
	}
	return position{line, units(text[:at])}
}

// byteAt returns the offset of a place in its line, in bytes.
func (d *document) byteAt(p position) int {
	if p.Line < 0 || p.Line >= len(d.lines) {
		return 0
	}
	text := d.lines[p.Line]
	n := 0
	for at, c := range text {
		if n >= p.Character {
			return at
		}
		n += unitsOf(c)
	}
	return len(text)
}

// units returns the length of a text in UTF-16 code units.
func units(text string) int {
	n := 0
	for _, c := range text {
		n += unitsOf(c)
	}
	return n
}

func unitsOf(c rune) int {
	if c > 0xFFFF {
		return 2
	}
	return 1
}

// word returns the range of the name at a place. If there is no name, the range is
// the rest of the line.
func (d *document) word(from position) span {
	if from.Line >= len(d.lines) {
		return span{from, from}
	}
	rest := d.lines[from.Line][d.byteAt(from):]
	name := rest[:len(rest)-len(strings.TrimLeft(rest, nameBytes))]
	if name == "" {
		name = strings.TrimRight(rest, " \t")
	}
	return span{from, position{from.Line, from.Character + units(name)}}
}

// line returns the range from a place to the end of its line.
func (d *document) line(from position) span {
	if from.Line >= len(d.lines) {
		return span{from, from}
	}
	text := strings.TrimRight(d.lines[from.Line][d.byteAt(from):], " \t")
	return span{from, position{from.Line, from.Character + units(text)}}
}

const nameBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_/"

// all returns the range of the whole document.
func (d *document) all() span {
	last := len(d.lines) - 1
	return span{End: position{last, units(d.lines[last])}}
}

// inSchema reports whether a line belongs to the schema.
func (d *document) inSchema(line int) bool {
	return !d.suite || (d.schema.text != "" && line >= d.schema.line && line <= d.schema.line+strings.Count(d.schema.text, "\n"))
}

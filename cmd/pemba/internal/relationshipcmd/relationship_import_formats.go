package relationshipcmd

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"regexp"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

var (
	// preamble is what YAML allows before its content: blank lines, comments, directives and "---".
	preamble      = regexp.MustCompile(`^(?:(?:[ \t\r]*(?:#.*)?|%(?:YAML|TAG)[ \t].*|---(?:[ \t]+#.*|[ \t\r]*))\n)*`)
	yamlDirective = regexp.MustCompile(`^%(?:YAML|TAG)[ \t]`)
	yamlList      = regexp.MustCompile(`^-\s`)
	yamlEnd       = regexp.MustCompile(`^\.\.\.(?:\s+#.*)?$`)

	errStopped = errors.New("the reader stopped")
)

// emitRecord takes a relationship, as a value for JSON, and the line that it begins in.
type emitRecord func(line int, value any) error

// readRecords is cli.ReadLines for every format of import: it turns tables and lists into NDJSON.
func readRecords(in *bufio.Reader, found *doubts) iter.Seq2[cli.InputLine, error] {
	start, _ := in.Peek(in.Buffered()) // startsValidation has buffered the first line after the preamble
	skipped := preamble.Find(start)
	head := strings.TrimLeftFunc(string(start[len(skipped):]), unicode.IsSpace)
	firstLine, _, _ := strings.Cut(head, "\n")
	if beginsWithRelationship(firstLine) {
		return cli.ReadLines(in)
	}
	var read func(emitRecord) error
	switch header, err := findHeader(in, skipped); {
	case err != nil:
		read = func(emitRecord) error { return err }
	case tableHeader.MatchString(head):
		read = func(emit emitRecord) error { return tableRecords(in, emit) }
	case strings.HasPrefix(head, "["):
		read = func(emit emitRecord) error { return jsonRecords(in, emit) }
	case yamlList.MatchString(head):
		read = func(emit emitRecord) error { return yamlRecords(in, emit) }
	case header != nil:
		read = func(emit emitRecord) error { return csvRecords(in, header, found, emit) }
	case isHeader(strings.Fields(firstLine)):
		read = func(emit emitRecord) error { return spacedRecords(in, found, emit) }
	default:
		return cli.ReadLines(in)
	}
	in = withBlankStart(in, skipped)
	return func(yield func(cli.InputLine, error) bool) {
		var items, lastLine int
		err := read(func(line int, value any) error {
			text, err := humanize.JSON(value)
			if err != nil {
				return fmt.Errorf("line %d: %w", line, err)
			}
			l := cli.InputLine{Number: line, Text: string(text)}
			items++
			if line == lastLine {
				l.Item = items
			}
			lastLine = line
			if !yield(l, nil) {
				return errStopped
			}
			return nil
		})
		if fault, ok := errors.AsType[*textfile.EncodingError](err); ok {
			err = fault // and not what a parser made of it
		}
		if err != nil && !errors.Is(err, errStopped) {
			yield(cli.InputLine{}, cli.Refusedf("%w", err))
		}
	}
}

// beginsWithRelationship reports whether the first line settles that an input has one relationship
// on each line. A slow pipe is then read without waiting for more.
func beginsWithRelationship(firstLine string) bool {
	line := strings.TrimSpace(firstLine)
	_, err := engine.ParseRelationship(line)
	return err == nil || strings.HasPrefix(line, "{") || spacedRow.MatchString(line)
}

// withBlankStart replaces the buffered start of an input by blank lines, so that the others keep their numbers.
func withBlankStart(in *bufio.Reader, start []byte) *bufio.Reader {
	if len(start) == 0 {
		return in
	}
	blank := blankLines(start)
	_, _ = in.Discard(len(start)) // cannot fail, as it is buffered
	return bufio.NewReader(io.MultiReader(strings.NewReader(blank), in))
}

func blankLines(text []byte) string { return strings.Repeat("\n", bytes.Count(text, []byte("\n"))) }

func jsonRecords(in io.Reader, emit emitRecord) error {
	var uncounted bytes.Buffer
	dec := json.NewDecoder(io.TeeReader(in, &uncounted))
	line := 1
	items := 0
	offset := int64(0)
	_, err := dec.Token()
	for err == nil && dec.More() {
		var item json.RawMessage
		err = dec.Decode(&item)
		if err != nil {
			break
		}
		begin := dec.InputOffset() - int64(len(item))
		line += bytes.Count(uncounted.Next(int(begin-offset)), []byte("\n"))
		offset = begin
		items++
		if err := emit(line, item); err != nil {
			return err
		}
	}
	if err == nil {
		_, err = dec.Token()
	}
	if err != nil {
		return fmt.Errorf("the JSON array is malformed or truncated after line %d, item %d: %w", line, items, err)
	}
	for l, err := range cli.ReadLines(io.MultiReader(dec.Buffered(), in)) { // an empty export in YAML is "[]" too
		if err != nil || !yamlEnd.MatchString(l.Text) {
			return errors.New("there is text after the JSON array")
		}
	}
	return nil
}

// yamlRecords parses one item of the list at a time, so that memory does not grow with the file.
func yamlRecords(in *bufio.Reader, emit emitRecord) error {
	var item []byte
	first := 1
	indent := math.MaxInt // of the dash that began the item
	for line := 1; ; line++ {
		text, err := in.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		content := bytes.TrimLeft(text, " ")
		switch column := len(text) - len(content); {
		case bytes.HasPrefix(content, []byte("-")) && column <= indent:
			if err := emit.yamlItem(first, item); err != nil {
				return err
			}
			item = item[:0]
			first = line
			indent = column
			if bytes.HasPrefix(text, []byte("---")) { // the next document has its own indentation
				indent = math.MaxInt
			}
		case bytes.HasPrefix(text, []byte("%")) && yamlDirective.Match(text): // of the next document
			text = []byte("\n")
		}
		item = append(item, text...)
		if err != nil {
			return emit.yamlItem(first, item)
		}
	}
}

func (emit emitRecord) yamlItem(first int, item []byte) error {
	nodes, err := yamlNodes(item)
	if err != nil {
		return yamlItemFault(first, item, err)
	}
	for i := range nodes {
		value, err := yamlValue(&nodes[i])
		if err != nil {
			return fmt.Errorf("line %d: %w", first, err)
		}
		if err := emit(first, value); err != nil {
			return err
		}
	}
	return nil
}

// yamlNodes parses a list to the end of its text. yaml.Unmarshal would ignore what follows the
// list, such as an expiration that is indented too little.
func yamlNodes(text []byte) (all []yaml.Node, _ error) {
	dec := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var nodes []yaml.Node
		switch err := dec.Decode(&nodes); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, err
		}
		all = append(all, nodes...)
	}
}

// yamlItemFault counts lines from the start of the file, whereas the parser counts from the item.
func yamlItemFault(first int, item []byte, err error) error {
	if cli.Is[*yaml.TypeError](err) {
		return fmt.Errorf(`line %d: expected a list of relationships, each of which begins with "- "`, first)
	}
	line, reason := validationfile.YAMLFault(item, err)
	return fmt.Errorf("line %d: not YAML: %s", first+max(line, 1)-1, reason)
}

// yamlValue converts a node to a value for JSON. Numbers and times keep their text.
func yamlValue(n *yaml.Node) (value any, err error) {
	items := make([]any, len(n.Content))
	for i, child := range n.Content {
		if items[i], err = yamlValue(child); err != nil {
			return nil, err
		}
	}
	switch {
	case n.Kind == yaml.AliasNode:
		return nil, errors.New("YAML aliases are not supported: write out the value")
	case n.Kind == yaml.SequenceNode:
		return items, nil
	case n.Kind == yaml.MappingNode:
		fields := map[string]any{}
		for i := 0; i < len(items); i += 2 {
			fields[n.Content[i].Value] = items[i+1]
			if len(fields) <= i/2 {
				return nil, fmt.Errorf("duplicate key %q", n.Content[i].Value)
			}
		}
		return fields, nil
	case (n.Tag == "!!int" || n.Tag == "!!float") && json.Valid([]byte(n.Value)): // 007 and 0x1f are text
		return json.Number(n.Value), nil
	case n.Tag == "!!bool" || n.Tag == "!!null":
		err = n.Decode(&value)
		return value, err
	}
	return n.Value, nil
}

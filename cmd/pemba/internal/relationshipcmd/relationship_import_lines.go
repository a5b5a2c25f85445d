package relationshipcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/format/jsonkeys"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

const expectedObject = `{"resource":"document:plan","relation":"viewer","subject":"user:bo"}`

var (
	// spacedRow is what zed prints: the text form, with spaces for the first # and @.
	spacedRow = regexp.MustCompile(`^([\w/]+:[^\s#,;]+)\s+(\w+)\s+([^\s\[,;]+)\s*(\[.*)?$`)

	// textFormStart matches a line that is meant as the text form, even if it is invalid.
	textFormStart = regexp.MustCompile(`^[^#]*#[^#,;\t\[]*@`)
)

var errFence = errors.New("this is the fence of a Markdown code block: keep only the lines between the fences")

func isFence(line string) bool { return strings.HasPrefix(line, "```") }

// lineParser parses the lines of one input.
type lineParser struct {
	objects rowReader
	tuples  bool // names and ids follow OpenFGA's rules
}

func (p *lineParser) parse(line string) (engine.Relationship, error) {
	r, err := p.decode(line)
	isTupleText := p.tuples && !strings.HasPrefix(line, "{") // its ids may have braces, so its parser checks the keys
	if err != nil || isTupleText {
		return r, err
	}
	return r, jsonkeys.CheckLine(line)
}

// decode tries the forms of export first, so that they stay fast.
func (p *lineParser) decode(line string) (engine.Relationship, error) {
	if p.tuples {
		return p.decodeTuple(line)
	}
	r, err := backup.ParseLine(line)
	switch {
	case err == nil:
		return r, nil
	case isFence(line):
		return r, errFence
	case strings.HasPrefix(strings.ToLower(line), "sep="):
		return r, errors.New("sep= belongs only above the header of a table: delete the line, or follow it with " + expectedHeader)
	case line == "{":
		return r, errors.New("expected a JSON array, or a whole object on each line, such as " + expectedObject)
	case strings.HasPrefix(line, "{"):
		var fields map[string]json.RawMessage
		if json.Unmarshal([]byte(line), &fields) != nil {
			return r, err
		}
		return p.parseObject(fields)
	}
	if m := spacedRow.FindStringSubmatch(line); m != nil {
		return engine.ParseRelationship(m[1] + "#" + m[2] + "@" + m[3] + m[4])
	}
	if strings.ContainsAny(line, ",;| \t") && !textFormStart.MatchString(line) {
		if id := objectid.RoundedWithComma(line); id != "" {
			return r, errors.New(objectid.DescribeRounded(id))
		}
		// Without a header, the subject may be first, as in OpenFGA, and a time need not be an expiration.
		return r, fmt.Errorf("%.200q is neither type:id#relation@type:id nor RESOURCE RELATION SUBJECT; "+
			"if it is a title, delete it; to import a table, begin it with %s", line, expectedHeader)
	}
	return r, err
}

func (p *lineParser) decodeTuple(line string) (engine.Relationship, error) {
	if !strings.HasPrefix(line, "{") {
		return parseTuple(line)
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(line), &fields); err != nil {
		return engine.Relationship{}, fmt.Errorf("%w: expected a JSON array, or a whole object on each line, such as %s", err, expectedObject)
	}
	return p.parseObject(fields)
}

// parseObject treats a JSON object as a row with its own header.
func (p *lineParser) parseObject(fields map[string]json.RawMessage) (engine.Relationship, error) {
	names, cells := flattenObject("", fields)
	if err := p.objects.setHeader(names); err != nil {
		return engine.Relationship{}, fmt.Errorf("%w: expected an object such as %s (caveat, context and expires are optional fields)", err, expectedObject)
	}
	for i, c := range p.objects.columns {
		if c != contextColumn && strings.HasPrefix(cells[i], "{") {
			return engine.Relationship{}, fmt.Errorf("%q must be a string, as in %s", names[i], expectedObject)
		}
	}
	row, err := p.objects.convert(cells)
	if err != nil {
		return engine.Relationship{}, err
	}
	if err := jsonkeys.CheckContext(string(row.Context)); err != nil { // in the line, it may be a string
		return engine.Relationship{}, err
	}
	if p.tuples {
		return row.tuple()
	}
	text, err := humanize.JSON(row)
	if err != nil {
		return engine.Relationship{}, err
	}
	return backup.ParseLine(string(text))
}

// flattenObject turns OpenFGA's nested condition into condition_name and condition_context.
func flattenObject(prefix string, fields map[string]json.RawMessage) (names, cells []string) {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		value := fields[name]
		var nested map[string]json.RawMessage
		if prefix == "" && name == "condition" && json.Unmarshal(value, &nested) == nil {
			nestedNames, nestedCells := flattenObject("condition_", nested)
			names = append(names, nestedNames...)
			cells = append(cells, nestedCells...)
			continue
		}
		var cell string
		if json.Unmarshal(value, &cell) != nil { // neither a string nor null
			cell = string(value)
		}
		names = append(names, prefix+name)
		cells = append(cells, cell)
	}
	return names, cells
}

package fgafile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/format/jsonkeys"
	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// tuple is a tuple in YAML or JSON.
type tuple struct {
	User, Relation, Object field

	Condition *tupleCondition // nil if there is none
}

type tupleCondition struct {
	Name    field
	Context values
}

// field is a text whose key must not be repeated. encoding/json would keep only the last value.
type field string

// UnmarshalJSON is called once for each occurrence of the key.
func (f *field) UnmarshalJSON(data []byte) error {
	if *f != "" {
		return fmt.Errorf("a tuple has both %.300q and %.300s under one key: give each tuple its own braces", *f, data)
	}
	return json.Unmarshal(data, (*string)(f))
}

// ReadTuples reads tuples from YAML, JSON, JSON lines or CSV, as the name of the file says.
func ReadTuples(path string) ([]*fga.TupleKey, error) {
	data, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if err := checkText(path, data); err != nil {
		return nil, err
	}
	return parseTuples(path, data)
}

// ParseContext reads the context of a condition from JSON, as a tuple file has it.
func ParseContext(data []byte) (*structpb.Struct, error) {
	var v values
	err := v.UnmarshalJSON(data)
	return v.fields, err
}

func checkText(path string, data []byte) error {
	if len(bytes.TrimSpace(data)) == 0 { // as a failed export leaves it
		return fmt.Errorf("%s is empty", path)
	}
	return nil
}

func parseTuples(path string, data []byte) (_ []*fga.TupleKey, err error) {
	var tuples []tuple
	switch strings.ToLower(filepath.Ext(path)) {
	case ".yaml", ".yml":
		err = decodeYAML(path, data, &tuples)
	case ".json", ".jsonl", ".ndjson":
		tuples, err = jsonTuples(path, data)
	case ".csv":
		tuples, err = csvTuples(path, data)
	default:
		err = fmt.Errorf("%s: a tuple file must have the extension .yaml, .json, .jsonl or .csv", path)
	}
	if err != nil {
		return nil, err
	}
	return tupleKeys(path, tuples)
}

func tupleKeys(where string, tuples []tuple) ([]*fga.TupleKey, error) {
	keys := make([]*fga.TupleKey, len(tuples))
	for i, t := range tuples {
		keys[i] = &fga.TupleKey{User: string(t.User), Relation: string(t.Relation), Object: string(t.Object)}
		switch c := t.Condition; {
		case t.User == "" || t.Relation == "" || t.Object == "":
			return nil, fmt.Errorf("%s: tuple %d needs a user, a relation and an object", where, i+1)
		case strings.ContainsAny(string(t.User+t.Relation+t.Object), " \t\r\n"):
			return nil, fmt.Errorf("%s: tuple %d, %q, must not contain white space", where, i+1, t.Object+"#"+t.Relation+"@"+t.User)
		case c == nil:
		case c.Name != "":
			keys[i].Condition = &fga.RelationshipCondition{Name: string(c.Name), Context: c.Context.fields}
		case len(c.Context.fields.GetFields()) > 0:
			return nil, fmt.Errorf("%s: tuple %d has a context, but its condition has no name", where, i+1)
		default:
			return nil, fmt.Errorf("%s: tuple %d has a condition without a name: name it, or omit the key condition", where, i+1)
		}
	}
	return keys, nil
}

// jsonTuples reads arrays of tuples, or one tuple after the other.
func jsonTuples(path string, data []byte) (tuples []tuple, err error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	for {
		rest := bytes.TrimLeft(data[decoder.InputOffset():], " \t\r\n")
		next := make([]tuple, 1)
		offset := len(data) - len(rest)
		switch {
		case len(rest) == 0:
			return tuples, nil
		case rest[0] == '[':
			err = decoder.Decode(&next)
		default:
			err = decoder.Decode(&next[0])
		}
		if err == nil {
			err = jsonkeys.CheckRelationships(string(data[offset:decoder.InputOffset()]))
			if repeated, ok := errors.AsType[*jsonkeys.RepeatedError](err); ok {
				offset += repeated.Offset
			}
		}
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			offset = max(offset, min(int(syntax.Offset), len(data)))
		} else if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			err = fmt.Errorf("unexpected %s: a tuple is an object whose user, relation and object are strings", wrong.Value)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, 1+bytes.Count(data[:offset], []byte("\n")), err)
		}
		tuples = append(tuples, next...)
	}
}

// columns are those of a CSV file. The first five are required.
var columns = []string{"user_type", "user_id", "relation", "object_type", "object_id", "user_relation", "condition_name", "condition_context"}

func column(name string) int { return slices.Index(columns, strings.ToLower(name)) }

func csvTuples(path string, data []byte) ([]tuple, error) {
	reader := table.Reader{Known: func(name string) bool { return column(name) >= 0 }}
	head, err := reader.FindHeader(string(data))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if i := slices.IndexFunc(head.Above, func(line string) bool { return isTupleRow(head, line) }); i >= 0 {
		return nil, fmt.Errorf("%s:%d: this tuple is above the header, in line %d; move the header to the top", path, i+1, head.Line)
	}
	var tuples []tuple
	where := path
	err = head.EachRow(bytes.NewReader(data), func(line int, cells []string) error {
		next, err := csvTuple(head.Names, cells)
		if err != nil {
			where = fmt.Sprintf("%s:%d", path, line)
			return err
		}
		tuples = append(tuples, next)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", where, err)
	}
	return tuples, nil
}

// isTupleRow tells a title from a row that sorting has moved above the header.
func isTupleRow(head *table.Header, line string) bool {
	row, err := csvTuple(head.Names, strings.Split(line, string(head.Separator)))
	isComment := strings.HasPrefix(line, "#")
	return err == nil && !isComment && !strings.Contains(string(row.User+row.Relation+row.Object), " ")
}

func csvTuple(head, row []string) (t tuple, err error) {
	cells := map[string]string{}
	for i, cell := range row {
		cell = strings.TrimSpace(cell)
		if cell == "" {
			continue
		}
		if i >= len(head) || column(head[i]) < 0 || cells[strings.ToLower(head[i])] != "" {
			return t, fmt.Errorf("column %d is unknown or repeated; the columns are %s", i+1, strings.Join(columns, ", "))
		}
		cells[strings.ToLower(head[i])] = cell
	}
	for _, name := range columns[:5] {
		if cells[name] == "" {
			return t, fmt.Errorf("%s is missing", name)
		}
	}
	t.User = field(cells["user_type"] + ":" + cells["user_id"])
	t.Relation = field(cells["relation"])
	t.Object = field(cells["object_type"] + ":" + cells["object_id"])
	if cells["user_relation"] != "" {
		t.User += field("#" + cells["user_relation"])
	}
	c := &tupleCondition{Name: field(cells["condition_name"])}
	if cells["condition_context"] != "" {
		err = c.Context.UnmarshalJSON([]byte(cells["condition_context"]))
	}
	if c.Name != "" || len(c.Context.fields.GetFields()) > 0 { // a table cannot omit the cells of a condition
		t.Condition = c
	}
	return t, err
}

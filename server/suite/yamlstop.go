package suite

import (
	"errors"
	"io"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// yamlStop is where and why the parser stopped. Lines and columns count from 1.
type yamlStop struct {
	problem, context          string
	line, column, contextLine int
}

// findYAMLStop parses a text, and returns nil if it has no syntax error.
//
// yaml.v3 records the position but does not export it, so it is read by reflection. If an
// upgrade renames the fields, the result is nil, errors keep the library's less exact
// line, and TestBrokenLine fails.
func findYAMLStop(text string) *yamlStop {
	dec := yaml.NewDecoder(strings.NewReader(text))
	var err error
	for err == nil { // wrong indentation can end a document early
		err = dec.Decode(new(yaml.Node))
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	found := true
	field := func(path string, zero any) reflect.Value {
		v := reflect.ValueOf(dec)
		for name := range strings.SplitSeq("parser."+path, ".") {
			if v = reflect.Indirect(v); v.Kind() == reflect.Struct {
				v = v.FieldByName(name)
			}
		}
		if v.Kind() != reflect.TypeOf(zero).Kind() {
			found = false
			return reflect.ValueOf(zero)
		}
		return v
	}
	position := func(path string) int { return int(field(path, 0).Int()) + 1 }
	s := &yamlStop{problem: field("parser.problem", "").String(), context: field("parser.context", "").String()}
	mark := "parser.problem_mark"
	if s.problem == "" { // an unknown alias
		mark = "event.start_mark"
	}
	s.line, s.column = position(mark+".line"), position(mark+".column")
	if s.context != "" {
		s.contextLine = position("parser.context_mark.line")
	}
	if !found {
		return nil
	}
	return s
}

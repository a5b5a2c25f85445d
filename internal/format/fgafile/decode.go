package fgafile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/format/jsonkeys"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
)

// The messages of the YAML library, which name Go's types.
var (
	unknownKey = regexp.MustCompile(`^line (\d+): field (.*) not found in type .*`)
	wrongKind  = regexp.MustCompile(`^line (\d+): cannot unmarshal .* into (\[\]|bool|string|fgafile\.field)?`)
	kinds      = map[string]string{"[]": "a list", "bool": "true or false", "string": "a text", "fgafile.field": "a text", "": "keys with values"}
)

// decodeYAML decodes a file. An unknown key is an error: to pass over a misspelt
// "condition" would grant access.
func decodeYAML(path string, data []byte, into any) error {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	decoder.KnownFields(true)
	err := decoder.Decode(into)
	for err == nil {
		var more any
		err = decoder.Decode(&more)
		if more != nil {
			return fmt.Errorf("%s has several YAML documents; remove the --- between them", path)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	if wrong, ok := errors.AsType[*yaml.TypeError](err); ok {
		if m := unknownKey.FindStringSubmatch(wrong.Errors[0]); m != nil {
			return fmt.Errorf("%s:%s: unknown key %q; check its spelling and indentation", path, m[1], m[2])
		}
		if m := wrongKind.FindStringSubmatch(wrong.Errors[0]); m != nil {
			return fmt.Errorf("%s:%s: expected %s", path, m[1], kinds[m[2]])
		}
		return fmt.Errorf("%s: %s", path, wrong.Errors[0])
	}
	line, msg := validationfile.YAMLFault(data, err)
	return fmt.Errorf("%s: %s", validationfile.Place{File: path, Line: line}, msg)
}

// values are the values for the parameters of conditions.
type values struct{ fields *structpb.Struct }

// UnmarshalYAML keeps times as they are written.
func (v *values) UnmarshalYAML(node *yaml.Node) error {
	timesAsText(node)
	var fields map[string]any
	if err := node.Decode(&fields); err != nil {
		return err
	}
	data, err := json.Marshal(fields)
	if err != nil {
		return &yaml.TypeError{Errors: []string{fmt.Sprintf("line %d: the context has a key or a number that JSON does not allow", node.Line)}}
	}
	return v.UnmarshalJSON(data)
}

func timesAsText(node *yaml.Node) {
	if node.Tag == "!!timestamp" {
		node.Tag = "!!str"
	}
	for _, child := range node.Content {
		timesAsText(child)
	}
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *values) UnmarshalJSON(data []byte) (err error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	var fields map[string]any
	if !json.Valid(data) || decoder.Decode(&fields) != nil {
		return fmt.Errorf("the context %.60q is not a JSON object", data)
	}
	if err := jsonkeys.CheckContext(string(data)); err != nil {
		return err
	}
	largeAsText(fields)
	v.fields, err = structpb.NewStruct(fields)
	return err
}

// largeAsText turns integers that a double would round into strings, which conditions
// accept as numbers.
func largeAsText(value any) any {
	switch v := value.(type) {
	case json.Number:
		if _, err := strconv.ParseInt(string(v), 10, 54); errors.Is(err, strconv.ErrRange) {
			return string(v)
		}
	case map[string]any:
		for name, field := range v {
			v[name] = largeAsText(field)
		}
	case []any:
		for i, item := range v {
			v[i] = largeAsText(item)
		}
	}
	return value
}

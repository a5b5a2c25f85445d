package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// addYAML goes by way of JSON, so that one set of field names serves both.
func (p *Printer) addYAML(value any) error {
	if !p.single {
		value = []any{value} // lists of one, one after the other, are a list
	}
	data, err := humanize.JSON(value)
	if err != nil {
		return err
	}
	tokens := json.NewDecoder(bytes.NewReader(data))
	tokens.UseNumber()
	node, err := yamlNode(tokens)
	if err != nil {
		return err
	}
	enc := yaml.NewEncoder(&p.item)
	enc.SetIndent(2)
	if err := enc.Encode(node); err != nil {
		return err
	}
	return enc.Close()
}

// yamlNode converts the next JSON value. Fields keep their order, and numbers their digits.
func yamlNode(tokens *json.Decoder) (*yaml.Node, error) {
	token, err := tokens.Token()
	if err != nil {
		return nil, err
	}
	switch token := token.(type) {
	case string:
		return yamlString(token)
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, nil
	case bool, json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}, nil
	}
	node := &yaml.Node{Kind: yaml.SequenceNode}
	if token == json.Delim('{') {
		node.Kind = yaml.MappingNode
	}
	for tokens.More() {
		child, err := yamlNode(tokens)
		if err != nil {
			return nil, err
		}
		node.Content = append(node.Content, child)
	}
	_, err = tokens.Token() // the closing bracket
	return node, err
}

// yamlString returns a node that readers of YAML 1.1 and 1.2 take for this text.
func yamlString(text string) (*yaml.Node, error) {
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	switch {
	case len(text) > len("yes") && text[0] >= 'A' && text[0] <= 'z':
		// Most texts need no more. Node.Encode is slow.
	case strings.Contains(text, "\n") && strings.TrimSpace(text[:1]) == "", text == "=", text == "<<":
		node.Style = yaml.DoubleQuotedStyle // the library leaves these in a form that readers refuse
	default:
		return node, node.Encode(text) // unlike a node with a tag, this also quotes no and 12:30
	}
	return node, nil
}

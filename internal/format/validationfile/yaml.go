package validationfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/jsonkeys"
	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// Keys are the keys of a validation file.
var Keys = []string{"schema", "schemaFile", "relationships", "relationshipsFile", "assertions", "validation"}

// Validation is a parsed validation file. It keeps the YAML nodes, so that every
// message can name the line and column.
type Validation struct {
	*ValidationFile
	lines   []string // of the YAML file
	keys    map[string]*yaml.Node
	unknown []unknownKey
}

// ReadValidation reads a validation file into s.
func (s *ValidationFile) ReadValidation(data []byte) {
	v, ok := s.OpenValidation(data)
	if !ok {
		return
	}
	v.ReadSchema()
	v.refuseStrayStatements()
	v.readRelationships()
	v.readAssertions(v.keys["assertions"])
	v.readSets(v.keys["validation"])
}

// OpenValidation parses a validation file without reading its parts. If that fails,
// it adds an error and returns false.
func (s *ValidationFile) OpenValidation(data []byte) (v *Validation, ok bool) {
	data, err := textfile.Decode(data)
	if fault, ok := errors.AsType[*textfile.EncodingError](err); ok {
		s.Fail(Place{s.File, fault.Line, 0}, "%v", textfile.ErrEncoding)
		return nil, false
	}
	if err != nil {
		s.Fail(Place{s.File, 1, 0}, "%v", err)
		return nil, false
	}
	v = &Validation{ValidationFile: s, lines: strings.Split(string(data), "\n")}
	root, ok := v.document(data)
	if ok {
		before := len(s.Errors)
		v.keys = v.mapping(root, Keys...)
		if len(v.keys) == 0 && len(s.Errors) == before {
			v.Fail(v.at(root), "this is not a validation file: it has none of the keys %s", strings.Join(Keys, ", "))
		}
		v.dropBlank("schemaFile", "schema")
		v.dropBlank("relationshipsFile", "relationships")
	}
	return v, ok
}

// dropBlank removes one of two alternative keys if it is "", as programs write the unused one.
func (v *Validation) dropBlank(a, b string) {
	for _, key := range []string{a, b} {
		if n := v.keys[key]; !empty(v.keys[a]) && !empty(v.keys[b]) && n.Kind == yaml.ScalarNode && n.Value == "" {
			delete(v.keys, key)
		}
	}
}

// document returns the top node of the only YAML document.
func (v *Validation) document(data []byte) (*yaml.Node, bool) {
	dec := yaml.NewDecoder(bytes.NewReader(data))
	var doc yaml.Node
	if err := dec.Decode(&doc); err != nil {
		if errors.Is(err, io.EOF) {
			v.Fail(Place{v.File, 1, 0}, "the file is empty: a validation file has schema, relationships, assertions and validation")
		} else {
			v.syntaxFault(data, err)
		}
		return nil, false
	}
	for {
		var next yaml.Node
		switch err := dec.Decode(&next); {
		case errors.Is(err, io.EOF):
			return doc.Content[0], true
		case err != nil:
			v.syntaxFault(data, err)
			return nil, false
		case !empty(next.Content[0]): // a final "---" begins an empty one
			v.Fail(v.at(&next), "there is a second YAML document: a validation file must have only one")
			return nil, false
		}
	}
}

func (v *Validation) syntaxFault(data []byte, err error) {
	line, msg := YAMLFault(data, err)
	v.Fail(Place{v.File, max(line, 1), 0}, "not YAML: %s", msg)
}

func (v *Validation) at(n *yaml.Node) Place { return Place{v.File, n.Line, n.Column} }

// deref follows an alias.
func deref(n *yaml.Node) *yaml.Node {
	for n != nil && n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}

// empty reports whether a node is absent, null or {}.
func empty(n *yaml.Node) bool {
	return n == nil || (n.Kind == yaml.ScalarNode && n.Tag == "!!null") || (n.Kind == yaml.MappingNode && len(n.Content) == 0)
}

// entries calls f for each key of a mapping. The value may be an alias. A repeated key
// is an error.
func (v *Validation) entries(n *yaml.Node, what string, f func(key, value *yaml.Node)) {
	n = deref(n)
	if empty(n) {
		return
	}
	if n.Kind != yaml.MappingNode {
		v.Fail(v.at(n), "%s should be a mapping, with a key and a colon on each line", what)
		return
	}
	seen := map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		if seen[key.Value] {
			v.Fail(v.at(key), "the key %q appears twice", key.Value)
			continue
		}
		seen[key.Value] = true
		f(key, n.Content[i+1])
	}
}

// text returns the text of a scalar node.
func (v *Validation) text(n *yaml.Node, what string) (string, bool) {
	if n.Kind != yaml.ScalarNode {
		v.Fail(v.at(n), "%s should be text", what)
		return "", false
	}
	return n.Value, true
}

// besideFile reads a file whose name is relative to this one.
func (v *Validation) besideFile(n *yaml.Node, what string) (path string, data []byte, ok bool) {
	name, ok := v.text(n, what)
	if !ok {
		return "", nil, false
	}
	if v.Files == nil {
		v.Fail(v.at(n), "%s: other files are not allowed here: put the text under %s", what, strings.TrimSuffix(what, "File"))
		return "", nil, false
	}
	path = v.Files.Path(v.File, name)
	data, err := v.Files.Open(path)
	if err != nil {
		v.Fail(v.at(n), "%s: %v", what, err)
		return "", nil, false
	}
	return path, data, true
}

// HasSchema reports whether the file has a schema, or the name of a schema file.
func (v *Validation) HasSchema() bool {
	return !empty(v.keys["schema"]) || !empty(v.keys["schemaFile"])
}

// HasRelationships reports whether the file has relationships, or the name of a
// file with them.
func (v *Validation) HasRelationships() bool {
	return !empty(v.keys["relationships"]) || !empty(v.keys["relationshipsFile"])
}

// ReadSchema compiles the schema.
func (v *Validation) ReadSchema() {
	inline, file := v.keys["schema"], v.keys["schemaFile"]
	switch {
	case !empty(inline) && !empty(file):
		v.Fail(v.at(file), "the file has both schema and schemaFile: keep one")
	case !empty(file):
		if path, data, ok := v.besideFile(file, "schemaFile"); ok {
			v.Compile(path, string(data), func(line, column int) Place { return Place{path, line, column} })
		}
	case !empty(inline):
		if text, ok := v.schemaText(inline); ok {
			v.Compile(v.File, text, v.block(inline, text).place)
		}
	default:
		v.Compile(v.File, "", func(int, int) Place { return Place{File: v.File} })
	}
}

// block is a text in the file, with the line in the file for each of its lines.
// Folding and quoting in YAML can move lines.
type block struct {
	*Validation
	node  *yaml.Node
	lines []string
	at    []int // line in the file, from 0; -1 if unknown
}

// block finds each line of a text in the file. Equal lines are matched in their
// order.
func (v *Validation) block(n *yaml.Node, text string) *block {
	b := &block{v, n, strings.Split(text, "\n"), nil}
	b.at = make([]int, len(b.lines))
	waiting := make(map[string][]int, len(b.lines)) // by text, the last first
	for i := len(b.lines) - 1; i >= 0; i-- {
		b.at[i] = -1
		line := strings.TrimSpace(b.lines[i])
		waiting[line] = append(waiting[line], i)
	}
	for i := max(n.Line-1, 0); i < len(v.lines); i++ {
		line := strings.TrimSpace(v.lines[i])
		if next := waiting[line]; len(next) > 0 {
			b.at[next[len(next)-1]] = i
			waiting[line] = next[:len(next)-1]
		}
	}
	return b
}

// place converts a line and column of the text to a place in the file.
func (b *block) place(line, column int) Place {
	if line < 1 || line > len(b.lines) || b.at[line-1] < 0 {
		return b.Validation.at(b.node)
	}
	at := b.at[line-1]
	indent := strings.Index(b.Validation.lines[at], b.lines[line-1])
	return Place{b.File, at + 1, max(indent, 0) + max(column, 1)}
}

// ReadRelationships adds the relationships.
func (v *Validation) ReadRelationships() {
	v.refuseUnreadRelationships()
	v.refuseNestedRelationships()
	v.readRelationships()
}

func (v *Validation) readRelationships() {
	inline := v.keys["relationships"]
	file := v.keys["relationshipsFile"]
	if !empty(inline) && !empty(file) {
		v.Fail(v.at(file), "the file has both relationships and relationshipsFile: keep one")
		return
	}
	if !empty(file) {
		if path, data, ok := v.besideFile(file, "relationshipsFile"); ok {
			v.Files.ReadRelationships(v.ValidationFile, path, data)
		}
		return
	}
	if empty(inline) {
		return
	}
	text, ok := v.relationshipsText(inline)
	if !ok {
		return
	}
	b := v.block(inline, normalizeNewlines(text))
	for i, line := range b.lines {
		line = strings.TrimSpace(line)
		if NoRelationship(line) {
			continue
		}
		at := b.place(i+1, 1)
		r, err := engine.ParseRelationship(line)
		if err != nil {
			v.Fail(at, "%v%s", err, foldedHint(inline, line))
			continue
		}
		switch err := jsonkeys.CheckLine(line); {
		case err != nil && v.Files != nil:
			v.Fail(at, "%v", err)
		case err != nil: // in a request, which stores nothing
			v.Warn(at, "%v", err)
		}
		v.Add(at, r)
	}
}

// foldedHint returns a hint for relationships that YAML joined to one line.
func foldedHint(n *yaml.Node, line string) string {
	if n.Style&yaml.LiteralStyle != 0 || !strings.Contains(line, " ") {
		return ""
	}
	if n.Style&yaml.FoldedStyle == 0 {
		return ` (YAML joins the lines of a plain or quoted text: use "|")`
	}
	return ` (in a folded block ">", lines without an empty line between them are joined: use "|")`
}

func (v *Validation) readAssertions(n *yaml.Node) {
	keys := v.mapping(n, assertionKeys...)
	v.refuseUnread(keys)
	v.readClaims(keys["assertTrue"], "assertTrue", engine.Yes)
	v.readClaims(keys["assertFalse"], "assertFalse", engine.No)
	v.readClaims(keys["assertCaveated"], "assertCaveated", engine.Conditional)
}

// texts calls f for each text in a list.
func (v *Validation) texts(n *yaml.Node, what string, f func(item *yaml.Node)) {
	if empty(n) {
		return
	}
	if n.Kind != yaml.SequenceNode {
		v.Fail(v.at(n), "%s should be a list, with a dash before each item", what)
		return
	}
	for _, item := range n.Content {
		item = deref(item)
		if _, ok := v.text(item, "an item of "+what); ok {
			f(item)
		}
	}
}

func (v *Validation) readClaims(n *yaml.Node, key string, want engine.State) {
	v.texts(n, key, func(item *yaml.Node) {
		text := strings.TrimSpace(item.Value)
		name, values, with := strings.Cut(text, " with ")
		r, err := engine.ParseRelationship(strings.TrimSpace(name))
		if err != nil {
			v.Fail(v.at(item), "%v", err)
			return
		}
		if r.Trait != nil {
			v.Warn(v.at(item), "a caveat or an expiration has no effect in an assertion: specify values as `… with {json}`")
		}
		c := Claim{At: v.at(item), Text: text, Resource: r.Resource, Permission: r.Relation, Subject: r.Subject, Want: want}
		if with {
			if c.Context, err = ParseContext(values); err != nil {
				v.Fail(v.at(item), "%v", err)
				return
			}
		}
		v.Claims = append(v.Claims, c)
	})
}

func (v *Validation) readSets(n *yaml.Node) {
	v.entries(n, "validation", func(key, value *yaml.Node) {
		set, err := parseSet(strings.TrimSpace(key.Value))
		if err != nil {
			v.Fail(v.at(key), "%v", err)
			return
		}
		c := SetClaim{At: v.at(key), Resource: set.Object, Permission: set.Relation}
		v.texts(deref(value), key.Value, func(item *yaml.Node) {
			if strings.TrimSpace(item.Value) == "[]" {
				return // an empty set
			}
			m, err := parseFound(item.Value)
			if err != nil {
				v.Fail(v.at(item), "%v", err)
				return
			}
			c.Want = append(c.Want, m)
		})
		v.Sets = append(v.Sets, c)
	})
}

// ParseContext parses a JSON object with values for a caveat.
func ParseContext(text string) (map[string]any, error) {
	values, err := engine.ParseContext(text)
	if err != nil && !strings.Contains(text, `"`) && strings.ContainsAny(text, "“”„‘’'") {
		return nil, errors.New(`the caveat context: not a JSON object: keys and strings must have plain double quotes, as in {"hour": 9}`)
	}
	if err != nil {
		return nil, fmt.Errorf("the caveat context: %w", err)
	}
	return values, nil
}

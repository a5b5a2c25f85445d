package validationfile

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// Parts are the parts of a validation file as separate texts.
type Parts struct {
	Schema        string
	Relationships string // one on each line
	Assertions    string // YAML: assertTrue, assertFalse and assertCaveated
	Expected      string // YAML: a list of lines for each set
}

// The names of the parts, used as the file in a Place.
const (
	PartSchema        = "schema"
	PartRelationships = "relationships"
	PartAssertions    = "assertions"
	PartExpected      = "expected relations"
)

// ReadParts reads a suite from its parts.
func (s *ValidationFile) ReadParts(p Parts) {
	s.Compile(PartSchema, p.Schema, func(line, column int) Place { return Place{PartSchema, line, column} })
	number := 0
	for line := range strings.Lines(normalizeNewlines(strings.TrimPrefix(p.Relationships, textfile.Mark))) {
		number++
		line = strings.TrimSpace(line)
		if NoRelationship(line) {
			continue
		}
		at := Place{PartRelationships, number, 0}
		r, err := engine.ParseRelationship(line)
		if err != nil {
			s.Fail(at, "%v", err)
			continue
		}
		s.Add(at, r)
	}
	s.readPart(PartAssertions, p.Assertions, (*Validation).readAssertions)
	s.readPart(PartExpected, p.Expected, (*Validation).readSets)
	s.File = PartRelationships
	s.ValidateConstraints()
}

// NoRelationship reports whether a line of relationships is empty or a comment. People
// write # there too, as in YAML, and no relationship begins with it.
func NoRelationship(line string) bool {
	return line == "" || strings.HasPrefix(line, "//") || strings.HasPrefix(line, "#")
}

// readPart reads a part in YAML. The part can be empty.
func (s *ValidationFile) readPart(name, text string, read func(*Validation, *yaml.Node)) {
	s.File = name
	v := &Validation{ValidationFile: s, lines: strings.Split(text, "\n")}
	if blank(text) {
		return
	}
	if root, ok := v.document([]byte(text)); ok {
		read(v, root)
	}
}

// blank reports whether a YAML text has only comments.
func blank(text string) bool {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			return false
		}
	}
	return true
}

// Split splits a validation file into its parts. It does not check the content of
// the parts. The problems say why the file is not a validation file, or what the
// parts would lose.
func Split(file string, data []byte) (Parts, []Problem) {
	s := &ValidationFile{File: file}
	v, ok := s.OpenValidation(data)
	if !ok {
		return Parts{}, s.Errors
	}
	v.refuseUnread(map[string]*yaml.Node{"assertions": v.keys["assertions"]}) // that part is kept whole
	var p Parts
	for _, part := range []struct {
		key, file string
		to        *string
		read      func(*yaml.Node) (string, bool)
	}{{"schema", "schemaFile", &p.Schema, v.schemaText}, {"relationships", "relationshipsFile", &p.Relationships, v.relationshipsText}} {
		if n := v.keys[part.file]; !empty(n) {
			v.Fail(v.at(n), "%s: other files are not allowed here: put the text under %s", part.file, part.key)
		}
		if n := v.keys[part.key]; !empty(n) {
			*part.to, _ = part.read(n)
		}
	}
	for _, part := range []struct {
		key string
		to  *string
	}{{"assertions", &p.Assertions}, {"validation", &p.Expected}} {
		n := v.keys[part.key]
		if empty(n) {
			continue
		}
		text, err := printYAML(n)
		if err != nil {
			v.Fail(v.at(n), "%s: %v", part.key, err)
		}
		*part.to = text
	}
	return p, s.Errors
}

// printYAML prints a node.
func printYAML(n *yaml.Node) (string, error) {
	var b bytes.Buffer
	out := yaml.NewEncoder(&b)
	out.SetIndent(2)
	if err := out.Encode(n); err != nil {
		return "", err
	}
	return b.String(), out.Close()
}

// Join makes a validation file from its parts. The problems are YAML errors in the
// parts.
func Join(p Parts) (string, []Problem) {
	s := &ValidationFile{}
	root := &yaml.Node{Kind: yaml.MappingNode}
	add := func(key string, n *yaml.Node) {
		root.Content = append(root.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, n)
	}
	block := func(text string) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.LiteralStyle, Value: text}
	}
	add("schema", block(p.Schema))
	add("relationships", block(p.Relationships))
	for _, part := range []struct{ name, key, text string }{
		{PartAssertions, "assertions", p.Assertions}, {PartExpected, "validation", p.Expected},
	} {
		if blank(part.text) {
			continue
		}
		s.File = part.name
		v := &Validation{ValidationFile: s, lines: strings.Split(part.text, "\n")}
		if n, ok := v.document([]byte(part.text)); ok {
			add(part.key, n)
		}
	}
	if len(s.Errors) > 0 {
		return "", s.Errors
	}
	text, err := printExactly(root)
	if err != nil {
		s.Fail(Place{File: PartSchema}, "the file cannot be written as YAML: %v", err)
	}
	return text, s.Errors
}

// printExactly prints a document that has the same content as n when it is read
// again. The YAML encoder breaks some blocks and comments, such as a block that
// starts with a tab. If that happens, printExactly prints all texts in quotes and
// without comments.
func printExactly(n *yaml.Node) (string, error) {
	text, err := printYAML(n)
	if err == nil && readsAs(text, n) {
		return text, nil
	}
	text, err = printYAML(quoted(n))
	if err == nil && !readsAs(text, n) {
		err = errors.New("it would have a different content")
	}
	return text, err
}

func readsAs(text string, n *yaml.Node) bool {
	var doc yaml.Node
	if yaml.Unmarshal([]byte(text), &doc) != nil || len(doc.Content) != 1 {
		return false
	}
	return same(doc.Content[0], n)
}

// same reports whether two nodes have the same content, even if their style
// differs.
func same(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && a.Anchor == b.Anchor && a.ShortTag() == b.ShortTag() &&
		slices.EqualFunc(a.Content, b.Content, same)
}

// quoted returns a copy of n with its texts in quotes and without comments.
func quoted(n *yaml.Node) *yaml.Node {
	q := &yaml.Node{Kind: n.Kind, Tag: n.Tag, Value: n.Value, Anchor: n.Anchor, Alias: n.Alias}
	if n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str" {
		q.Style = yaml.DoubleQuotedStyle
	}
	for _, c := range n.Content {
		q.Content = append(q.Content, quoted(c))
	}
	return q
}

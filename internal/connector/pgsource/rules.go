package pgsource

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// Rules is a parsed rules file.
type Rules struct {
	Name  string
	store string
	rules []*rule
}

// writtenRule is what only setup knows about a rule.
type writtenRule struct {
	place          string // file:line
	entries        []*entry
	short          bool // the query is built from the only entry, and these:
	expires, where string

	accepted bool // an earlier release has set up the same rule, without checking its context
}

// entry is an item of tables, or the table of the short form.
type entry struct {
	place                  string
	table                  string // quoted
	resource, subject, key string // columns or expressions
	resources              string // a query
}

// parser keeps the first error.
type parser struct {
	file string
	err  error
}

// ParseRules parses a rules file. Errors name the file and line.
func ParseRules(file, text string) (*Rules, error) {
	var root, second yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&root); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s:1: the file is empty; it needs name and rules", file)
	} else if err != nil {
		return nil, syntaxError(file, text, err)
	}
	p := &parser{file: file}
	if err := decoder.Decode(&second); err == nil {
		p.fail(&second, "a file has one document, for one source")
	} else if !errors.Is(err, io.EOF) {
		return nil, syntaxError(file, text, err)
	}
	top := root.Content[0]
	fields := p.fields(top, "name", "store", "rules")
	out := &Rules{Name: p.required(top, fields, "name"), store: p.text(fields["store"])}
	if err := sourcestate.CheckName(out.Name); err != nil {
		p.fail(fields["name"], "%v", err)
	}
	list := fields["rules"]
	if list == nil || list.Kind != yaml.SequenceNode || len(list.Content) == 0 || len(list.Content) > sourcestate.MaxRules {
		p.fail(top, "rules must be a list of 1 to %d rules", sourcestate.MaxRules)
		return nil, p.err
	}
	for i, n := range list.Content {
		r := p.rule(resolved(n))
		if slices.ContainsFunc(out.rules, func(o *rule) bool { return o.Gives == r.Gives }) {
			p.fail(n, "an earlier rule also gives %s; combine their queries with UNION", r.Gives)
		}
		r.Number = i + 1
		out.rules = append(out.rules, r)
	}
	return out, p.err
}

func syntaxError(file, text string, err error) error {
	line, message := validationfile.YAMLFault([]byte(text), err)
	return fmt.Errorf("%s:%d: %s", file, max(line, 1), message)
}

func (p *parser) place(n *yaml.Node) string { return fmt.Sprintf("%s:%d", p.file, n.Line) }

func (p *parser) fail(n *yaml.Node, format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf("%s: %s", p.place(n), fmt.Sprintf(format, args...))
	}
}

func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func (p *parser) fields(n *yaml.Node, known ...string) map[string]*yaml.Node {
	if n.Kind != yaml.MappingNode {
		p.fail(n, "expected a mapping with keys among %s", strings.Join(known, ", "))
		return nil
	}
	fields := map[string]*yaml.Node{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		if !slices.Contains(known, key.Value) {
			p.fail(key, "unexpected key %q; expected one of %s", key.Value, strings.Join(known, ", "))
		} else if fields[key.Value] != nil {
			p.fail(key, "%s appears twice", key.Value)
		}
		fields[key.Value] = resolved(pair[1])
	}
	return fields
}

// text returns "" only for an absent key: an empty where must not select every row.
func (p *parser) text(n *yaml.Node) string {
	if n == nil {
		return ""
	}
	// YAML reads the first word of "!deleted AND x" as a tag.
	if n.Kind != yaml.ScalarNode || n.Tag == "!!null" || !strings.HasPrefix(n.Tag, "!!") || strings.TrimSpace(n.Value) == "" || strings.Contains(n.Value, "\x00") {
		p.fail(n, "expected non-empty text")
	}
	return strings.TrimSpace(n.Value)
}

func (p *parser) statement(n *yaml.Node) string { return strings.TrimRight(p.text(n), ";") }

func (p *parser) required(n *yaml.Node, fields map[string]*yaml.Node, key string) string {
	if fields[key] == nil {
		p.fail(n, "%s is missing", key)
	}
	return p.text(fields[key])
}

func (p *parser) rule(n *yaml.Node) *rule {
	fields := p.fields(n, "gives", "query", "tables", "table", "resource", "subject", "expires", "where")
	gives, err := sourcestate.ParseKind(p.required(n, fields, "gives"))
	if err != nil {
		p.fail(fields["gives"], "%v", err)
	}
	r := &rule{Gives: gives, written: &writtenRule{place: p.place(n)}}
	if fields["table"] != nil {
		p.shortRule(r, n)
		return r
	}
	tables := cmp.Or(fields["tables"], &yaml.Node{Kind: yaml.MappingNode})
	if fields["query"] == nil || tables.Kind != yaml.MappingNode {
		p.fail(n, "a rule needs either table, or query and optionally the mapping tables")
		return r
	}
	r.Query = p.statement(p.fields(n, "gives", "query", "tables")["query"])
	for pair := range slices.Chunk(tables.Content, 2) {
		items := []*yaml.Node{resolved(pair[1])}
		if items[0].Kind == yaml.SequenceNode {
			items = items[0].Content
		}
		for _, item := range items {
			p.entry(p.addEntry(r, pair[0]), resolved(item))
		}
	}
	return r
}

func (p *parser) shortRule(r *rule, n *yaml.Node) {
	fields := p.fields(n, "gives", "table", "resource", "subject", "expires", "where")
	e := p.addEntry(r, fields["table"])
	e.resource = p.required(n, fields, "resource")
	if !r.Gives.Wildcard || fields["subject"] != nil {
		e.subject = p.required(n, fields, "subject")
	}
	r.written.short = true
	r.written.expires = p.text(fields["expires"])
	r.written.where = p.statement(fields["where"])
}

func (p *parser) addEntry(r *rule, table *yaml.Node) *entry {
	e := &entry{place: p.place(table), table: pgx.Identifier(strings.SplitN(p.text(table), ".", 2)).Sanitize()}
	r.written.entries = append(r.written.entries, e)
	return e
}

func (p *parser) entry(e *entry, n *yaml.Node) {
	if n.Value == "all" {
		return
	}
	f := p.fields(n, "resource", "subject", "key", "resources")
	e.resource = p.text(f["resource"])
	e.subject = p.text(f["subject"])
	e.key = p.text(f["key"])
	e.resources = p.statement(f["resources"])
	direct := e.resource+e.subject != ""
	indirect := e.key != ""
	if direct == indirect || indirect != (f["resources"] != nil) {
		p.fail(n, "expected resource, subject or both; or key with resources; or the word all")
	}
}

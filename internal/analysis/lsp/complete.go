package lsp

import (
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// completer collects the completions for a place.
type completer struct {
	*names
	before string // the text before the word that the user is writing
	items  []completionItem
}

// complete returns the completions at the cursor.
func (s *server) complete(d *document, p *params) (any, error) {
	if p.Position.Line < 0 || p.Position.Line >= len(d.lines) {
		return []completionItem{}, nil
	}
	line := d.lines[p.Position.Line][:d.byteAt(p.Position)]
	c := &completer{names: d.names(), items: []completionItem{}}
	if !d.inSchema(p.Position.Line) {
		c.before = strings.TrimRight(line, nameBytes)
		c.reference()
		return c.items, nil
	}
	above := d.lines[d.schema.line:p.Position.Line]
	c.before = strings.TrimRight(strings.Join(append(slices.Clone(above), line), "\n"), nameBytes)
	c.inSchema(d, p.Position)
	return c.items, nil
}

func (c *completer) word(words ...string) {
	for _, w := range words {
		c.items = append(c.items, completionItem{Label: w, Kind: 14})
	}
}

// all adds every symbol that fits, but each name only once.
func (c *completer) all(fits func(*schema.Symbol) bool) {
	for i := range c.symbols {
		s := &c.symbols[i]
		if !fits(s) || slices.ContainsFunc(c.items, func(item completionItem) bool { return item.Label == s.Name }) {
			continue
		}
		item := completionItem{Label: s.Name, Kind: itemKinds[s.Kind], Detail: s.Declaration}
		if s.Doc != "" {
			item.Documentation = &markup{"markdown", s.Doc}
		}
		c.items = append(c.items, item)
	}
}

func (c *completer) kind(kinds ...schema.SymbolKind) {
	c.all(func(s *schema.Symbol) bool { return s.Parent < 0 && slices.Contains(kinds, s.Kind) })
}

// members adds the relations, permissions or constraints of a definition.
func (c *completer) members(parent int, kinds ...schema.SymbolKind) {
	c.all(func(s *schema.Symbol) bool {
		return parent >= 0 && s.Parent == parent && slices.Contains(kinds, s.Kind)
	})
}

var (
	typeBefore   = regexp.MustCompile(`([a-z][a-z0-9_/]*)(?::[^\s#@]*)?#$`)
	arrowBefore  = regexp.MustCompile(`([a-z_][a-z0-9_]*)\s*(?:->|\.(?:any|all)\()\s*$`)
	memberBefore = regexp.MustCompile(`(?:^|[\s{;])(relation|permission|constraint)\s+[a-z_][a-z0-9_]*\s*(?::|=)`)
	typeName     = regexp.MustCompile(`[a-z][a-z0-9_/]*`)
)

// reference completes a relationship or an assertion outside of the schema.
func (c *completer) reference() {
	if m := typeBefore.FindStringSubmatch(c.before); m != nil {
		c.members(c.find(-1, m[1]), schema.SymbolRelation, schema.SymbolPermission)
		return
	}
	if last := strings.TrimRight(c.before, " \t"); last == "" || strings.ContainsAny(last[len(last)-1:], "@-\"'") {
		c.kind(schema.SymbolDefinition)
	}
}

func (c *completer) inSchema(d *document, at position) {
	if m := typeBefore.FindStringSubmatch(c.before); m != nil {
		c.members(c.find(-1, m[1]), schema.SymbolRelation, schema.SymbolPermission)
		return
	}
	inside := c.around(d, at)
	text := strings.TrimRight(c.before, " \t\n")
	fresh := strings.TrimRight(c.before, " \t") // a new line starts a declaration, unless the line before ends with an operator
	begins := fresh == "" || fresh[len(fresh)-1] == '\n' || fresh[len(fresh)-1] == '{'
	goesOn := text != "" && strings.ContainsAny(text[len(text)-1:], ":=|+&-(>,")
	switch {
	case begins && !goesOn && inside < 0:
		c.word("definition", "caveat", "use", "partial", "import")
	case begins && !goesOn:
		c.word("relation", "permission", "constraint")
	case strings.HasSuffix(text, "use"):
		c.word(syntax.Flags()...)
	case strings.HasSuffix(text, "with"), strings.HasSuffix(text, "and"):
		c.kind(schema.SymbolCaveat)
		c.word("expiration")
	case strings.HasSuffix(text, "..."):
		c.kind(schema.SymbolPartial)
	default:
		c.inMember(inside)
	}
}

// around returns the definition around a place, or -1.
func (c *completer) around(d *document, at position) int {
	inside := -1
	for i := range c.symbols {
		s := &c.symbols[i]
		if s.Parent >= 0 || s.Kind == schema.SymbolCaveat || at.before(d.at(s.Pos)) {
			continue
		}
		inside = -1
		closed := s.End.IsValid() && strings.HasSuffix(d.schema.text[:min(s.End.Offset, len(d.schema.text))], "}")
		if !closed || at.before(d.at(s.End)) {
			inside = i
		}
	}
	return inside
}

// inMember completes the part of a declaration after its colon or equals sign.
func (c *completer) inMember(inside int) {
	found := memberBefore.FindAllStringSubmatch(c.before, -1)
	if found == nil || inside < 0 {
		return
	}
	switch found[len(found)-1][1] {
	case "relation":
		c.kind(schema.SymbolDefinition)
	case "constraint":
		if strings.HasSuffix(strings.TrimRight(c.before, " "), "=") {
			c.word(syntax.ConstraintKinds()...)
			return
		}
		c.members(inside, schema.SymbolRelation)
	case "permission":
		m := arrowBefore.FindStringSubmatch(c.before)
		if m == nil {
			c.members(inside, schema.SymbolRelation, schema.SymbolPermission)
			c.word("nil")
			return
		}
		left := c.find(inside, m[1])
		if left < 0 {
			return
		}
		_, allowed, _ := strings.Cut(c.symbols[left].Declaration, ":")
		for _, name := range typeName.FindAllString(allowed, -1) {
			c.members(c.find(-1, name), schema.SymbolRelation, schema.SymbolPermission)
		}
	}
}

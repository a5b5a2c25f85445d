package lsp

import (
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// names are the symbols that a document declares, and the places of their names.
type names struct {
	symbols []schema.Symbol
	places  []place
}

// place is a place where the name of a symbol is used. On the right of an arrow, a
// name can belong to several symbols; then there is a place for each.
type place struct {
	span
	symbol   int // index in symbols
	declared bool
}

func (d *document) names() *names {
	if d.known == nil {
		d.known = d.readNames()
	}
	return d.known
}

func (d *document) readNames() *names {
	n := &names{symbols: schema.Outline(d.schema.text)}
	for i, s := range n.symbols {
		n.places = append(n.places, place{d.named(s.NamePos, s.Name), i, true})
		for _, at := range s.Used {
			n.places = append(n.places, place{d.named(at, s.Name), i, false})
		}
	}
	if d.suite {
		n.readRelationships(d)
	}
	return n
}

func (d *document) named(at syntax.Pos, name string) span {
	start := d.at(at)
	return span{start, position{start.Line, start.Character + len(name)}}
}

// reference matches an object in a relationship or an assertion, with the relation
// after it.
var reference = regexp.MustCompile(`([a-z][a-z0-9_]*(?:/[a-z0-9_]+)*):[^\s#@"'<>\[\]]+(?:#([a-z_][a-z0-9_]*))?`)

// readRelationships finds the names outside of the schema.
func (n *names) readRelationships(d *document) {
	for i, line := range d.lines {
		if text := strings.TrimSpace(line); d.inSchema(i) || strings.HasPrefix(text, "#") || strings.HasPrefix(text, "//") {
			continue
		}
		for _, m := range reference.FindAllStringSubmatchIndex(line, -1) {
			typ := n.find(-1, line[m[2]:m[3]])
			if typ < 0 {
				continue
			}
			n.add(i, line, m[2], m[3], typ)
			if m[4] < 0 {
				continue
			}
			if member := n.find(typ, line[m[4]:m[5]]); member >= 0 {
				n.add(i, line, m[4], m[5], member)
			}
		}
	}
}

func (n *names) add(line int, text string, from, to, symbol int) {
	start := units(text[:from])
	n.places = append(n.places, place{span{position{line, start}, position{line, start + to - from}}, symbol, false})
}

// find returns the index of the definition with a name if parent is -1, otherwise
// of a relation or permission of that definition. It returns -1 if there is none.
func (n *names) find(parent int, name string) int {
	return slices.IndexFunc(n.symbols, func(s schema.Symbol) bool {
		return s.Parent == parent && s.Name == name && (parent >= 0 || s.Kind == schema.SymbolDefinition)
	})
}

// at returns the places at a cursor.
func (n *names) at(p position) []place {
	var found []place
	for _, place := range n.places {
		if place.has(p) {
			found = append(found, place)
		}
	}
	return found
}

// of returns all places of the symbols at a cursor. With tied, it also returns the
// places of all symbols that share a place with them, because renaming changes the
// names of all of them.
func (n *names) of(p position, tied bool) []place {
	wanted := map[int]bool{}
	for _, place := range n.at(p) {
		wanted[place.symbol] = true
	}
	for grown := tied; grown; {
		grown = false
		shared := map[position]bool{}
		for _, place := range n.places {
			shared[place.Start] = shared[place.Start] || wanted[place.symbol]
		}
		for _, place := range n.places {
			if shared[place.Start] && !wanted[place.symbol] {
				wanted[place.symbol] = true
				grown = true
			}
		}
	}
	var found []place
	seen := map[position]bool{}
	for _, place := range n.places {
		if wanted[place.symbol] && !seen[place.Start] {
			seen[place.Start] = true
			found = append(found, place)
		}
	}
	slices.SortFunc(found, func(a, b place) int {
		switch {
		case a.Start.before(b.Start):
			return -1
		case b.Start.before(a.Start):
			return 1
		}
		return 0
	})
	return found
}

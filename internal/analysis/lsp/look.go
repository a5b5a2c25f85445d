package lsp

import (
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// hover returns the declaration of a name and its comment.
func (s *server) hover(d *document, p *params) (any, error) {
	n := d.names()
	found := n.at(p.Position)
	if len(found) == 0 {
		return nil, nil
	}
	var texts []string
	for _, place := range found {
		symbol := &n.symbols[place.symbol]
		text := "```zed\n" + symbol.Declaration
		if symbol.Parent >= 0 {
			text += "  // of " + n.symbols[symbol.Parent].Name
		}
		text += "\n```"
		if symbol.Doc != "" {
			text += "\n\n" + symbol.Doc
		}
		texts = append(texts, text)
	}
	return map[string]any{"range": found[0].span, "contents": markup{"markdown", strings.Join(texts, "\n\n---\n\n")}}, nil
}

// definition returns the place where a name is declared.
func (s *server) definition(d *document, p *params) (any, error) {
	n := d.names()
	found := []location{}
	for _, use := range n.at(p.Position) {
		for _, place := range n.places {
			if place.declared && place.symbol == use.symbol {
				found = append(found, location{d.uri, place.span})
			}
		}
	}
	return found, nil
}

// references returns the places where a name is used.
func (s *server) references(d *document, p *params) (any, error) {
	found := []location{}
	for _, place := range d.names().of(p.Position, false) {
		if p.Context.IncludeDeclaration || !place.declared {
			found = append(found, location{d.uri, place.span})
		}
	}
	return found, nil
}

// The most similar kinds in the protocol, for symbols and for completions.
var (
	symbolKinds = map[schema.SymbolKind]int{
		schema.SymbolDefinition: 5, schema.SymbolPartial: 11, schema.SymbolCaveat: 12,
		schema.SymbolRelation: 8, schema.SymbolPermission: 6, schema.SymbolConstraint: 22,
	}
	itemKinds = map[schema.SymbolKind]int{
		schema.SymbolDefinition: 7, schema.SymbolPartial: 8, schema.SymbolCaveat: 3,
		schema.SymbolRelation: 5, schema.SymbolPermission: 2, schema.SymbolConstraint: 20,
	}
)

// symbols returns the outline of a document.
func (s *server) symbols(d *document, _ *params) (any, error) {
	top := []*documentSymbol{}
	all := map[int]*documentSymbol{}
	for i, symbol := range schema.Outline(d.schema.text) {
		name := d.named(symbol.NamePos, symbol.Name)
		out := &documentSymbol{
			Name: symbol.Name, Detail: symbol.Declaration, Kind: symbolKinds[symbol.Kind],
			Range: span{d.at(symbol.Pos), name.End}, SelectionRange: name,
		}
		if end := d.at(symbol.End); symbol.End.IsValid() && out.Range.End.before(end) {
			out.Range.End = end
		}
		all[i] = out
		if parent := all[symbol.Parent]; parent != nil {
			parent.Children = append(parent.Children, out)
		} else {
			top = append(top, out)
		}
	}
	return top, nil
}

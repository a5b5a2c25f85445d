package fgafile

import (
	"regexp"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

var (
	declaration = regexp.MustCompile(`^\s*(type|define|condition)\s+([\w./-]+)`)
	reference   = regexp.MustCompile(`[\[,]\s*([\w./-]+)|\swith\s+([\w./-]+)`)
)

// uncommented returns a line without its comment and its line end.
func uncommented(line string) string {
	if strings.HasPrefix(line, "#") {
		return ""
	}
	code, _, _ := strings.Cut(line, " #")
	return strings.TrimSuffix(strings.TrimSuffix(code, "\n"), "\r")
}

// Outline returns the declarations of a text in the modelling language, and where its types
// and conditions are used. The library's model has no positions, and the text may have
// errors, so it scans the lines itself.
func Outline(text string) []schema.Symbol {
	symbols := declarations(text)
	uses := map[schema.SymbolKind]map[string][]syntax.Pos{schema.SymbolDefinition: {}, schema.SymbolCaveat: {}}
	for i := range symbols {
		s := &symbols[i]
		if s.Parent < 0 {
			continue
		}
		var code strings.Builder // comments become spaces, so that offsets stay valid
		for line := range strings.Lines(text[s.Pos.Offset:s.End.Offset]) {
			kept := uncommented(line)
			code.WriteString(kept + strings.Repeat(" ", len(line)-len(kept)))
		}
		s.Declaration = strings.Join(strings.Fields(code.String()), " ")
		at := s.Pos
		for _, m := range reference.FindAllStringSubmatchIndex(code.String(), -1) {
			kind := schema.SymbolDefinition
			from := m[2]
			to := m[3]
			if from < 0 {
				kind = schema.SymbolCaveat
				from = m[4]
				to = m[5]
			}
			name := code.String()[from:to]
			at = at.After(text[at.Offset : s.Pos.Offset+from])
			s.Kind = schema.SymbolRelation
			uses[kind][name] = append(uses[kind][name], at)
		}
	}
	for i, s := range symbols {
		symbols[i].Used = uses[s.Kind][s.Name]
	}
	return symbols
}

// declarations returns every relation as a permission, and no uses.
func declarations(text string) (symbols []schema.Symbol) {
	next := syntax.Pos{Line: 1, Column: 1}
	parent := -1
	for line := range strings.Lines(text) {
		at := next
		code := uncommented(line)
		next = at.After(line)
		if m := declaration.FindStringSubmatchIndex(code); m != nil {
			s := schema.Symbol{Name: code[m[4]:m[5]], Parent: -1, Declaration: code[m[2]:m[5]], Pos: at.After(code[:m[2]]), NamePos: at.After(code[:m[4]])}
			switch keyword := code[m[2]:m[3]]; {
			case keyword == "type":
				s.Kind = schema.SymbolDefinition
				parent = len(symbols)
			case keyword == "condition":
				s.Kind = schema.SymbolCaveat
				parent = -1
			case parent < 0:
				continue
			default:
				s.Kind = schema.SymbolPermission
				s.Parent = parent
			}
			symbols = append(symbols, s)
		}
		if len(symbols) > 0 && strings.TrimSpace(code) != "" {
			end := at.After(code)
			symbols[len(symbols)-1].End = end
			if parent >= 0 {
				symbols[parent].End = end
			}
		}
	}
	return symbols
}

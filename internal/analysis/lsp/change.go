package lsp

import (
	"errors"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema/syntax"
)

// prepareRename returns the range of the name at the cursor, or null.
func (s *server) prepareRename(d *document, p *params) (any, error) {
	if found := d.names().at(p.Position); len(found) > 0 {
		return found[0].span, nil
	}
	return nil, nil
}

// rename changes a name everywhere in the document. If the schema would then have an
// error that it does not have now, it returns that error instead.
func (s *server) rename(d *document, p *params) (any, error) {
	places := d.names().of(p.Position, true)
	if len(places) == 0 {
		return nil, &refusal{"there is no name to rename here"}
	}
	edits := make([]textEdit, len(places))
	for i, place := range places {
		edits[i] = textEdit{place.span, p.NewName}
	}
	changed := newDocument(d.uri, d.version, d.edited(edits))
	if fault := newFault(s.faultsOf(d), s.faultsOf(changed)); fault != "" {
		return nil, &refusal{"the schema would not compile: " + fault}
	}
	return workspaceEdit{map[string][]textEdit{d.uri: edits}}, nil
}

// faultsOf returns the errors in the schema of a document.
func (s *server) faultsOf(d *document) syntax.ErrorList {
	_, err := s.config.NewSuite(d.path).CompileSchema(d.path, d.schema.text)
	if faults := syntax.ErrorList(nil); errors.As(err, &faults) {
		return faults
	}
	if err != nil {
		return syntax.ErrorList{{Msg: err.Error()}}
	}
	return nil
}

// newFault returns an error of which there are more after a change than before, or "".
// Positions and messages do not tell, because renaming changes them.
func newFault(before, after syntax.ErrorList) string {
	type sort struct {
		kind syntax.Kind
		code string
	}
	known := map[sort]int{}
	for _, f := range before {
		known[sort{f.Kind, f.Code}]++
	}
	for _, f := range after {
		of := sort{f.Kind, f.Code}
		known[of]--
		if known[of] < 0 {
			return f.Msg
		}
	}
	return ""
}

// edited returns the text after edits, which must be sorted and must not overlap.
func (d *document) edited(edits []textEdit) string {
	lines := slices.Clone(d.lines)
	for _, e := range slices.Backward(edits) {
		line := lines[e.Range.Start.Line] // each edit stays in its line
		lines[e.Range.Start.Line] = line[:d.byteAt(e.Range.Start)] + e.NewText + line[d.byteAt(e.Range.End):]
	}
	return strings.Join(lines, "\n")
}

// format formats the schema. It does not change a schema with errors.
func (s *server) format(d *document, _ *params) (any, error) {
	if d.schema.text == "" {
		return []textEdit{}, nil
	}
	text, err := syntax.Format(strings.Join(lineEnd.Split(d.schema.text, -1), "\n"))
	if err != nil {
		return []textEdit{}, nil // the diagnostics show the errors
	}
	if !d.suite {
		return changedTo(d.all(), d.text, text), nil
	}
	// The block ends where the next key begins. Keep the empty lines before that
	// key.
	old := strings.TrimRight(d.schema.text, " \t\n")
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i, line := range lines {
		if line != "" {
			lines[i] = strings.Repeat(" ", d.schema.indent) + line
		}
	}
	last := d.schema.line + strings.Count(old, "\n")
	where := span{position{Line: d.schema.line}, position{last, units(d.lines[last])}}
	return changedTo(where, strings.Join(d.lines[d.schema.line:last+1], "\n"), strings.Join(lines, "\n")), nil
}

func changedTo(where span, before, after string) []textEdit {
	if before == after {
		return []textEdit{}
	}
	return []textEdit{{where, after}}
}

// fixes offers the corrections that the compiler suggested.
func (s *server) fixes(d *document, p *params) (any, error) {
	actions := []any{}
	for _, problem := range p.Context.Diagnostics {
		if problem.Data == "" {
			continue
		}
		actions = append(actions, map[string]any{
			"title": "Change to " + problem.Data, "kind": "quickfix", "isPreferred": true, "diagnostics": []diagnostic{problem},
			"edit": workspaceEdit{map[string][]textEdit{d.uri: {{problem.Range, problem.Data}}}},
		})
	}
	return actions, nil
}

package coverage

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/format/table"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

var schemaLanguage = language{
	caveat:     "caveat",
	operators:  map[byte]string{'+': "+", '&': "&", '-': "-"},
	typeName:   func(name string) string { return name },
	operand:    func(_ string, x syntax.Expr) string { return syntax.ExprString(x) },
	isRelation: func(*syntax.Permission) bool { return false },
}

// OfValidation returns the Suite of a validation file without errors. e is its engine, and file
// names it in proposals. relationshipsFile is "" if it has its relationships itself.
func OfValidation(s *validationfile.ValidationFile, e engine.Engine, file, relationshipsFile string) (*Suite, error) {
	sections := map[engine.State]string{engine.Yes: "assertTrue", engine.No: "assertFalse", engine.Conditional: "assertCaveated"}
	propose := func(q question, answer engine.State, added []engine.Relationship) *Proposal {
		text := engine.Relationship{Resource: q.resource, Relation: q.permission, Subject: q.subject}.String()
		if len(q.context) > 0 {
			text = "'" + strings.ReplaceAll(text+" with "+contextText(q.context), "'", "''") + "'"
		}
		p := &Proposal{File: file, Section: sections[answer], Text: "- " + text}
		return p.with(added, relationshipsFile)
	}
	return ofValidationFile(s, e, format{contexts: true, conditional: true, relations: true, propose: propose})
}

// OfDecisions returns the Suite of a decision table without errors, whose content is data.
func OfDecisions(s *validationfile.ValidationFile, e engine.Engine, data []byte, relationshipsFile string) (*Suite, error) {
	columns := []string{"resource", "permission", "subject", "expected"}
	reader := table.Reader{Known: func(name string) bool { return slices.Contains(columns, normalize.Fold(name)) }}
	t, err := reader.Read(data)
	if err != nil {
		return nil, err
	}
	propose := func(q question, answer engine.State, added []engine.Relationship) *Proposal {
		values := []string{q.resource.String(), q.permission, q.subject.String(), validationfile.Word(answer)}
		row := make([]string, len(t.Head))
		for i, name := range t.Head {
			if column := slices.Index(columns, normalize.Fold(name)); column >= 0 {
				row[i] = values[column]
			}
		}
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma = t.Separator
		_ = w.WriteAll([][]string{row}) // the separator is one that was read, and a Builder cannot fail
		p := &Proposal{File: s.File, Text: strings.TrimSuffix(text.String(), "\n")}
		return p.with(added, relationshipsFile)
	}
	return ofValidationFile(s, e, format{conditional: true, relations: true, propose: propose})
}

// with adds the relationships of a case.
func (p *Proposal) with(added []engine.Relationship, file string) *Proposal {
	for _, r := range added {
		p.Relationships = append(p.Relationships, r.String())
		p.RelationshipsFile = file
	}
	return p
}

// OfSchema returns the Suite of a file that has a schema, but cannot have expectations.
func OfSchema(s *validationfile.ValidationFile, e engine.Engine) (*Suite, error) {
	return ofValidationFile(s, e, format{})
}

func ofValidationFile(s *validationfile.ValidationFile, e engine.Engine, proposals format) (*Suite, error) {
	f := &fixture{reader: e.Reader, objects: objectsOf(s.Relationships), format: proposals}
	for _, c := range s.Claims {
		q := question{c.Resource, c.Permission, c.Subject, c.Context}
		f.addContext(c.Context)
		f.askedIDs = append(f.askedIDs, c.Resource.ID, c.Subject.ID)
		f.expect(s.Schema.Relation(c.Resource.Type, c.Permission), func(ctx context.Context, e engine.Engine) (string, error) {
			answer, err := q.check(ctx, e)
			return validationfile.Word(answer.State), err
		})
	}
	for _, set := range s.Sets {
		f.askedIDs = append(f.askedIDs, set.Resource.ID)
		f.expectList(s.Schema.Relation(set.Resource.Type, set.Permission), func(ctx context.Context, e engine.Engine) (string, error) {
			return askSet(ctx, e, set)
		})
	}
	out := &Suite{engine: e, language: schemaLanguage, tree: &syntax.File{}, fixtures: []*fixture{f}}
	root := parseSource(s.SchemaFile, s.Schema.Source())
	root.place = func(pos syntax.Pos) validationfile.Place { return s.SchemaPlace(pos.Line, pos.Column) }
	return out, out.addSource(s, root, "", map[string]bool{})
}

// askSet returns the lines of an expected set.
func askSet(ctx context.Context, e engine.Engine, set validationfile.SetClaim) (lines string, _ error) {
	alone := &validationfile.ValidationFile{Sets: []validationfile.SetClaim{set}}
	for outcome, err := range alone.Run(ctx, e) {
		if err != nil {
			return "", err
		}
		if outcome.Failure != "" && len(outcome.Absent)+len(outcome.Surplus) == 0 {
			return "", errors.New(outcome.Failure)
		}
		lines = strings.Join(outcome.Found, "\n")
	}
	return lines, nil
}

// addSource adds a text after its imports. name is its path as the compiler resolves it.
func (s *Suite) addSource(from *validationfile.ValidationFile, src *source, name string, seen map[string]bool) error {
	for _, decl := range src.tree.Decls {
		imported, ok := decl.(*syntax.Import)
		if !ok {
			continue
		}
		next := path.Join(path.Dir(name), imported.Path)
		if seen[next] {
			continue
		}
		seen[next] = true
		file := from.Files.Path(from.SchemaFile, next)
		text, err := from.Files.Open(file)
		if err == nil {
			err = s.addSource(from, parseSource(file, string(text)), next, seen)
		}
		if err != nil {
			return err
		}
	}
	s.sources = append(s.sources, src)
	s.tree.Decls = append(s.tree.Decls, src.tree.Decls...)
	return nil
}

// parseSource parses a text that has compiled.
func parseSource(file, text string) *source {
	tree, _ := syntax.Parse(text)
	src := &source{file: file, tree: tree, place: placeIn(file)}
	for _, c := range tree.Comments {
		for i, line := range strings.Split(strings.TrimSuffix(c.Text, "*/"), "\n") {
			pos := syntax.Pos{Line: c.Pos.Line + i, Column: c.Pos.Column}
			src.comments = append(src.comments, comment{pos: pos, text: strings.TrimLeft(line, " \t/*"), own: c.Own})
		}
	}
	return src
}

func placeIn(file string) func(syntax.Pos) validationfile.Place {
	return func(pos syntax.Pos) validationfile.Place {
		return validationfile.Place{File: file, Line: pos.Line, Column: pos.Column}
	}
}

func contextText(values map[string]any) string {
	text, _ := json.Marshal(values) // they were decoded from JSON
	return string(text)
}

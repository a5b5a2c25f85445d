package fgafile

import (
	"path/filepath"
	"regexp"
	"strings"

	"github.com/openfga/language/pkg/go/transformer"
	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Positions locates the parts of a valid model in one of its files. The library's model has no positions.
type Positions struct {
	File         string
	Start        syntax.Pos
	Declarations map[string]Declaration // by "type#relation", or the name of a condition
	Comments     []syntax.Comment       // without their #

	statements []schema.Statement // without their File
}

// Declaration is the position of a relation or condition.
type Declaration struct {
	Pos      syntax.Pos
	Operands []syntax.Pos // in the order of the model; a […] is one
}

// ModelPositions reads the files of the store's model again.
func (s *Store) ModelPositions() ([]Positions, error) {
	if s.inlineModel != nil && s.text != "" { // a pipe cannot be read again
		return []Positions{s.positionsIn(s.modelPath, s.text)}, nil
	}
	files, err := modelFiles(s.modelPath)
	if err != nil {
		return nil, err
	}
	var all []Positions
	for _, file := range files {
		data, err := textfile.ReadFile(file)
		if err != nil {
			return nil, err
		}
		all = append(all, s.positionsIn(file, string(data)))
	}
	return all, nil
}

func (s *Store) positionsIn(file, text string) Positions {
	p := Positions{File: file, Start: syntax.Pos{Line: max(s.modelLine, 1), Column: 1}, Declarations: map[string]Declaration{}}
	if isJSON(text) && s.modelLine == 0 {
		p.scanJSON(text)
	} else {
		p.scan(text, s.modelLine, s.modelLines)
		p.statements = s.statementsIn(text)
	}
	return p
}

// modelFiles returns the modules of an fga.mod, or else the path itself.
func modelFiles(path string) ([]string, error) {
	if !strings.EqualFold(filepath.Ext(path), ".mod") {
		return []string{path}, nil
	}
	data, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	list, err := transformer.TransformModFile(string(data))
	if err != nil {
		return nil, err
	}
	var files []string
	for _, entry := range list.Contents.Value {
		files = append(files, beside(path, entry.Value))
	}
	return files, nil
}

var (
	declarationStart = regexp.MustCompile(`^\s*(?:extend\s+)?(type|define|condition)\s+([^\s:(]+)\s*:?`)
	operandToken     = regexp.MustCompile(`[\[\]]|[^\s()\[\],]+`)
)

// scan reads the modeling language. If count is not 0, the model has that many lines after the line skip.
func (p *Positions) scan(text string, skip, count int) {
	var typeName string
	var operands *operandScanner
	number := 0
	for line := range strings.Lines(text) {
		number++
		if number <= skip || (count > 0 && number > skip+count) {
			continue
		}
		code := uncommented(line)
		at := func(offset int) syntax.Pos { return syntax.Pos{Line: number, Column: 1}.After(line[:offset]) }
		if remark, ok := strings.CutPrefix(strings.TrimSpace(line[len(code):]), "#"); ok {
			p.Comments = append(p.Comments, syntax.Comment{Pos: at(strings.Index(line[len(code):], "#") + len(code)), Text: remark, Own: strings.TrimSpace(code) == ""})
		}
		start := 0
		if m := declarationStart.FindStringSubmatchIndex(code); m != nil {
			name := code[m[4]:m[5]]
			operands = nil
			switch code[m[2]:m[3]] {
			case "type":
				typeName = name
			case "condition":
				p.Declarations[name] = Declaration{Pos: at(m[4])}
			default:
				operands = &operandScanner{name: typeName + "#" + name, Declaration: Declaration{Pos: at(m[4])}}
				start = m[1]
			}
		}
		if operands == nil {
			continue
		}
		for _, m := range operandToken.FindAllStringIndex(code[start:], -1) {
			operands.next(code[start+m[0]:start+m[1]], at(start+m[0]))
		}
		p.Declarations[operands.name] = operands.Declaration
	}
}

// operandScanner finds the first token of each operand of a relation.
type operandScanner struct {
	Declaration
	name      string
	inOperand bool
	inList    bool
}

func (s *operandScanner) next(token string, at syntax.Pos) {
	isOperator := token == "or" || token == "and" || token == "not" // "but" still counts as part of the operand
	switch {
	case !s.inOperand:
		s.Operands = append(s.Operands, at)
		s.inOperand = true
		s.inList = token == "["
	case s.inList:
		s.inList = token != "]"
	case isOperator:
		s.inOperand = false
	}
}

// scanJSON reads a model as YAML, of which JSON is a subset, because that parser has positions.
func (p *Positions) scanJSON(text string) {
	var document struct {
		Types      []jsonType `yaml:"type_definitions"`
		CamelTypes []jsonType `yaml:"typeDefinitions"`
		Conditions map[string]yaml.Node
	}
	if yaml.Unmarshal([]byte(strings.ReplaceAll(text, "\t", " ")), &document) != nil {
		return // the parts keep the position of the start
	}
	for name, node := range document.Conditions {
		p.Declarations[name] = Declaration{Pos: nodePos(&node)}
	}
	for _, t := range append(document.Types, document.CamelTypes...) {
		for name, node := range t.Relations {
			p.Declarations[t.Type+"#"+name] = Declaration{Pos: nodePos(&node), Operands: jsonOperands(&node)}
		}
	}
}

type jsonType struct {
	Type      string
	Relations map[string]yaml.Node
}

func jsonOperands(userset *yaml.Node) []syntax.Pos {
	var operator struct {
		Union, Intersection struct{ Child []yaml.Node }
		Difference          struct{ Base, Subtract yaml.Node }
	}
	_ = userset.Decode(&operator) // the library has read it
	children := append(operator.Union.Child, operator.Intersection.Child...)
	if d := operator.Difference; !d.Base.IsZero() {
		children = []yaml.Node{d.Base, d.Subtract}
	}
	if len(children) == 0 {
		return []syntax.Pos{nodePos(userset)}
	}
	var all []syntax.Pos
	for _, child := range children {
		all = append(all, jsonOperands(&child)...)
	}
	return all
}

func nodePos(n *yaml.Node) syntax.Pos { return syntax.Pos{Line: n.Line, Column: n.Column} }

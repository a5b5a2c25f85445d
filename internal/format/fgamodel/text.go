package fgamodel

import (
	"fmt"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Text prints a model in OpenFGA's modelling language. The model need not be valid.
func Text(m *fga.AuthorizationModel) string {
	var b strings.Builder
	fmt.Fprintf(&b, "model\n  schema %s\n", m.GetSchemaVersion())
	for _, t := range m.GetTypeDefinitions() {
		fmt.Fprintf(&b, "\ntype %s\n", t.GetType())
		if len(t.GetRelations()) > 0 {
			b.WriteString("  relations\n")
		}
		for _, name := range sortedKeys(t.GetRelations()) {
			fmt.Fprintf(&b, "    define %s: %s\n", name, rewriteText(t.GetRelations()[name], allowedText(t, name)))
		}
	}
	for _, name := range sortedKeys(m.GetConditions()) {
		c := m.GetConditions()[name]
		var params []string
		for _, param := range sortedKeys(c.GetParameters()) {
			params = append(params, param+": "+paramType(c.GetParameters()[param]).String())
		}
		fmt.Fprintf(&b, "\ncondition %s(%s) {\n  %s\n}\n", name, strings.Join(params, ", "), strings.TrimSpace(c.GetExpression()))
	}
	return b.String()
}

func rewriteText(x *fga.Userset, direct string) string {
	op := " but not "
	switch x := x.GetUserset().(type) {
	case *fga.Userset_This:
		return direct
	case *fga.Userset_ComputedUserset:
		return x.ComputedUserset.GetRelation()
	case *fga.Userset_TupleToUserset:
		return x.TupleToUserset.GetComputedUserset().GetRelation() + " from " + x.TupleToUserset.GetTupleset().GetRelation()
	case *fga.Userset_Union:
		op = " or "
	case *fga.Userset_Intersection:
		op = " and "
	}
	var parts []string
	for _, operand := range Operands(x) {
		part := rewriteText(operand, direct)
		if Operands(operand) != nil {
			part = "(" + part + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, op)
}

func allowedText(t *fga.TypeDefinition, relation string) string {
	var parts []string
	for _, a := range allowed(t, relation) {
		parts = append(parts, referenceText(a.GetType(), a.GetRelation(), a.GetWildcard() != nil, a.GetCondition()))
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

func referenceText(typeName, relation string, wildcard bool, condition string) string {
	text := typeName
	switch {
	case wildcard:
		text += ":*"
	case relation != "":
		text += "#" + relation
	}
	if condition != "" {
		text += " with " + condition
	}
	return text
}

// Retell changes an explanation so that it speaks of the model, and not of its schema.
func (m *Model) Retell(s *engine.Step, contextual []engine.Relationship) {
	if len(s.Steps) == 1 && s.Kind == engine.StepSet && s.Steps[0].Relation == s.Relation+directMark {
		only := s.Steps[0] // a relation that is nothing but […] needs one step, not two
		s.Steps = only.Steps
		s.LeftOut = only.LeftOut
		s.Reason = only.Reason
	}
	s.Resource.Type = m.prefix.Type(s.Resource.Type)
	s.Reason = m.prefix.Reword(s.Reason)
	if s.Kind == engine.StepSet {
		s.Relation = strings.TrimSuffix(s.Relation, directMark)
	} else {
		s.Relation = m.retellExpression(s.Resource.Type, s.Relation)
	}
	if r := s.Relationship; r != nil {
		if direct := m.Schema.Relation(r.Resource.Type, r.Relation); s.Stored && !engine.Conforms(direct, &r.Subject, r.Trait) {
			s.Reason = "this model does not allow the tuple, so it is ignored"
		}
		if s.State == engine.Yes && slices.Contains(contextual, *r) {
			s.Reason = "a contextual tuple"
		}
		s.Relationship = new(m.prefix.Plain(*r))
	}
	for _, below := range s.Steps {
		m.Retell(below, contextual)
	}
}

// retellExpression turns "viewer: + parent:->viewer" into "[user] or viewer from parent".
// Operands and operators alternate, and no name has a space.
func (m *Model) retellExpression(typeName, expression string) string {
	words := strings.Split(expression, " ")
	for i, word := range words {
		operand := strings.Trim(word, "()")
		if i%2 == 1 {
			words[i] = map[string]string{"+": "or", "&": "and", "-": "but not"}[word]
		} else if parents, relation, ok := strings.Cut(operand, directMark+"->"); ok {
			words[i] = strings.Replace(word, operand, relation+" from "+parents, 1)
		} else if relation, ok := strings.CutSuffix(operand, directMark); ok {
			words[i] = strings.Replace(word, operand, allowedText(m.definitions[typeName], relation), 1)
		}
	}
	return strings.Join(words, " ")
}

// ExpressionText prints a part of the tree that Translate returned for a stored type, in the modeling language.
func (m *Model) ExpressionText(storedType string, x syntax.Expr) string {
	return m.retellExpression(m.prefix.Type(storedType), syntax.ExprString(x))
}

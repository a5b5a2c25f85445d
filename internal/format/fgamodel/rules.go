package fgamodel

import (
	"errors"
	"fmt"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
)

// maxNesting limits operators inside operators, and types inside the types of parameters.
const maxNesting = 100

// set is a relation of a type.
type set struct{ typeName, relation string }

// rules validates one model.
type rules struct {
	definitions
	conditions map[string]*fga.Condition
	sets       []set // all of them, in a fixed order
}

// validate returns the types of a model, or its first fault. The schema's compiler finds the
// faults in the expressions of conditions.
func validate(m *fga.AuthorizationModel) (definitions, error) {
	if v := m.GetSchemaVersion(); v != "1.1" && v != "1.2" {
		return nil, fmt.Errorf("schema version %.20q is not supported: use 1.1 or 1.2", v)
	}
	r := &rules{definitions: definitions{}, conditions: m.GetConditions()}
	for _, t := range m.GetTypeDefinitions() {
		if err := checkName(t.GetType()); err != nil {
			return nil, fmt.Errorf("type %q: %w", t.GetType(), err)
		}
		if r.definitions[t.GetType()] != nil {
			return nil, fmt.Errorf("type '%s' is defined twice", t.GetType())
		}
		r.definitions[t.GetType()] = t
		for _, name := range sortedKeys(t.GetRelations()) {
			r.sets = append(r.sets, set{t.GetType(), name})
		}
	}
	for _, name := range sortedKeys(r.conditions) {
		if err := checkCondition(name, r.conditions[name]); err != nil {
			return nil, fmt.Errorf("condition %q: %w", name, err)
		}
	}
	if err := r.each(r.checkRelation); err != nil {
		return nil, err
	}
	open := map[set]bool{}
	if err := r.each(func(s set) error { return r.checkCycle(s, open) }); err != nil {
		return nil, err
	}
	entered := r.entered()
	return r.definitions, r.each(func(s set) error {
		if !entered[s] {
			return errors.New("no user can ever have it: it needs a path to a type such as [user], on both sides of each 'and' and 'but not'")
		}
		return nil
	})
}

// each returns the first fault that check finds in any relation.
func (r *rules) each(check func(set) error) error {
	for _, s := range r.sets {
		if err := check(s); err != nil {
			return fmt.Errorf("relation '%s' of type '%s': %w", s.relation, s.typeName, err)
		}
	}
	return nil
}

func checkName(name string) error {
	switch {
	case name == "self" || name == "this" || name == "...":
		return errors.New("the name is reserved")
	case !isName(name):
		return errors.New("a name must not be empty, or contain spaces, control characters, ':' or '#'")
	}
	return nil
}

func checkCondition(key string, c *fga.Condition) error {
	if key != c.GetName() || !isName(key) {
		return fmt.Errorf("its name is %q, but must be the same as its key, without control characters", c.GetName())
	}
	for _, name := range sortedKeys(c.GetParameters()) {
		if name == "" || !isParamType(c.GetParameters()[name], maxNesting) {
			return fmt.Errorf("parameter %q needs a name and a type, with one generic type for each list or map and at most %d levels", name, maxNesting)
		}
	}
	return nil
}

func isParamType(t *fga.ConditionParamTypeRef, levels int) bool {
	switch items := t.GetGenericTypes(); t.GetTypeName() {
	case fga.ConditionParamTypeRef_TYPE_NAME_UNSPECIFIED:
		return false
	case fga.ConditionParamTypeRef_TYPE_NAME_LIST, fga.ConditionParamTypeRef_TYPE_NAME_MAP:
		return levels > 1 && len(items) == 1 && isParamType(items[0], levels-1)
	default:
		return len(items) == 0
	}
}

func (r *rules) rewrite(s set) *fga.Userset {
	return r.definitions[s.typeName].GetRelations()[s.relation]
}

func (r *rules) allowed(s set) []*fga.RelationReference {
	return allowed(r.definitions[s.typeName], s.relation)
}

func (r *rules) checkRelation(s set) error {
	if err := checkName(s.relation); err != nil {
		return err
	}
	if err := r.checkRewrite(s.typeName, r.rewrite(s), 0); err != nil {
		return err
	}
	switch direct := isDirect(r.rewrite(s)); {
	case direct && len(r.allowed(s)) == 0:
		return errors.New("it takes tuples, so it needs directly_related_user_types")
	case !direct && len(r.allowed(s)) > 0:
		return errors.New("it has directly_related_user_types, but no 'this' in its definition")
	}
	for _, a := range r.allowed(s) {
		if err := r.find(a.GetType(), a.GetRelation()); err != nil {
			return err
		}
		if name := a.GetCondition(); name != "" && r.conditions[name] == nil {
			if name == "$expression" {
				return errors.New("inline conditions (with $expression) are not supported; declare a named condition")
			}
			return fmt.Errorf("condition '%s' not found", name)
		}
	}
	return nil
}

func isThis(x *fga.Userset) bool {
	_, ok := x.GetUserset().(*fga.Userset_This)
	return ok
}

func isDirect(x *fga.Userset) bool { return isThis(x) || slices.ContainsFunc(Operands(x), isDirect) }

func (r *rules) checkRewrite(typeName string, x *fga.Userset, depth int) error {
	switch x := x.GetUserset().(type) {
	case nil:
		return errors.New("a part of its definition is empty")
	case *fga.Userset_This:
		return nil
	case *fga.Userset_ComputedUserset:
		return r.checkReference(set{typeName, x.ComputedUserset.GetRelation()})
	case *fga.Userset_TupleToUserset:
		return r.checkFrom(typeName, x.TupleToUserset)
	}
	switch {
	case len(Operands(x)) < 2:
		return errors.New("a union or an intersection needs at least two operands")
	case depth == maxNesting:
		return fmt.Errorf("its operators are nested more than %d deep", maxNesting)
	}
	for _, operand := range Operands(x) {
		if err := r.checkRewrite(typeName, operand, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (r *rules) checkReference(s set) error {
	if s.relation == "" {
		return errors.New("it refers to a relation without a name")
	}
	return r.find(s.typeName, s.relation)
}

// checkFrom validates "x from y".
func (r *rules) checkFrom(typeName string, x *fga.TupleToUserset) error {
	parents := set{typeName, x.GetTupleset().GetRelation()}
	if err := r.checkReference(parents); err != nil {
		return err
	}
	notPlain := func(a *fga.RelationReference) bool { return a.GetRelation() != "" || a.GetWildcard() != nil }
	if !isThis(r.rewrite(parents)) || slices.ContainsFunc(r.allowed(parents), notPlain) {
		return fmt.Errorf("'%s' follows 'from', so it must be a plain list of types, without wildcards, usersets or operators", parents.relation)
	}
	if len(r.targets(typeName, x)) == 0 {
		return fmt.Errorf("none of the types of '%s' has the relation '%s'", parents.relation, x.GetComputedUserset().GetRelation())
	}
	return nil
}

// targets returns the relations that "x from y" leads to.
func (r *rules) targets(typeName string, x *fga.TupleToUserset) (found []set) {
	for _, a := range r.allowed(set{typeName, x.GetTupleset().GetRelation()}) {
		if target := (set{a.GetType(), x.GetComputedUserset().GetRelation()}); r.rewrite(target) != nil {
			found = append(found, target)
		}
	}
	return found
}

// checkCycle refuses relations of one object that refer to each other. open has true for the
// relations on the way here, and false for those that are known to lead to no cycle.
func (r *rules) checkCycle(s set, open map[set]bool) error {
	if onTheWay, seen := open[s]; onTheWay {
		return fmt.Errorf("it leads to a cycle: '%s' is defined by itself", s.relation)
	} else if seen {
		return nil
	}
	open[s] = true
	for rest := []*fga.Userset{r.rewrite(s)}; len(rest) > 0; rest = append(rest[1:], Operands(rest[0])...) {
		if to := rest[0].GetComputedUserset(); to != nil {
			if err := r.checkCycle(set{s.typeName, to.GetRelation()}, open); err != nil {
				return err
			}
		}
	}
	open[s] = false
	return nil
}

// entered returns the relations that an object or a wildcard can have. Relations are
// recursive, so it searches until a round finds no more.
func (r *rules) entered() map[set]bool {
	e := &entries{rules: r, found: map[set]bool{}}
	for before := -1; len(e.found) > before; {
		before = len(e.found)
		e.visited = map[set]bool{}
		for _, s := range r.sets {
			e.enters(s)
		}
	}
	return e.found
}

type entries struct {
	*rules
	found, visited map[set]bool
}

func (e *entries) enters(s set) bool {
	if !e.found[s] && !e.visited[s] {
		e.visited[s] = true
		if e.entersBy(s, e.rewrite(s)) {
			e.found[s] = true
		}
	}
	return e.found[s]
}

func (e *entries) entersBy(s set, x *fga.Userset) bool {
	switch kind := x.GetUserset().(type) {
	case *fga.Userset_This:
		return slices.ContainsFunc(e.allowed(s), func(a *fga.RelationReference) bool {
			return a.GetRelation() == "" || e.enters(set{a.GetType(), a.GetRelation()})
		})
	case *fga.Userset_ComputedUserset:
		return e.enters(set{s.typeName, kind.ComputedUserset.GetRelation()})
	case *fga.Userset_TupleToUserset:
		return slices.ContainsFunc(e.targets(s.typeName, kind.TupleToUserset), e.enters)
	case *fga.Userset_Union:
		return slices.ContainsFunc(Operands(x), func(operand *fga.Userset) bool { return e.entersBy(s, operand) })
	}
	return !slices.ContainsFunc(Operands(x), func(operand *fga.Userset) bool { return !e.entersBy(s, operand) })
}

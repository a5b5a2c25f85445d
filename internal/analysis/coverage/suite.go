package coverage

import (
	"context"
	"reflect"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Suite is a test file whose expectations all hold, in a form that is independent of its format.
type Suite struct {
	engine   engine.Engine // with the compiled schema
	tree     *syntax.File  // of the whole schema; the sources share its nodes
	sources  []*source
	language language
	fixtures []*fixture // the first has the relationships that all tests share
}

// source is one text of a schema. The positions in its tree are relative to that text.
type source struct {
	file     string
	tree     *syntax.File
	comments []comment
	place    func(syntax.Pos) validationfile.Place
}

// language has the words of a schema language.
type language struct {
	caveat    string
	operators map[byte]string
	typeName  func(compiled string) string
	operand   func(typeName string, x syntax.Expr) string

	// isRelation reports whether a permission is only the language's way to declare a relation.
	isRelation func(*syntax.Permission) bool
}

// fixture is a set of relationships with the expectations about them.
type fixture struct {
	reader       engine.Reader
	objects      map[string][]string // sorted ids by type, of those that proposals may name
	expectations []*expectation
	askedIDs     []string // of the objects that the expectations name

	format   format
	contexts []map[string]any // of the expectations
}

// format writes proposals for one fixture.
type format struct {
	contexts    bool // an expectation can have a context
	conditional bool // an answer can be conditional
	relations   bool // an expectation can name a relation

	// propose is nil if the file cannot have expectations. added are the relationships that the
	// fixture lacks.
	propose func(q question, answer engine.State, added []engine.Relationship) *Proposal
}

// question is a check.
type question struct {
	resource   engine.Object
	permission string
	subject    engine.Subject
	context    map[string]any
}

// expectation is a question about a relation or permission.
type expectation struct {
	about  *schema.Relation
	isList bool

	// ask returns the answer as a text that is the same for equal answers.
	ask func(context.Context, engine.Engine) (string, error)

	answer string // of the schema
}

// denies includes lists, which deny whatever they omit.
func (x *expectation) denies() bool { return x.isList || x.answer == validationfile.Word(engine.No) }

func (f *fixture) expect(about *schema.Relation, ask func(context.Context, engine.Engine) (string, error)) {
	f.expectations = append(f.expectations, &expectation{about: about, ask: ask})
}

func (f *fixture) expectList(about *schema.Relation, ask func(context.Context, engine.Engine) (string, error)) {
	f.expectations = append(f.expectations, &expectation{about: about, isList: true, ask: ask})
}

func (f *fixture) has(o engine.Object) bool {
	_, found := slices.BinarySearch(f.objects[o.Type], o.ID)
	return found
}

// addContext keeps the first few different contexts.
func (f *fixture) addContext(values map[string]any) {
	if len(values) == 0 || len(f.contexts) == maxContexts {
		return
	}
	if !slices.ContainsFunc(f.contexts, func(known map[string]any) bool { return reflect.DeepEqual(known, values) }) {
		f.contexts = append(f.contexts, values)
	}
}

// check returns the answer to a question.
func (q question) check(ctx context.Context, e engine.Engine) (engine.Answer, error) {
	e.Context = q.context
	return e.Check(ctx, q.resource, q.permission, q.subject)
}

// objectsOf returns the sorted ids of all objects in some relationships, by type.
func objectsOf(relationships []engine.Relationship) map[string][]string {
	ids := map[string][]string{}
	for _, r := range relationships {
		ids[r.Resource.Type] = append(ids[r.Resource.Type], r.Resource.ID)
		if !r.Subject.IsWildcard() {
			ids[r.Subject.Type] = append(ids[r.Subject.Type], r.Subject.ID)
		}
	}
	for name, list := range ids {
		slices.Sort(list)
		ids[name] = slices.Compact(list)
	}
	return ids
}

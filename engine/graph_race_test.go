package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// operandKind is a way to grant. In its texts, N is the number of the operand, D a document and U a user.
// Each operand has its own type of groups, because a search from a user cannot tell those of one type apart.
type operandKind struct {
	relation, expr string
	grant          []string
}

var operandKinds = []operandKind{
	{"user", "opN", []string{"doc:D#opN@user:U"}},
	{"user | user:*", "opN", []string{"doc:D#opN@user:U"}},
	{"groupN#member", "opN", []string{"doc:D#opN@groupN:D-U#member", "groupN:D-U#member@user:U"}},
	{"groupN", "opN->member", []string{"doc:D#opN@groupN:g", "groupN:g#member@user:U"}},
	{"groupN", "opN.all(member)", []string{"doc:D#opN@groupN:g", "groupN:g#member@user:U"}},
	{"user", "(opN + parent->view)", []string{"doc:D#opN@user:U"}},
	{"user", "(opN - banned)", []string{"doc:D#opN@user:U"}},
}

// skewed is an intersection of which one operand is small. The results of its lookup are numbered from 0.
type skewed struct {
	kinds     []operandKind
	small     int
	resources bool // it is looked up from a user, not from a document
	schema    string
	root      string // the type that is looked up
	walks     bool   // there is no graph
}

const skewedResults = 2

func drawSkewed(random *rand.Rand) *skewed {
	s := &skewed{resources: random.IntN(2) == 0, root: "doc"}
	var exprs []string
	var groups, lines strings.Builder
	for i := range 2 + random.IntN(3) {
		kind := operandKinds[random.IntN(len(operandKinds))]
		s.kinds = append(s.kinds, kind)
		fmt.Fprintf(&groups, "definition group%d { relation member: user }\n", i)
		fmt.Fprintf(&lines, "relation op%d: %s\n", i, strings.ReplaceAll(kind.relation, "N", fmt.Sprint(i)))
		exprs = append(exprs, strings.ReplaceAll(kind.expr, "N", fmt.Sprint(i)))
	}
	s.small = random.IntN(len(exprs))
	for len(exprs) > 1 {
		i := random.IntN(len(exprs) - 1)
		both := "(" + exprs[i] + " & " + exprs[i+1] + ")"
		name := fmt.Sprint("part", len(exprs))
		fmt.Fprintf(&lines, "permission %s = %s\n", name, both)
		exprs = slices.Replace(exprs, i, i+2, []string{both, name, "(" + name + " + owner)"}[random.IntN(3)])
	}
	if random.IntN(3) == 0 {
		s.root = "shortcut"
	}
	s.schema = groups.String() + `
definition user {}
definition shortcut {
	relation target: doc
	permission view = target->view
}
definition doc {
relation parent: doc
relation owner: user
relation banned: user
` + lines.String() + "permission view = " + exprs[0] + "\n}"
	return s
}

// reads returns the cost of the complete lookup, given the size of the large operands, and the
// number of grants to somebody else.
func (s *skewed) reads(t *testing.T, large, unrelated int) int {
	var all []engine.Relationship
	grant := func(operand int, doc, user string) {
		names := strings.NewReplacer("N", fmt.Sprint(operand), "D", doc, "U", user)
		for _, text := range append([]string{"shortcut:D#target@doc:D"}, s.kinds[operand].grant...) {
			all = append(all, relationship(t, "%s", names.Replace(text)))
		}
	}
	for operand := range s.kinds {
		size := large
		if operand == s.small {
			size = skewedResults
		}
		for i := range size {
			if s.resources {
				grant(operand, fmt.Sprint(i), "ana")
			} else {
				grant(operand, "plan", fmt.Sprint(i))
			}
		}
	}
	for i := range unrelated {
		all = append(all, relationship(t, "doc:other%d#owner@user:other%d", i, i))
	}
	x := graphOnly(all...)
	if s.walks {
		x.view = nil
		x.Reader = weighingReader{engine.NewMemory(all...), &x.reads}
	}
	e := &engine.Engine{Schema: compile(t, s.schema), Reader: x}
	var found []string
	if s.resources {
		found = lines(e.LookupResources(t.Context(), s.root, "view", engine.Subject{Object: engine.Object{Type: "user", ID: "ana"}}, ""))
	} else {
		found = subjectsOf(t, e, engine.Object{Type: s.root, ID: "plan"})
	}
	if len(found) != skewedResults {
		t.Fatalf("%d results: %.200q\n%s", len(found), found, s.schema)
	}
	return x.reads
}

func TestIntersectionCostsItsSmallestOperand(t *testing.T) {
	const size = 400 // ten times as much exceeds what is cheaper to read than to check
	for n := range uint64(testenv.Size(6, 100)) {
		s := drawSkewed(rand.New(rand.NewPCG(*seed+n, 0)))
		base := s.reads(t, size, size)
		if enlarged := s.reads(t, 10*size, 10*size); enlarged > 2*base {
			t.Errorf("seed %d, resources %v, op%d is small: %d reads, and %d with ten times the data\n%s", *seed+n, s.resources, s.small, base, enlarged, s.schema)
		}
	}
}

// weighingReader counts a question as much as 16 entries of its answer, as the planner does.
type weighingReader struct {
	engine.Reader
	cost *int
}

func (r weighingReader) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	*r.cost += 16
	return r.Reader.Find(resource, relation, subject)
}

func (r weighingReader) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	return r.clip(r.Reader.Subjects(resource, relation, subjectType, subjectRelation, after))
}

func (r weighingReader) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	return r.clip(r.Reader.Resources(subject, resourceType, relation, after))
}

// clip returns pages as the store does.
func (r weighingReader) clip(page []engine.Entry, more bool, err error) ([]engine.Entry, bool, error) {
	const pageSize = 512
	*r.cost += 16 + min(len(page), pageSize)
	return page[:min(len(page), pageSize)], more || len(page) > pageSize, err
}

// Checking each member of a large operand would cost at least 48 times its size.
func TestIntersectionCostsItsSmallestOperandWithoutGraph(t *testing.T) {
	const size = 5000
	for n := range uint64(testenv.Size(6, 20)) {
		s := drawSkewed(rand.New(rand.NewPCG(*seed+n, 0)))
		s.walks = true
		if !s.resources && strings.Contains(s.kinds[s.small].relation, "*") {
			continue // the walk starts from no operand that may hold the wildcard
		}
		if cost := s.reads(t, size, 0); cost > 12*size {
			t.Errorf("seed %d, resources %v, op%d is small: the cost is %d\n%s", *seed+n, s.resources, s.small, cost, s.schema)
		}
	}
}

func TestAllArrowCostsItsSmallestTarget(t *testing.T) {
	s := compile(t, `
definition user {}
definition team { relation member: user }
definition doc {
	relation team: team
	permission view = team.all(member)
}`)
	cost := func(small, size int) int {
		var all []engine.Relationship
		for team := range 6 {
			all = append(all, relationship(t, "doc:d#team@team:%d", team), relationship(t, "team:%d#member@user:0", team))
			for i := 1; i < size && team != small; i++ {
				all = append(all, relationship(t, "team:%d#member@user:%d", team, i))
			}
		}
		x := graphOnly(all...)
		if got := subjectsOf(t, &engine.Engine{Schema: s, Reader: x}, all[0].Resource); !slices.Equal(got, []string{"0"}) {
			t.Errorf("viewers: %q", got)
		}
		return x.reads
	}
	for _, small := range []int{0, 5} {
		if few, many := cost(small, 300), cost(small, 3000); many > 2*few {
			t.Errorf("team %d is small: %d reads, and %d with ten times the members in the others", small, few, many)
		}
	}
}

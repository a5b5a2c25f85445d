// Package shapes generates common shapes of authorization data, for tests and benchmarks of
// checks. The question is always whether a user may view a page.
package shapes

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// Schema is that of all shapes.
const Schema = `
caveat on_site(office bool) { office }
definition person {}
definition unit {
	relation member: person | person with on_site | unit#member
}
definition custom_role {
	relation may_view: person:*
}
definition grant {
	relation holder: person
	relation role: custom_role
	permission view = holder & role->may_view
}
definition space {
	relation parent: space
	relation grant: grant
	relation viewer: person | unit#member
	permission view = viewer + grant->view + parent->view
}
definition page {
	relation space: space
	relation viewer: person | unit#member
	relation banned: unit#member
	permission view = (viewer + space->view) - banned
}`

// Names lists the shapes. The first is the baseline.
func Names() []string {
	return []string{"flat", "drive", "teams", "company", "contractors", "bindings", "bans", "joiners"}
}

// Shape is the data of one shape. Its ids are UUIDs, so the shapes in one store are interleaved.
type Shape struct {
	Relationships []engine.Relationship

	name          string
	pages, people int
	random        *rand.Rand
	added         map[engine.Relationship]bool
}

// New generates a shape with about n groups or grants, and 3 to 20 times as many relationships.
func New(name string, n int) *Shape {
	s := &Shape{name: name, pages: 10, people: 10 * n, random: rand.New(rand.NewPCG(1, 0)), added: map[engine.Relationship]bool{}}
	switch name {
	case "flat": // pages shared with single users
		s.pages = n
		s.people = 100
		s.scatter(10*n, "page#viewer@person", n, s.people)
	case "drive": // nested spaces, shared with nested departments
		s.pages = 10 * n
		s.people = 3 * n
		s.departments(n, 6, 0)
		for i := 1; i < n; i++ {
			s.add("space#parent@space", i, (i-1)/4)
			s.add("space#viewer@unit#member", i, min(1+s.random.IntN(3*i), n-1))
		}
		s.scatter(s.pages, "page#space@space", s.pages, n)
	case "teams": // each page is shared with a third of all teams
		s.departments(n, 0, 0)
		s.scatter(4*n, "page#viewer@unit#member", s.pages, n)
	case "company", "contractors": // pages shared with a division; contractors have a caveat
		s.pages = 1000
		s.departments(n, 3, map[string]int{"contractors": 50}[name])
		s.scatter(s.pages, "page#viewer@unit#member", s.pages, 4)
	case "bindings":
		s.bindings(n)
	case "bans": // the wide side is on the right of an exclusion
		s.departments(n, 30, 0)
		s.scatter(s.pages, "page#viewer@unit#member", s.pages, 1)
		s.scatter(n, "page#banned@unit#member", s.pages, n)
	case "joiners": // the subject's side is the wide one: few users, each in many teams
		s.pages = 500
		s.people = 20
		s.scatter(4*n, "unit#member@person", 4*n, s.people)
		s.scatter(40*s.pages, "page#viewer@unit#member", s.pages, 8*n)
	default:
		panic("shapes: unknown shape " + name)
	}
	s.added = nil
	return s
}

// Question returns a random page and user.
func (s *Shape) Question(r *rand.Rand) (engine.Object, engine.Subject) {
	return s.object("page", r.IntN(s.pages)), engine.Subject{Object: s.object("person", r.IntN(s.people))}
}

// FirstPage returns a page that every shape has.
func (s *Shape) FirstPage() engine.Object { return s.object("page", 0) }

// Churn returns relationships to an empty group and grant: writing them changes the structure,
// but no answer.
func (s *Shape) Churn(r *rand.Rand) []engine.Relationship {
	empty := -1 - r.IntN(1<<30)
	return []engine.Relationship{
		s.relationship("unit#member@unit#member", r.IntN(1000), empty),
		s.relationship("page#viewer@unit#member", r.IntN(s.pages), empty),
		s.relationship("space#grant@grant", 0, empty),
	}
}

// bindings puts n grants of custom roles on one space. Half of the roles may view.
func (s *Shape) bindings(n int) {
	s.pages = 2000
	s.people = 2 * n
	for role := range 10 {
		r := s.relationship("custom_role#may_view@person", role, 0)
		r.Subject.ID = engine.Wildcard
		s.Relationships = append(s.Relationships, r)
	}
	for i := range n {
		s.add("space#grant@grant", 0, i)
	}
	s.scatter(n, "grant#role@custom_role", n, 20)
	s.scatter(n, "grant#holder@person", n, s.people)
	s.scatter(s.pages, "page#space@space", s.pages, 1)
}

// departments puts each user in one of n groups. Unless they are 0, each group has fanOut
// subgroups, and one in caveated memberships has a caveat.
func (s *Shape) departments(n, fanOut, caveated int) {
	for i := 1; i < n && fanOut > 0; i++ {
		s.add("unit#member@unit#member", (i-1)/fanOut, i)
	}
	for i := range s.people {
		r := s.relationship("unit#member@person", s.random.IntN(n), i)
		if caveated > 0 && i%caveated == 0 {
			r.Trait = &engine.Trait{Caveat: "on_site"}
		}
		s.Relationships = append(s.Relationships, r)
	}
}

// scatter gives the resources, in turn, up to n random subjects in all.
func (s *Shape) scatter(n int, kind string, resources, subjects int) {
	for i := range n {
		s.add(kind, i%resources, s.random.IntN(subjects))
	}
}

func (s *Shape) add(kind string, resource, subject int) {
	if r := s.relationship(kind, resource, subject); !s.added[r] {
		s.added[r] = true
		s.Relationships = append(s.Relationships, r)
	}
}

// relationship takes a kind as "type#relation@type[#relation]".
func (s *Shape) relationship(kind string, resource, subject int) engine.Relationship {
	left, right, _ := strings.Cut(kind, "@")
	resourceType, relation, _ := strings.Cut(left, "#")
	subjectType, subjectRelation, _ := strings.Cut(right, "#")
	return engine.Relationship{
		Resource: s.object(resourceType, resource), Relation: relation,
		Subject: engine.Subject{Object: s.object(subjectType, subject), Relation: subjectRelation},
	}
}

func (s *Shape) object(typeName string, i int) engine.Object {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d", s.name, typeName, i))
	// version and variant
	sum[6] = sum[6]&0x0f | 0x40
	sum[8] = sum[8]&0x3f | 0x80
	h := hex.EncodeToString(sum[:16])
	return engine.Object{Type: typeName, ID: h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]}
}

package releases

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// features are the patterns that a generated multi-tenant schema uses. Unlike a random world,
// such a schema has data of any size.
type features uint

const (
	inheritedBans features = 1 << iota
	bannedGroups
	tenantGuard
	wildcards
	caveats
	expirations

	allFeatures = expirations<<1 - 1
)

func (f features) has(some features) bool { return f&some != 0 }

// with returns text if the schema has one of the features.
func (f features) with(some features, text string) string {
	if f.has(some) {
		return text
	}
	return ""
}

func (f features) schema() string {
	conditional := f.with(caveats, " | user with on_site") + f.with(expirations, " | user with expiration")
	return f.with(expirations, "use expiration\n") + f.with(caveats, "caveat on_site(office bool) { office }\n") + `
definition user {}
definition group {
	relation member: user | group#member` + conditional + `
}
definition tenant {
	relation member: user
}
definition folder {
	relation parent: folder
	relation viewer: user | group#member` + f.with(wildcards, " | user:*") + conditional + `
	relation banned: user` + f.with(bannedGroups, " | group#member") + `
	// pemba:ban
	permission barred = banned` + f.with(inheritedBans, " + parent->barred") + `
	permission view = (viewer + parent->view)` + f.with(inheritedBans|bannedGroups, " - barred") + `
}
definition document {
	relation tenant: tenant
	relation parent: folder
	relation viewer: user
	permission shared = viewer + parent->view
	permission view = shared` + f.with(tenantGuard, " & tenant->member") + `
}
`
}

// tenant generates the relationships of one tenant, whose name is the prefix of all its ids.
type tenant struct {
	*rand.Rand
	features      features
	name          string
	relationships []engine.Relationship
	added         map[engine.Relationship]bool
}

func newTenant(r *rand.Rand, f features, name string) *tenant {
	return &tenant{Rand: r, features: f, name: name, added: map[engine.Relationship]bool{}}
}

func (t *tenant) object(typeName string, i int) engine.Object {
	return engine.Object{Type: typeName, ID: fmt.Sprintf("%s/%d", t.name, i)}
}

// relationship takes a kind as "type#relation@type[#relation]".
func (t *tenant) relationship(kind string, resource, subject int) engine.Relationship {
	left, right, _ := strings.Cut(kind, "@")
	resourceType, relation, _ := strings.Cut(left, "#")
	subjectType, subjectRelation, _ := strings.Cut(right, "#")
	return engine.Relationship{
		Resource: t.object(resourceType, resource), Relation: relation,
		Subject: engine.Subject{Object: t.object(subjectType, subject), Relation: subjectRelation},
	}
}

func (t *tenant) add(kind string, resource, subject int) {
	t.insert(t.relationship(kind, resource, subject))
}

func (t *tenant) insert(r engine.Relationship) {
	if !t.added[r.Key()] {
		t.added[r.Key()] = true
		t.relationships = append(t.relationships, r)
	}
}

// addConditional gives some relationships a caveat or an expiration, if the schema allows it.
func (t *tenant) addConditional(kind string, resource, subject int) {
	r := t.relationship(kind, resource, subject)
	switch n := t.IntN(10); {
	case n == 0 && t.features.has(caveats):
		r.Trait = &engine.Trait{Caveat: "on_site"}
	case n == 1 && t.features.has(caveats):
		r.Trait = &engine.Trait{Caveat: "on_site", Context: object{"office": t.IntN(2) == 0}}
	case n == 2 && t.features.has(expirations):
		r.Trait = &engine.Trait{Expires: farFuture()}
	case n == 3 && t.features.has(expirations):
		r.Trait = &engine.Trait{Expires: recentPast()}
	}
	t.insert(r)
}

// population is how many objects of each type a tenant has.
type population struct{ users, groups, folders, documents int }

// populate generates an ordinary tenant, in which most users see few of the documents.
func (t *tenant) populate(p population) {
	for user := range p.users {
		if t.IntN(10) > 0 { // the others have left, but still have grants
			t.add("tenant#member@user", 0, user)
		}
		t.addConditional("group#member@user", t.IntN(p.groups), user)
		t.addConditional("folder#viewer@user", t.IntN(p.folders), user)
		t.add("document#viewer@user", t.IntN(p.documents), user)
	}
	for group := 1; group < p.groups; group++ {
		t.add("group#member@group#member", (group-1)/4, group)
		t.add("folder#viewer@group#member", t.IntN(p.folders), group)
	}
	for folder := 1; folder < p.folders; folder++ {
		t.addFolder(folder)
	}
	for document := range p.documents {
		t.addDocument(document, p.folders)
	}
	for range 1 + p.users/20 {
		t.add("folder#banned@user", t.IntN(p.folders), t.IntN(p.users))
		if t.features.has(bannedGroups) {
			t.add("folder#banned@group#member", t.IntN(p.folders), t.IntN(p.groups))
		}
	}
	if t.features.has(wildcards) {
		public := t.relationship("folder#viewer@user", p.folders-1, 0)
		public.Subject.ID = engine.Wildcard
		t.insert(public)
		t.add("folder#banned@user", p.folders-1, t.IntN(p.users))
	}
}

func (t *tenant) addFolder(i int) { t.add("folder#parent@folder", i, (i-1)/10) }

func (t *tenant) addDocument(i, folders int) {
	t.add("document#tenant@tenant", i, 0)
	t.add("document#parent@folder", i, t.IntN(folders))
}

// tenantWorld has one tenant with that many documents, and a small one.
func tenantWorld(r *rand.Rand, f features, documents int) *world {
	p := population{users: 10 + documents/40, groups: 3 + documents/200, folders: 5 + documents/10, documents: documents}
	large := newTenant(r, f, "acme")
	large.populate(p)
	small := newTenant(r, f, "globex")
	small.populate(smallPopulation())
	return &world{
		schema:        f.schema(),
		relationships: append(large.relationships, small.relationships...),
		contexts:      []object{{"office": true}, {"office": false}},
		ask:           large.asker(p),
	}
}

func smallPopulation() population { return population{users: 5, groups: 3, folders: 5, documents: 5} }

func (t *tenant) asker(p population) func(*rand.Rand) enginetest.Question {
	return func(r *rand.Rand) enginetest.Question {
		user := engine.Subject{Object: t.object("user", r.IntN(p.users))}
		q := enginetest.Question{Resource: t.object("document", r.IntN(p.documents)), Relation: "view", Subject: user}
		if r.IntN(4) == 0 {
			q.Resource = t.object("folder", r.IntN(p.folders))
		}
		return q
	}
}

// growth is a way in which a tenant can be large.
type growth struct {
	name string
	// grow adds the large part's i-th item.
	grow func(t *tenant, i int)
	// part selects the large part.
	part func(t *tenant) filter
}

func growths() []growth {
	return []growth{
		{
			"folders",
			func(t *tenant, i int) { t.addFolder(i) },
			func(t *tenant) filter { return t.all("folder") },
		},
		{
			"members",
			func(t *tenant, i int) { t.add("group#member@user", 0, i) },
			func(t *tenant) filter { return filter{resourceType: "group", id: t.object("group", 0).ID} },
		},
		{
			"documents",
			func(t *tenant, i int) { t.addDocument(i, smallPopulation().folders) },
			func(t *tenant) filter { return t.all("document") },
		},
	}
}

func (t *tenant) all(typeName string) filter {
	return filter{resourceType: typeName, prefix: t.name + "/"}
}

// growTo makes a small tenant large in one way, until it has exactly size relationships.
func (t *tenant) growTo(g growth, size int) {
	t.populate(smallPopulation())
	for i := 1; len(t.relationships) < size; i++ {
		g.grow(t, i)
	}
	t.relationships = t.relationships[:size]
}

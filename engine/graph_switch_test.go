package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// rolesSchema takes the permissions of a role, a binding and a folder.
const rolesSchema = `
use expiration
use self
caveat on_site(office bool) { office }
definition user {
	relation open: user:*
	permission reachable = open + self
}
definition team { relation member: user | team#member }
definition role {
	relation read: user:* | user:* with on_site | user:* with expiration
	relation write: user:* | user:* with expiration
	relation all: user:* | role#all
	relation other: user:*
	relation disabled: user:* | user:* with on_site | user:* with expiration
	relation owner: user | user:*
	relation contact: user
	relation child: role | role with on_site | role with expiration
	permission can_read = read
	permission can_write = write + all
	permission view = %s
}
definition binding {
	relation role: role | role with on_site | role with expiration
	relation grantee: user | user:* | user with on_site | user with expiration | team#member
	relation banned: user | team#member
	relation active: user:* | user:* with expiration
	permission subject = grantee
	permission granted = role->view
	permission view = %s
}
definition folder {
	relation parent: folder
	relation binding: binding
	relation banned: user | binding#view
	relation public: user:*
	permission view = %s
}`

const inheritedView = "binding->view + parent->view"

var (
	roleSwitches = []string{
		"read", "can_read", "read + write + all", "can_write + can_read", "can_read + can_write + child->view", "(read + all + child->view) - disabled",
	}
	bindingViews = []string{"grantee & role->view", "role->view & grantee", "subject & granted", "(role->view + role->write) & subject"}

	roleViews = append([]string{
		"read + owner", "read + contact->reachable", "(read + write) - owner", "(read + write) & child.all(can_read)", "(read + write) - child->view",
	}, roleSwitches...)
	otherBindingViews = []string{
		"(grantee & role->view) - banned", "(grantee - banned) & granted", "grantee & role->view & active", "grantee & role.all(view)", "granted & active",
	}
	folderViews = []string{
		inheritedView, inheritedView, "(binding->view + parent->view) - banned", "binding->view + public", "(public - banned) + binding->view",
		"binding->view & parent->view", "binding->subject - binding->view",
	}
)

var rolesNow = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func rolesWorld(t *testing.T, seed uint64) enginetest.World {
	forms := strings.Fields(`team:N#member@user:N team:N#member@user:N team:N#member@team:N#member
		role:N#read@user:* role:N#read@user:*[on_site] role:N#read@user:*EXPIRES role:N#write@user:*EXPIRES role:N#all@role:N#all
		role:N#child@role:N role:N#child@role:N[on_site] role:N#child@role:NEXPIRES role:N#owner@user:N role:N#contact@user:N
		binding:N#role@role:N binding:N#role@role:N binding:N#role@role:N binding:N#role@role:N[on_site] binding:N#role@role:NEXPIRES
		binding:N#grantee@user:N binding:N#grantee@team:N#member binding:N#grantee@team:N#member binding:N#grantee@user:N[on_site]
		binding:N#grantee@user:NEXPIRES binding:N#banned@user:N binding:N#active@user:* binding:N#active@user:*EXPIRES
		folder:N#binding@binding:N folder:N#binding@binding:N folder:N#binding@binding:N folder:N#parent@folder:N folder:N#banned@user:N`)
	rare := strings.Fields(`binding:N#grantee@user:* role:N#all@user:* role:N#owner@user:* user:N#open@user:* folder:N#public@user:*
		role:N#disabled@user:* role:N#disabled@user:*[on_site] role:N#disabled@user:*EXPIRES role:N#disabled@user:*EXPIRES
		binding:N#banned@team:N#member folder:N#banned@binding:N#view`)
	random := rand.New(rand.NewPCG(seed, 0))
	draw := func(from []string) string { return from[random.IntN(len(from))] }
	var all []engine.Relationship
	for i := range 45 {
		text := draw(forms)
		if i < 4 {
			text = draw(rare)
		}
		for range 2 {
			text = strings.Replace(text, "N", fmt.Sprint(random.IntN(4)), 1)
		}
		expires := rolesNow.AddDate(random.IntN(4)-1, 0, 0).Format(time.RFC3339)
		all = append(all, relationship(t, "%s", strings.Replace(text, "EXPIRES", "[expiration:"+expires+"]", 1)))
	}
	w := enginetest.World{
		Seed: seed, Now: rolesNow, Relationships: engine.NewMemory(all...).All(), Unstratified: true,
		Schema:  fmt.Sprintf(rolesSchema, draw(roleViews), draw(slices.Concat(bindingViews, otherBindingViews)), draw(folderViews)),
		Context: []map[string]any{nil, {"office": true}, {"office": false}}[random.IntN(3)],
	}
	for i := range 4 {
		w.Questions = append(w.Questions, questionOf(t, fmt.Sprintf("folder:%d#view@user:%d", i, i)))
	}
	w.Questions = append(w.Questions, questionOf(t, "binding:0#view@user:1"), questionOf(t, "folder:0#view@team:0#member"))
	return w
}

// switchesKeepAnswers compares lookups with those of a walk that knows no switches, while the
// time advances and all that they find is cached.
func switchesKeepAnswers(t *trial) error {
	for _, onGraph := range []bool{true, false} {
		for _, openFGA := range []bool{false, true} {
			x := newIndexed(t.Relationships...)
			if !onGraph {
				x.view = nil
			}
			for years := range 3 {
				plain := *t.engine
				plain.OpenFGA = openFGA
				plain.Now = t.Now.AddDate(years, 0, 0)
				e := plain
				e.Reader = x
				e.OwnThresholds().Expensive = 0
				for _, q := range t.Questions {
					got := answersTo(&e, q, func() {})
					want := answersTo(&plain, q, func() {})
					if !slices.EqualFunc(got, want, t.sameAnswer) {
						return fmt.Errorf("%s after %d years, graph %v, OpenFGA %v: %q, want %q", q, years, onGraph, openFGA, got, want)
					}
				}
			}
		}
	}
	return nil
}

func TestSwitchesEqualTheReference(t *testing.T) {
	caveats := &cachedCaveats{compiler: caveat.New()}
	for n := range uint64(testenv.Size(80, 800)) {
		w := rolesWorld(t, *seed+n)
		trial, err := open(w, caveats)
		if err != nil {
			t.Fatalf("%v\n%s", err, w)
		}
		for _, p := range []property{{"lookups agree with the reference", graphAgrees}, {"switches change no answer", switchesKeepAnswers}} {
			if p.fault(trial) != nil {
				report(t, w, p, caveats)
			}
		}
	}
}

// An operand can hold a single subject without a relationship that names it.
func TestImplicitSubjectsAreNoSwitches(t *testing.T) {
	for _, c := range []struct{ role, binding, question string }{
		{"read + contact->reachable", "grantee & role->view", "binding:b#view@user:ana"},
		{"can_read + can_write", "role->can_read & role->view", "binding:b#view@role:r#can_read"},
	} {
		w := enginetest.World{
			Schema:    fmt.Sprintf(rolesSchema, c.role, c.binding, inheritedView),
			Questions: []enginetest.Question{questionOf(t, c.question)},
		}
		for _, text := range []string{"binding:b#role@role:r", "binding:b#grantee@user:ana", "role:r#contact@user:ana"} {
			w.Relationships = append(w.Relationships, relationship(t, "%s", text))
		}
		trial, err := open(w, &cachedCaveats{compiler: caveat.New()})
		if err != nil {
			t.Fatal(err)
		}
		mustCheck(t, trial.engine, c.question, engine.Yes)
		if err := switchesKeepAnswers(trial); err != nil {
			t.Error(err)
		}
	}
}

// countingReader counts the questions of a walk.
type countingReader struct {
	engine.Reader
	reads *int
}

func (r countingReader) Find(resource engine.Object, relation string, subject engine.Subject) (*engine.Trait, bool, error) {
	*r.reads++
	return r.Reader.Find(resource, relation, subject)
}

func (r countingReader) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	page, more, err := r.Reader.Subjects(resource, relation, subjectType, subjectRelation, after)
	*r.reads += 1 + len(page)/8
	return page, more, err
}

func (r countingReader) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	page, more, err := r.Reader.Resources(subject, resourceType, relation, after)
	*r.reads += 1 + len(page)/8
	return page, more, err
}

// boundRoles grants five users the folder f, and repeats some relationships for each number N.
func boundRoles(t *testing.T, repeated string, count int, onGraph bool) *indexed {
	texts := strings.Fields(`role:reader#read@user:* role:writer#write@user:* role:root#all@user:* role:other#other@user:* role:off#disabled@user:*
		role:other#child@role:off role:off#child@role:other folder:f#parent@folder:top folder:top#binding@binding:top
		binding:top#role@role:other binding:top#grantee@team:all#member folder:f#binding@binding:b binding:b#role@role:reader`)
	for i := range 5 {
		texts = append(texts, fmt.Sprint("binding:b#grantee@user:", i))
	}
	for i := range count {
		texts = append(texts, strings.Fields(strings.ReplaceAll(repeated, "N", fmt.Sprint(i)))...)
	}
	var all []engine.Relationship
	for _, text := range texts {
		all = append(all, relationship(t, "%s", text))
	}
	if onGraph {
		return graphOnly(all...)
	}
	x := &indexed{results: map[uint64]any{}}
	x.Reader = countingReader{shortPages{engine.NewMemory(all...), 100}, &x.reads}
	return x
}

func TestSwitchesSkipUnrelatedBindings(t *testing.T) {
	q := questionOf(t, "folder:f#view@user:0")
	subjects := func(e *engine.Engine) bool { return len(subjectsOf(t, e, q.Resource)) == 5 }
	resources := func(e *engine.Engine) bool {
		return slices.Equal(lines(e.LookupResources(t.Context(), "folder", "view", q.Subject, "")), []string{fmt.Sprint(engine.Resource{ID: "f", State: engine.Yes}, nil)})
	}
	for _, c := range []struct {
		name, repeated string
		lookup         func(*engine.Engine) bool
	}{
		{"users with another role", "team:all#member@user:N", subjects},
		{"bindings of the user to another role", "binding:N#role@role:other binding:N#grantee@user:0 folder:N#binding@binding:N", resources},
		{"bindings of the role to others", "binding:N#role@role:reader binding:N#grantee@user:otherN folder:N#binding@binding:N", resources},
	} {
		for _, onGraph := range []bool{true, false} {
			few := boundRoles(t, c.repeated, 1000, onGraph)
			many := boundRoles(t, c.repeated, 5000, onGraph)
			for _, role := range roleSwitches {
				for _, binding := range bindingViews {
					s := compile(t, fmt.Sprintf(rolesSchema, role, binding, inheritedView))
					reads := func(x *indexed, openFGA bool) int {
						clear(x.results)
						x.reads = 0
						if !c.lookup(&engine.Engine{Schema: s, Reader: x, OpenFGA: openFGA}) {
							t.Errorf("%s, graph %v, %q, %q: wrong results", c.name, onGraph, role, binding)
						}
						return x.reads
					}
					for _, openFGA := range []bool{false, true} {
						base := reads(few, openFGA)
						enlarged := reads(many, openFGA)
						if enlarged > 2*base {
							t.Errorf("graph %v, %q, %q: %d reads, and %d with five times the %s", onGraph, role, binding, base, enlarged, c.name)
						}
					}
				}
			}
		}
	}
}

// Permission sets must know which candidates are beyond the limit, because no check confirms them.
func TestSwitchesCountTowardTheDepthLimit(t *testing.T) {
	const hops = 4
	var all []engine.Relationship
	for _, text := range strings.Fields(`folder:f#binding@binding:b binding:b#grantee@user:ana binding:b#role@role:0
		role:0#child@role:1 role:1#child@role:2 role:2#read@user:*`) {
		all = append(all, relationship(t, "%s", text))
	}
	s := compile(t, fmt.Sprintf(rolesSchema, "read + child->view", "grantee & role->view", inheritedView))
	for _, onGraph := range []bool{true, false} {
		for _, depth := range []int{hops - 1, hops} {
			x := newIndexed(all...)
			if !onGraph {
				x.view = nil
			}
			e := &engine.Engine{Schema: s, Reader: x, Limits: engine.Limits{Depth: depth}}
			c, err := e.SubjectCandidates(t.Context(), all[0].Resource, "view", "user", "")
			if err != nil {
				t.Fatal(err)
			}
			if c.Len() != 1 || c.Far() != (depth < hops) {
				t.Errorf("graph %v, depth %d: %d candidates, beyond the limit: %v", onGraph, depth, c.Len(), c.Far())
			}
		}
	}
}

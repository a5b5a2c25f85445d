package portal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/errtype"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// losses.go and remaining.go restate the paths of the schema, so the engine is their reference.
// To test another action, append a drawnChange in newRemovalWorld.
func TestRemaining_AgreesWithEngine(t *testing.T) {
	w := newRemovalWorld(t)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	unseen := map[[2]string]bool{}
	for _, c := range w.drawn {
		for _, kind := range c.expects {
			unseen[[2]string{c.name, kind}] = true
		}
	}
	before := w.askEngine()
	for step := 0; step < testenv.Size(800, 3000) || len(unseen) > 0; step++ {
		if step == 50_000 {
			t.Fatalf("these changes never had these effects: %v", unseen)
		}
		c := w.drawn[random.IntN(len(w.drawn))]
		effects, err := c.run()
		if errtype.Is[*Refusal](err) {
			continue
		}
		done(t, err)
		after := w.askEngine()
		if err := w.check(c, effects, before, after); err != nil {
			t.Fatalf("step %d, %s of %s: %v\neffects: %v", step, c.name, c.user, err, effects)
		}
		for _, e := range effects {
			delete(unseen, [2]string{c.name, e.Kind})
		}
		before = after
	}
}

func (w *removalWorld) check(c *drawnChange, effects []*portalv1.Effect, before, after engineRoles) error {
	if c.verify != nil {
		return c.verify(before, after)
	}
	if slices.ContainsFunc(effects, func(e *portalv1.Effect) bool { return e.Kind == "unchanged" }) {
		c = &drawnChange{}
	}
	return errors.Join(w.checkLosses(effects, before, after), w.checkPaths(c, effects, after))
}

type effectsCall func() ([]*portalv1.Effect, error)

// drawnChange is an action that may be drawn in any state. Refusals are ignored.
type drawnChange struct {
	name    string
	run     effectsCall
	expects []string // kinds of effect that changes of this name must have at least once

	// If set, the paths of user to on must be reported, unless they give only the role keeps.
	on          engine.Object
	user, keeps string

	// verify replaces the comparison, for an action that reports no effects.
	verify func(before, after engineRoles) error
}

// removalWorld has a subscription, two models with published diagrams, and nested groups.
type removalWorld struct {
	*office
	api       *api
	sub       engine.Object
	models    []engine.Object
	published map[engine.Object]engine.Object // a diagram, by model
	objects   map[engine.Object]string        // with the text that identifies each in a sentence
	users     []string
	fullNames map[string]string
	drawn     []*drawnChange

	// Each group has one member without any other grant, whose access shows what the group confers.
	witnesses map[engine.Object]string
}

func newRemovalWorld(t *testing.T) *removalWorld {
	o := newOffice(t)
	sub := subscription("acme-modeler")
	w := &removalWorld{
		office: o, api: newAPI(o.Portal), sub: sub, users: []string{"otto", "nina", "inner", "middle", "outer"},
		objects:   map[engine.Object]string{sub: "subscription of Modeler"},
		published: map[engine.Object]engine.Object{},
		fullNames: map[string]string{},
		witnesses: map[engine.Object]string{},
	}
	w.addModel("Budget")
	w.addModel("Claims")

	o.join("nina") // keeps her job title, while that of otto changes
	type member struct{ json, user string }
	members := []member{
		{fmt.Sprintf(`{"user": %q}`, o.id["otto"]), "otto"},
		{fmt.Sprintf(`{"jobTitle": %q}`, o.titled("nina", "Analyst").GetJobTitle()), "nina"},
	}
	w.addRoles(members[0].json, "otto")
	for _, title := range []string{"Analyst", "Lead"} {
		w.drawn = append(w.drawn, &drawnChange{name: "job title", expects: []string{"group_left"},
			run: w.call("PeopleService/UpdateUser", `{"id": %q, "jobTitle": %q}`, o.id["otto"], title)})
	}
	for _, name := range w.users[2:] {
		o.join(name)
		on := group(o.group(name, o.member(name)))
		w.witnesses[on] = name
		w.objects[on] = "“" + name + "”"
		for _, m := range members {
			w.addGrant(w.call("GroupService/ChangeMembers", `{"id": %q, "add": [%s]}`, on.ID, m.json))
			w.addRemoval(on, m.user, "", w.call("GroupService/ChangeMembers", `{"id": %q, "remove": [%s]}`, on.ID, m.json))
		}
		self := member{fmt.Sprintf(`{"group": %q}`, on.ID), name}
		members = append(members, self)
		w.addRoles(self.json, self.user)
	}
	return w
}

func (w *removalWorld) addModel(name string) {
	model := engine.Object{Type: "model", ID: w.workspace("cora", w.sub.ID)}
	published := diagram(w.diagram("cora", model.ID))
	_, err := w.call("WorkspaceService/UpdateWorkspace", `{"id": %q, "name": %q}`, model.ID, name)()
	done(w.t, err)
	_, err = w.call("DiagramService/Publish", `{"id": %q}`, published.ID)()
	done(w.t, err)
	w.models = append(w.models, model)
	w.published[model] = published
	w.objects[model] = name
	w.objects[published] = name
}

// addRoles adds the changes that give, lower and remove the roles of a member.
func (w *removalWorld) addRoles(member, user string) {
	for _, role := range []string{roleUser, roleViewer} {
		w.addGrant(w.call("SubscriptionService/IncludeUsers", `{"id": %q, "members": [%s], "role": %q}`, w.sub.ID, member, role))
	}
	w.addRemoval(w.sub, user, roleUser, w.call("SubscriptionService/SetSubscriptionRole", `{"id": %q, "member": %s, "role": "user", "presentRole": "viewer"}`, w.sub.ID, member))
	w.addRemoval(w.sub, user, "", w.call("SubscriptionService/RemoveSubscriptionUser", `{"id": %q, "member": %s, "directOnly": true}`, w.sub.ID, member))
	for _, model := range w.models {
		change := func(from, to string) effectsCall {
			return w.call("WorkspaceService/ChangeAccess", `{"id": %q, "changes": [{"member": %s, "presentRole": %q, "role": %q}]}`, model.ID, member, from, to)
		}
		for _, role := range []string{roleEditor, roleContributor} {
			w.addGrant(change("", role))
			w.addRemoval(model, user, "", change(role, ""))
		}
		w.addGrant(change(roleContributor, roleEditor))
		w.addRemoval(model, user, roleContributor, change(roleEditor, roleContributor))
	}
}

func (w *removalWorld) addGrant(run effectsCall) {
	w.drawn = append(w.drawn, &drawnChange{name: "grant", run: run})
}

func (w *removalWorld) addRemoval(on engine.Object, user, keeps string, run effectsCall) {
	name := on.Type + " removal"
	if keeps != "" {
		name = on.Type + " demotion"
	}
	w.drawn = append(w.drawn, &drawnChange{name: name, run: run, expects: []string{"access_lost", "role_kept"}, on: on, user: user, keeps: keeps})
}

func (w *removalWorld) call(method, format string, args ...any) effectsCall {
	request := fmt.Sprintf(format, args...)
	return func() ([]*portalv1.Effect, error) {
		response, err := w.api.call(w.as("ada"), method, request)
		reported, ok := response.(interface{ GetEffects() []*portalv1.Effect })
		if !ok {
			return nil, err
		}
		return reported.GetEffects(), err
	}
}

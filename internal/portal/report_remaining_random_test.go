package portal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// report_losses.go and report_remaining.go restate the paths of the schema, so the engine is their reference.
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
		if errtype.Is[*Error](err) {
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
		w.drawn = append(w.drawn, &drawnChange{name: "import", expects: []string{"access_lost"},
			run: w.call("PeopleService/ImportUsers", `{"csv": %q, "update": true}`, "email,job_title\notto@acme.example,"+title)})
	}
	var groups []string
	for _, name := range w.users[2:] {
		o.join(name)
		on := group(o.group(name, o.member(name)))
		groups = append(groups, on.ID)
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
	w.addMoves(groups)
	w.addEnding()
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

// addMoves lets a directory move otto to each group from the others, in both orders.
func (w *removalWorld) addMoves(groups []string) {
	directory := w.firm().asDirectory()
	for _, to := range groups {
		others := slices.DeleteFunc(slices.Clone(groups), func(id string) bool { return id == to })
		w.drawn = append(w.drawn, w.move(directory, to, slices.Concat([]string{to}, others)), w.move(directory, to, append(others, to)))
	}
}

// move sends one request for each group. SCIM reports no effects, so it returns its own, to show
// that retained roles have taken effect again.
func (w *removalWorld) move(directory context.Context, to string, groups []string) *drawnChange {
	var direct map[engine.Object]string
	c := &drawnChange{name: "move", expects: []string{"restored"}}
	c.run = func() ([]*portalv1.Effect, error) {
		direct = w.directRoles()
		var effects []*portalv1.Effect
		retained := false
		for _, id := range groups {
			done(w.t, w.provision(directory, id, "otto", id == to))
			roles := w.askEngine()
			if err := w.checkDirectRoles(direct, roles); err != nil {
				return nil, err
			}
			included := roles[userOn{"otto", w.sub}] != ""
			if retained && included {
				effects = append(effects, &portalv1.Effect{Kind: "restored"})
			}
			retained = !included && len(direct) > 0
		}
		return effects, nil
	}
	c.verify = func(_, _ engineRoles) error {
		if stored := w.directRoles(); !maps.Equal(stored, direct) {
			return fmt.Errorf("the direct roles changed from %v to %v", direct, stored)
		}
		return nil
	}
	return c
}

// addEnding ends and resumes the subscription. Resuming is more likely, because an ended
// subscription refuses most changes.
func (w *removalWorld) addEnding() {
	for _, ended := range []bool{true, false, false, false, false} {
		c := &drawnChange{name: fmt.Sprint("ended: ", ended), expects: []string{"drawn"}}
		c.run = func() ([]*portalv1.Effect, error) {
			setEnded(w.t, w.Portal, w.sub.ID, ended)
			return []*portalv1.Effect{{Kind: "drawn"}}, nil
		}
		c.verify = func(before, after engineRoles) error {
			if !ended {
				return errors.Join(w.checkLosses(nil, before, after), w.checkDirectRoles(w.directRoles(), after))
			}
			for pair, role := range after {
				if pair.on.Type != "group" {
					return fmt.Errorf("%s is still %s of %s", pair.user, role, w.objects[pair.on])
				}
			}
			return nil
		}
		w.drawn = append(w.drawn, c)
	}
}

// directRoles returns the stored roles of otto, by model.
func (w *removalWorld) directRoles() map[engine.Object]string {
	roles := map[engine.Object]string{}
	for _, model := range w.models {
		if role := w.roleOf(model.ID, "otto"); role != "" {
			roles[model] = role
		}
	}
	return roles
}

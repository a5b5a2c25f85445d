package portal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// remaining.go restates the paths of the schema, so the engine is its reference: whatever access a
// user still has after a removal must be explained by a reported path.
func TestRemaining_AgreesWithEngine(t *testing.T) {
	w := newRemovalWorld(t)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	remained := map[string]int{}
	covered := func() bool { return remained["group"] > 0 && remained["subscription"] > 0 && remained["model"] > 0 }
	for step := 0; step < testenv.Size(400, 2000) || !covered(); step++ {
		if step == 20_000 {
			t.Fatalf("only these kinds of removal left any access: %v", remained)
		}
		g := w.grants[random.IntN(len(w.grants))]
		call := g.add
		if g.held {
			call = g.remove
		}
		g.held = !g.held // also after a refusal, because other removals may have ended the grant
		effects, err := call()
		if _, refused := errors.AsType[*Refusal](err); refused {
			continue
		}
		done(t, err)
		if g.held || slices.ContainsFunc(effects, func(e *portalv1.Effect) bool { return e.Kind == "unchanged" }) {
			continue
		}
		for _, kept := range w.keptAfter(g) {
			remained[g.on.Type]++
			if !slices.ContainsFunc(effects, kept.explainedBy) {
				t.Fatalf("step %d: after a removal from %s, %s keeps %s on %s, but the effects are %v", step, g.on, g.user, kept.permission, kept.on, effects)
			}
		}
	}
}

// removalWorld has a subscription, a model and nested groups.
type removalWorld struct {
	*office
	api        *api
	sub, model engine.Object
	grants     []*removableGrant

	// Each group has one member without any other grant, whose access shows what the group confers.
	witnesses map[engine.Object]string
}

type effectsCall func() ([]*portalv1.Effect, error)

// removableGrant is a role or a membership.
type removableGrant struct {
	on          engine.Object
	user        string // one of those who hold it
	add, remove effectsCall
	held        bool
}

func newRemovalWorld(t *testing.T) *removalWorld {
	o := newOffice(t)
	w := &removalWorld{office: o, api: newAPI(o.Portal), sub: subscription("acme-modeler"), witnesses: map[engine.Object]string{}}
	w.model = engine.Object{Type: "model", ID: o.workspace("cora", w.sub.ID)}

	type member struct{ json, user string }
	members := []member{
		{fmt.Sprintf(`{"user": %q}`, o.id["otto"]), "otto"},
		{fmt.Sprintf(`{"jobTitle": %q}`, o.titled("otto", "Analyst").GetJobTitle()), "otto"},
	}
	w.addRoles(members[0].json, "otto", roleUser, roleEditor)
	for _, g := range []struct{ name, subscriptionRole, modelRole string }{
		{"inner", roleUser, roleContributor}, {"middle", roleViewer, roleEditor}, {"outer", roleUser, roleEditor},
	} {
		o.join(g.name)
		on := group(o.group(g.name, o.member(g.name)))
		w.witnesses[on] = g.name
		for _, m := range members {
			w.grants = append(w.grants, &removableGrant{
				on: on, user: m.user,
				add:    w.call("GroupService/ChangeMembers", `{"id": %q, "add": [%s]}`, on.ID, m.json),
				remove: w.call("GroupService/ChangeMembers", `{"id": %q, "remove": [%s]}`, on.ID, m.json),
			})
		}
		self := member{fmt.Sprintf(`{"group": %q}`, on.ID), g.name}
		members = append(members, self)
		w.addRoles(self.json, self.user, g.subscriptionRole, g.modelRole)
	}
	return w
}

func (w *removalWorld) addRoles(member, user, subscriptionRole, modelRole string) {
	w.grants = append(w.grants, &removableGrant{
		on: w.sub, user: user,
		add:    w.call("SubscriptionService/IncludeUsers", `{"id": %q, "members": [%s], "role": %q}`, w.sub.ID, member, subscriptionRole),
		remove: w.call("SubscriptionService/RemoveSubscriptionUser", `{"id": %q, "member": %s}`, w.sub.ID, member),
	}, &removableGrant{
		on: w.model, user: user,
		add:    w.call("WorkspaceService/ChangeAccess", `{"id": %q, "changes": [{"member": %s, "role": %q}]}`, w.model.ID, member, modelRole),
		remove: w.call("WorkspaceService/ChangeAccess", `{"id": %q, "changes": [{"member": %s, "presentRole": %q}]}`, w.model.ID, member, modelRole),
	})
}

func (w *removalWorld) call(method, format string, args ...any) effectsCall {
	request := fmt.Sprintf(format, args...)
	return func() ([]*portalv1.Effect, error) {
		response, err := w.api.call(w.as("ada"), method, request)
		written, _ := response.(*portalv1.Written)
		return written.GetEffects(), err
	}
}

// keptAccess is a permission, with the wording of the paths that can confer it.
type keptAccess struct {
	on         engine.Object
	permission string
	paths      []string
}

func (k keptAccess) explainedBy(e *portalv1.Effect) bool {
	return e.Kind == "role_kept" && slices.ContainsFunc(k.paths, func(path string) bool { return strings.Contains(e.Sentence, path) })
}

// keptAfter asks the engine what the user of a removed grant still has, of the access that the
// removal concerns.
func (w *removalWorld) keptAfter(g *removableGrant) []keptAccess {
	v, err := w.read(w.as("ada"))
	done(w.t, err)
	defer v.close()
	allowed := func(name string, k keptAccess) bool {
		ok, err := v.can(w.t.Context(), w.id[name], k.on, k.permission)
		done(w.t, err)
		return ok
	}
	witness, fromGroup := w.witnesses[g.on]
	membership := keptAccess{g.on, "member", []string{"membership in"}}
	if fromGroup && allowed(g.user, membership) { // that explains everything that the group confers
		return []keptAccess{membership}
	}
	all := []keptAccess{
		{w.sub, "member", []string{"access to the subscription", "as viewer"}},
		{w.sub, "view", []string{"as viewer"}},
		{w.model, "comment", []string{"as editor", "as contributor"}},
		{w.model, "edit", []string{"as editor"}},
	}
	if g.on == w.model { // a group may confer this without a role on the model
		all = append(all, keptAccess{w.model, "read", []string{"as editor", "as contributor", "as viewer"}})
	}
	return slices.DeleteFunc(all, func(k keptAccess) bool {
		concerned := k.on == g.on || fromGroup && allowed(witness, k)
		return !concerned || !allowed(g.user, k)
	})
}

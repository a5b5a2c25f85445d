package portal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// Whatever role is stored, an administrator can list, lower and remove it, except that of the
// last owner or administrator. Doing so gives nothing, apart from handovers to the successor.
func TestReduction_AnyStoredRole(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	unseen := map[string]bool{}
	for _, kind := range []string{"model", "project", "subscription"} {
		for _, state := range []string{"deactivated", "retained", "ended", "group"} {
			unseen[kind+" "+state] = true
		}
	}
	delete(unseen, "subscription retained")
	for round := 0; round < testenv.Size(3, 30) || len(unseen) > 0; round++ {
		if round == 200 {
			t.Fatalf("never reduced: %v", unseen)
		}
		w := newDormantWorld(t, random)
		roles := w.storedRoles()
		random.Shuffle(len(roles), func(i, j int) { roles[i], roles[j] = roles[j], roles[i] })
		for _, r := range roles {
			if slices.Contains(w.storedRoles(), r) {
				for _, state := range w.reduce(r) {
					delete(unseen, r.Resource.Type+" "+state)
				}
			}
		}
	}
}

// dormantWorld has random roles, many of which have no effect. Ada administers it, and owns
// the subscriptions.
type dormantWorld struct {
	*office
	api    *api
	random *rand.Rand
}

func newDormantWorld(t *testing.T, random *rand.Rand) *dormantWorld {
	o := newOffice(t)
	w := &dormantWorld{o, newAPI(o.Portal), random}
	o.join("nina")
	team := o.group("Team", o.member("otto"), o.member("nina"))
	users := []string{"vera", "eli", "otto", "nina"}
	w.fill("acme-modeler", "model", team, users)
	w.fill("acme-automation", "project", team, users)
	done(t, o.firm().include(o.id["eli"]))
	directory := o.firm().asDirectory()
	for _, name := range users {
		if random.IntN(3) > 0 {
			done(t, o.provision(directory, team, name, false))
		}
		if random.IntN(3) == 0 {
			o.deactivate(name)
		}
	}
	for _, sub := range []string{"acme-modeler", "acme-automation"} {
		setEnded(t, o.Portal, sub, random.IntN(2) == 0)
	}
	return w
}

func (w *dormantWorld) fill(sub, kind, team string, users []string) {
	pick := func(from ...string) string { return from[w.random.IntN(len(from))] }
	w.effectsOf("SubscriptionService/IncludeUsers", `{"id": %q, "members": [{"group": %q}], "role": %q}`, sub, team, pick(roleUser, roleViewer))
	w.effectsOf("SubscriptionService/SetSubscriptionRole", `{"id": %q, "member": {"user": %q}, "role": %q}`, sub, w.id["eli"], pick(roleOwner, roleViewer))
	for range 2 {
		creator := pick(users...)
		id := w.workspace(creator, sub)
		w.effectsOf("WorkspaceService/ChangeAccess", `{"id": %q, "changes": [{"member": {"group": %q}, "role": %q}]}`, id, team, pick(workspaceRoles[kind][1:]...))
		for _, name := range users {
			if name != creator {
				done(w.t, w.give("ada", id, name, pick(workspaceRoles[kind]...), ""))
			}
		}
	}
}

func (w *dormantWorld) storedRoles() []engine.Relationship {
	v, err := w.read(w.as("ada"))
	done(w.t, err)
	defer v.close()
	var roles []engine.Relationship
	for r, err := range v.snap.Relationships(w.t.Context(), store.Filter{}, nil) {
		done(w.t, err)
		if r.Relation == "participant" || r.Relation == "direct_member" || accessRank[r.Relation] > 0 {
			roles = append(roles, r.Key())
		}
	}
	return roles
}

// reduce lists a role and then lowers or removes it. It returns the ways in which the role was
// special, or nothing if it had to stay.
func (w *dormantWorld) reduce(r engine.Relationship) []string {
	ada := w.id["ada"]
	if r.Subject.ID == ada {
		return nil
	}
	v := w.firm().state()
	sub := r.Resource.ID
	if workspaceRoles[r.Resource.Type] != nil {
		var err error
		sub, err = v.single(r.Resource, "subscription", "subscription")
		done(w.t, err)
	}
	list, method, request := w.requests(r)
	which := fmt.Sprintf(`{"id": %q}`, r.Resource.ID)
	if r.Resource.Type == "company" {
		which = "{}"
	}
	if listed := fmt.Sprint(w.api.do(w.t, w.as("ada"), list, which)); !strings.Contains(listed, r.Subject.ID) {
		w.t.Fatalf("%s omits %s", list, r)
	}
	before := w.storedRoles()
	_, err := w.api.call(w.as("ada"), method, request)
	if err != nil {
		ruled(w.t, err, "12")
		if !w.onlyOwner(v, sub, r) {
			w.t.Fatalf("%s %s: %v", method, request, err)
		}
		return nil
	}
	after := w.storedRoles()
	for _, now := range after {
		lowered := now.Resource == r.Resource && now.Subject == r.Subject && accessRank[now.Relation] < accessRank[r.Relation]
		if now == r || !slices.Contains(before, now) && !lowered && now.Subject.ID != ada {
			w.t.Fatalf("%s %s leaves or gives %s", method, request, now)
		}
	}
	return w.states(v, sub, r.Subject)
}

// requests returns the method that lists a role, and a call that reduces it.
func (w *dormantWorld) requests(r engine.Relationship) (list, method, request string) {
	id := r.Resource.ID
	who := fmt.Sprintf(`{%q: %q}`, r.Subject.Type, r.Subject.ID)
	lower := []string{""}
	for _, role := range append([]string{roleViewer, roleUser}, workspaceRoles[r.Resource.Type]...) {
		if accessRank[role] < accessRank[r.Relation] && (r.Resource.Type == "subscription") == (accessRank[role] <= accessRank[roleViewer]) {
			lower = append(lower, role, role)
		}
	}
	role := lower[w.random.IntN(len(lower))]
	switch r.Resource.Type {
	case "company":
		return "PeopleService/ListAdministrators", "PeopleService/RemoveAdministrator", fmt.Sprintf(`{"userId": %q}`, r.Subject.ID)
	case "group":
		return "GroupService/GetGroup", "GroupService/ChangeMembers", fmt.Sprintf(`{"id": %q, "remove": [%s]}`, id, who)
	case "subscription":
		list = "SubscriptionService/ListSubscriptionUsers"
		if role == "" {
			return list, "SubscriptionService/RemoveSubscriptionUser", fmt.Sprintf(`{"id": %q, "member": %s, "directOnly": true}`, id, who)
		}
		return list, "SubscriptionService/SetSubscriptionRole", fmt.Sprintf(`{"id": %q, "member": %s, "role": %q}`, id, who, role)
	}
	return "WorkspaceService/ListAccess", "WorkspaceService/ChangeAccess",
		fmt.Sprintf(`{"id": %q, "changes": [{"member": %s, "role": %q, "presentRole": %q}]}`, id, who, role, r.Relation)
}

// onlyOwner reports whether a role is a workspace's only ownership, or the only one within the
// subscription.
func (w *dormantWorld) onlyOwner(v *view, sub string, r engine.Relationship) bool {
	owners, err := v.holders(r.Resource, roleOwner)
	done(w.t, err)
	inside := slices.DeleteFunc(slices.Clone(owners), func(id string) bool {
		return slices.Contains(w.states(v, sub, subject(user(id), "")), "retained")
	})
	only := []string{r.Subject.ID}
	return r.Relation == roleOwner && (slices.Equal(owners, only) || slices.Equal(inside, only))
}

func (w *dormantWorld) states(v *view, sub string, who engine.Subject) []string {
	active, err := v.active(who.ID)
	done(w.t, err)
	in, err := v.belongsTo(sub, who)
	done(w.t, err)
	ended, err := v.hasEnded(subscription(sub))
	done(w.t, err)
	var states []string
	for state, holds := range map[string]bool{"deactivated": !active, "retained": !in, "ended": ended, "group": who.Type == "group"} {
		if holds {
			states = append(states, state)
		}
	}
	return states
}

func TestReduction_EndedSubscriptionAllowsNothingElse(t *testing.T) {
	m := newMover(t)
	done(t, m.give("uli", m.shared, "cora", roleContributor, ""))
	m.leave()
	setEnded(t, m.Portal, "acme-modeler", true)
	a := newAPI(m.Portal)
	ids := strings.NewReplacer("MODEL", m.shared, "OTTO", m.id["otto"], "CORA", m.id["cora"], "ELI", m.id["eli"])
	for _, c := range []struct {
		by, method, request string
		allowed             bool
	}{
		{"ada", "SubscriptionService/ListRetainedRoles", `{"id": "acme-modeler"}`, true},
		{"ada", "WorkspaceService/ListWorkspaces", `{"subscriptionId": "acme-modeler", "evenIfEnded": true}`, true},
		{"ada", "WorkspaceService/PreviewAccess", `{"id": "MODEL", "changes": [{"member": {"user": "CORA"}, "presentRole": "contributor"}]}`, true},
		{"ada", "WorkspaceService/ListWorkspaces", `{"subscriptionId": "acme-modeler"}`, false},
		{"ada", "WorkspaceService/GetWorkspace", `{"id": "MODEL"}`, false},
		{"ada", "WorkspaceService/ChangeAccess", `{"id": "MODEL", "changes": [{"member": {"group": "` + m.sales + `"}, "role": "editor"}]}`, false},
		{"ada", "WorkspaceService/ChangeAccess", `{"id": "MODEL", "changes": [{"member": {"user": "CORA"}, "role": "editor", "presentRole": "contributor"}]}`, false},
		{"ada", "WorkspaceService/ChangeAccess", `{"id": "MODEL", "changes": [{"member": {"user": "OTTO"}, "role": "contributor", "include": true}]}`, false},
		{"ada", "SubscriptionService/SetSubscriptionRole", `{"id": "acme-modeler", "member": {"user": "ELI"}, "role": "viewer"}`, false},
		{"uli", "WorkspaceService/ListAccess", `{"id": "MODEL"}`, false},
		{"uli", "WorkspaceService/ListWorkspaces", `{"subscriptionId": "acme-modeler", "evenIfEnded": true}`, false},
		{"uli", "WorkspaceService/ChangeAccess", `{"id": "MODEL", "changes": [{"member": {"user": "CORA"}, "presentRole": "contributor"}]}`, false},
		{"vera", "SubscriptionService/ListSubscriptionUsers", `{"id": "acme-modeler"}`, false},
		{"ada", "SubscriptionService/RemoveSubscriptionUser", `{"id": "acme-modeler", "member": {"user": "OTTO"}}`, true},
	} {
		_, err := a.call(m.as(c.by), c.method, ids.Replace(c.request))
		if c.allowed {
			done(t, err)
		} else {
			refuses(t, err, NotAllowed, "19")
		}
	}
}

package portal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// A random race is two people who do something at the same moment: any of these, with
// about random people. Most are refused by some rule; what is done must leave
// every rule whole.
var randomSteps = []struct{ method, request string }{
	{"SubscriptionService/IncludeUsers", `{"id": "acme-modeler", "members": [{"user": "%[1]s"}], "role": "%[3]s"}`},
	{"SubscriptionService/IncludeUsers", `{"id": "acme-modeler", "members": [{"group": "$group:g"}], "role": "viewer"}`},
	{"SubscriptionService/SetSubscriptionRole", `{"id": "acme-modeler", "member": {"user": "%[1]s"}, "role": "%[3]s"}`},
	{"SubscriptionService/SetSubscriptionRole", `{"id": "acme-modeler", "member": {"user": "%[1]s"}, "role": "owner"}`},
	{"SubscriptionService/RemoveSubscriptionUser", `{"id": "acme-modeler", "member": {"user": "%[1]s"}, "successor": "%[2]s"}`},
	{"SubscriptionService/RemoveSubscriptionUser", `{"id": "acme-modeler", "member": {"group": "$group:g"}}`},
	{"SubscriptionService/SetSwitches", `{"id": "acme-modeler", "editorShareOpen": true, "publishOpen": false}`},
	{"SubscriptionService/SetSwitches", `{"id": "acme-modeler", "editorShareOpen": false, "publishOpen": true}`},
	{"GroupService/ChangeMembers", `{"id": "$group:g", "add": [{"user": "%[1]s"}]}`},
	{"GroupService/ChangeMembers", `{"id": "$group:g", "remove": [{"user": "%[1]s"}]}`},
	{"GroupService/ChangeMembers", `{"id": "$group:g", "add": [{"user": "%[1]s"}], "remove": [{"user": "%[2]s"}], "successors": ["%[2]s"]}`},
	{"GroupService/ChangeMembers", `{"id": "$group:outer", "add": [{"group": "$group:g"}]}`},
	{"GroupService/ChangeMembers", `{"id": "$group:outer", "remove": [{"group": "$group:g"}]}`},
	{"SubscriptionService/IncludeUsers", `{"id": "acme-modeler", "members": [{"group": "$group:outer"}], "role": "user"}`},
	{"SubscriptionService/RemoveSubscriptionUser", `{"id": "acme-modeler", "member": {"group": "$group:outer"}}`},
	{"PeopleService/UpdateUser", `{"id": "%[1]s", "jobTitle": "Mover"}`},
	{"PeopleService/UpdateUser", `{"id": "%[1]s", "jobTitle": ""}`},
	{"PeopleService/ImportUsers", `{"csv": "id,email,job_title\n%[1]s,%[1]s@acme.example,Mover", "update": true}`},
	{"PeopleService/ImportUsers", `{"csv": "id,email,job_title\n%[1]s,%[1]s@acme.example,", "update": true, "successors": ["%[2]s"]}`},
	{"WorkspaceService/SetOwner", `{"subscriptionId": "acme-modeler", "userId": "%[1]s", "withoutOwner": true}`},
	{"PeopleService/DeactivateUser", `{"id": "%[1]s", "withoutOwner": true}`},
	{"PeopleService/DeactivateUser", `{"id": "%[1]s", "successor": "%[2]s"}`},
	{"PeopleService/ActivateUser", `{"id": "%[1]s"}`},
	{"PeopleService/IncludeAdministrator", `{"userId": "%[1]s"}`},
	{"PeopleService/RemoveAdministrator", `{"userId": "%[1]s"}`},
	{"WorkspaceService/ChangeAccess", `{"id": "$model:m", "changes": [{"member": {"user": "%[1]s"}, "role": "owner", "presentRole": "%[4]s"}]}`},
	{"WorkspaceService/ChangeAccess", `{"id": "$model:m", "changes": [{"member": {"user": "%[1]s"}, "role": "%[5]s", "presentRole": "%[4]s"}]}`},
	{"WorkspaceService/ChangeAccess", `{"id": "$model:m", "changes": [{"member": {"user": "%[1]s"}, "presentRole": "%[4]s"}]}`},
	{"WorkspaceService/ChangeAccess", `{"id": "$model:m", "changes": [{"member": {"group": "$group:g"}, "role": "editor"}]}`},
	{"WorkspaceService/CreateWorkspace", `{"subscriptionId": "acme-modeler", "name": "Other"}`},
	{"DiagramService/CreateDiagram", `{"workspaceId": "$model:m", "name": "Flow"}`},
	{"DiagramService/CheckOut", `{"id": "$diagram:d"}`},
	{"DiagramService/CheckIn", `{"id": "$diagram:d"}`},
	{"DiagramService/ForceCheckIn", `{"id": "$diagram:d"}`},
	{"DiagramService/WorkOffline", `{"id": "$diagram:d"}`},
	{"DiagramService/Publish", `{"id": "$diagram:d"}`},
	{"DiagramService/Unpublish", `{"id": "$diagram:d"}`},
	{"DiagramService/Save", `{"id": "$diagram:d", "content": "x"}`},
	{"DiagramService/SetAudience", `{"id": "$diagram:d", "members": [{"user": "%[1]s"}]}`},
}

// TestRandomRaces runs them, with moves and elapsed time, and holds the invariants to every revision.
func TestRandomRaces(t *testing.T) {
	testenv.Long(t, "runs 1,000 rounds")
	now := &clock{at: time.Now()}
	o := newOfficeIn(t, openAt(t, now.now))
	a := newAPI(o.Portal)
	a.ids["model:m"] = o.workspace("uli", "acme-modeler")
	a.ids["diagram:d"] = o.diagram("uli", a.ids["model:m"])
	group := a.do(t, o.as("ada"), "GroupService/CreateGroup", `{"name": "g"}`)
	a.ids["group:g"] = group["group"].(map[string]any)["id"].(string)
	done(t, o.changes("ada", a.ids["group:g"], o.titled("otto", "Mover"), nil))
	a.ids["group:outer"] = o.group("outer")
	o.join("mia")
	token := &action{} // without a creator, whose deactivation would end it
	token.relation(store.Create, company("acme"), "scim_token", (&Caller{Scim: "directory"}).subject())
	propose(t, o.Portal, token.tx)
	// One license for each user, so that no reactivation exceeds them.
	a.do(t, operator(t), "OperatorService/SetLicences", `{"id": "acme-modeler", "licences": 7}`)
	seed := testenv.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	after := o.everyRound()
	elapse := func(d time.Duration) {
		after() // while these revisions are still in the history
		now.move(d)
		after = o.everyRound()
	}
	doneBy := map[string]int{}
	for range 1_000 {
		first := o.randomStep(r, a)
		second := o.randomStep(r, a)
		switch r.IntN(10) {
		case 0, 1:
			second = o.randomMove(r, a)
		case 2:
			first = o.randomMove(r, a)
			fallthrough
		case 3:
			elapse(time.Duration(r.Int64N(int64(roleRetention))))
			second = &randomStep{method: "cleanup", do: func() error { return o.finishDeletions(t.Context()) }}
		}
		errs := together(r.IntN(2) == 0, first.do, second.do)
		for i, s := range []*randomStep{first, second} {
			if errs[i] == nil {
				doneBy[s.method]++
			} else if _, ok := errors.AsType[*Error](errs[i]); !ok {
				t.Fatalf("%s %s: %v", s.method, s.request, errs[i])
			}
		}
	}
	elapse(roleRetention)
	done(t, o.finishDeletions(t.Context()))
	after()
	o.wantNoRetentions()
	atRest(t, o.Portal)
	for _, s := range randomSteps {
		if doneBy[s.method] == 0 {
			t.Errorf("%s was never done", s.method)
		}
	}
	t.Log(doneBy)
}

type randomStep struct {
	method, request string
	do              func() error
}

// randomStep chooses what somebody does. Every other time it is an administrator: they
// may most.
func (o *office) randomStep(r *rand.Rand, a *api) *randomStep {
	people := []string{"ada", "vera", "eli", "cora", "uli", "otto"}
	pick := func(from []string) string { return from[r.IntN(len(from))] }
	by, who, successor := o.id[pick(people)], pick(people), pick(people)
	if r.IntN(2) == 0 {
		by = o.anAdministrator()
	}
	s := randomSteps[r.IntN(len(randomSteps))]
	present := o.roleOf(a.ids["model:m"], who)
	request := fmt.Sprintf(s.request+"%.0[1]s%.0[2]s%.0[3]s%.0[4]s%.0[5]s", o.id[who], o.id[successor], pick([]string{roleUser, roleViewer}), present, pick([]string{roleEditor, roleContributor}))
	ctx := as(o.t, "acme", by)
	return &randomStep{s.method, request, func() error {
		_, err := a.call(ctx, s.method, request)
		return err
	}}
}

// randomMove lets a directory add a user to a group or remove them. It prefers Mia, who never has
// a direct entry. Added users create a model, so that there are roles to retain.
func (o *office) randomMove(r *rand.Rand, a *api) *randomStep {
	who := []string{"mia", "mia", "otto", "uli"}[r.IntN(4)]
	member := r.IntN(2) == 0
	directory := WithCaller(o.t.Context(), &Caller{Company: "acme", Scim: "directory"})
	return &randomStep{"move", who, func() error {
		err := o.provision(directory, a.ids["group:g"], who, member)
		if err == nil && member {
			_, err = a.call(o.as(who), "WorkspaceService/CreateWorkspace", `{"subscriptionId": "acme-modeler", "name": "Moved"}`)
		}
		return err
	}}
}

// anAdministrator returns one who is active now.
func (o *office) anAdministrator() string {
	o.t.Helper()
	v, err := o.read(o.as("ada"))
	done(o.t, err)
	defer v.close()
	active, err := v.activePeople(v.company(), "administrator")
	done(o.t, err)
	return active[0].Id
}

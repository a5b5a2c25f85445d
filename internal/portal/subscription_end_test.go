package portal

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// setEnded ends or resumes a subscription.
func setEnded(t testing.TB, p *Portal, sub string, ended bool) *portalv1.Written {
	t.Helper()
	operators := &operatorService{Portal: p}
	if ended {
		written, err := operators.EndSubscription(operator(t), &portalv1.EndSubscriptionRequest{Id: sub})
		done(t, err)
		return written
	}
	written, err := operators.ResumeSubscription(operator(t), &portalv1.ResumeSubscriptionRequest{Id: sub})
	done(t, err)
	return written
}

// allGrants checks every permission of every object for every user, and returns those that hold.
// It also returns the object that contains each object.
func (f *fixture) allGrants() (map[engine.Relationship]bool, map[engine.Object]engine.Object) {
	v, err := f.portal.read(f.Context())
	done(f, err)
	defer v.close()
	parents := map[engine.Object]engine.Object{}
	objects := map[engine.Object]bool{}
	var users []engine.Subject
	for r, err := range v.snap.Relationships(f.Context(), store.Filter{}, nil) {
		done(f, err)
		objects[r.Resource] = true
		switch r.Relation {
		case "pool_user":
			users = append(users, r.Subject)
		case "subscription", "model":
			parents[r.Resource] = r.Subject.Object
		}
	}
	var questions []permissionOn
	for on := range objects {
		for _, permission := range v.permissions(on.Type) {
			questions = append(questions, permissionOn{on, permission})
		}
	}
	grants := map[engine.Relationship]bool{}
	for _, who := range users {
		holds, err := v.rights(f.Context(), who.ID, questions)
		done(f, err)
		for i, q := range questions {
			if holds[i] {
				grants[engine.Relationship{Resource: q.on, Relation: q.permission, Subject: who}] = true
			}
		}
	}
	return grants, parents
}

// upgradeWithOwnTypes stores the first release's schema with the types of the services' guide,
// and lets the portal upgrade it.
func (f *fixture) upgradeWithOwnTypes() {
	own, err := os.ReadFile("../../examples/reports/reports.zed")
	done(f, err)
	propose(f, f.portal, store.Transaction{Schema: new(firstSchema + string(own))})
	a := &action{}
	report := engine.Object{Type: "report", ID: "q3"}
	a.relation(store.Create, report, "model", subject(engine.Object{Type: "model", ID: f.id("model:sales")}, ""))
	a.relation(store.Create, report, "reader", subject(user(f.id("user:modeler_subscription_user")), ""))
	job := engine.Object{Type: "job", ID: "nightly"}
	a.relation(store.Create, job, "subscription", subject(subscription("acme-automation"), ""))
	a.relation(store.Create, job, "reader", subject(user(f.id("user:automation_project_developer")), ""))
	propose(f, f.portal, a.tx)
	before, _ := f.allGrants()
	done(f, f.portal.Install(f.Context()))
	if after, _ := f.allGrants(); !maps.Equal(before, after) {
		f.Error("the upgrade has changed answers")
	}
}

func TestEndedSubscriptionDeniesEverything(t *testing.T) {
	f := customers(t)
	f.by("company_admin", "SubscriptionService/SetSwitches", `{"id": "acme-modeler", "createOpen": true, "publishOpen": true, "editorShareOpen": true}`)
	f.upgradeWithOwnTypes()
	before, parents := f.allGrants()
	stored := f.stored()
	denied := map[string]bool{}
	for _, sub := range []string{"acme-modeler", "acme-automation"} {
		want := maps.Clone(before)
		for grant := range before {
			on := grant.Resource
			inside := slices.Contains([]engine.Object{on, parents[on], parents[parents[on]]}, subscription(sub))
			// A subscription's groups keep their members, and administrators still manage them.
			kept := on.Type == "group" && (grant.Relation == "member" || grant.Subject.ID == f.id("user:company_admin"))
			if inside && !kept {
				delete(want, grant)
				denied[on.Type] = true
			}
		}
		if setEnded(t, f.portal, sub, true).Audit == 0 || setEnded(t, f.portal, sub, true).Audit != 0 {
			t.Errorf("ending %s twice must write one audit record", sub)
		}
		if got, _ := f.allGrants(); !maps.Equal(got, want) {
			t.Errorf("%d checks are allowed after %s has ended, want %d", len(got), sub, len(want))
		}
		setEnded(t, f.portal, sub, false)
		if got, _ := f.allGrants(); !maps.Equal(got, before) || !slices.Equal(f.stored(), stored) {
			t.Errorf("resuming %s has not restored the answers and relationships", sub)
		}
	}
	same(t, "the types with denials", strings.Join(slices.Sorted(maps.Keys(denied)), " "), "diagram group job model project report subscription")
}

func TestEndedSubscriptionSaysWhy(t *testing.T) {
	o := newOffice(t)
	draft := o.diagram("eli", o.workspace("eli", "acme-modeler"))
	setEnded(t, o.Portal, "acme-modeler", true)
	for name, want := range map[string]int{"ada": 1, "eli": 1, "otto": 0} {
		got, err := (&subscriptionService{Portal: o.Portal}).ListSubscriptions(o.as(name), &portalv1.ListSubscriptionsRequest{})
		done(t, err)
		if len(got.Ended) != want || len(got.Subscriptions) != want {
			t.Errorf("the dashboard of %s is %v", name, got)
		}
		for line := range strings.Lines(o.access("ada", name)) {
			if strings.Contains(strings.ToLower(line), "model") != strings.Contains(line, "gives nothing") {
				t.Errorf("the access of %s has the line %s", name, line)
			}
		}
	}
	refuses(t, o.checkOut("eli", draft), NotAllowed, "19")
	why, err := (&auditService{Portal: o.Portal}).Explain(o.as("eli"), &portalv1.ExplainRequest{Resource: "diagram:" + draft, Permission: "view", UserId: o.id["eli"]})
	done(t, err)
	if !strings.Contains(why.Sentence, "has ended") || len(why.Remedies) > 0 {
		t.Errorf("the explanation is %v", why)
	}
}

func TestUsersChangeWhileSubscriptionIsEnded(t *testing.T) {
	const sub = "acme-modeler"
	o := newOffice(t)
	people := &peopleService{Portal: o.Portal}
	groups := &groupService{Portal: o.Portal}
	team := o.group("Team", o.member("otto"), o.member("eli"))
	done(t, o.includeGroup(team))
	model := o.workspace("uli", sub)
	done(t, o.give("uli", model, "eli", roleOwner, ""))
	done(t, o.give("uli", model, "otto", roleEditor, ""))
	empty := o.group("Empty")
	done(t, o.includeGroup(empty))
	_, err := groups.DeleteGroup(o.as("ada"), &portalv1.DeleteGroupRequest{Id: empty})
	wantRefusal(t, err, "10", "still used") // only until the subscription ends
	done(t, o.setLicenses(1))
	setEnded(t, o.Portal, sub, true)

	done(t, o.turn("uli", false)) // eli still counts as the model's other owner
	_, err = people.EraseUser(o.as("ada"), &portalv1.EraseUserRequest{Id: o.id["uli"]})
	done(t, err)
	removed, err := groups.ChangeMembers(o.as("ada"), &portalv1.ChangeMembersRequest{Id: team, Remove: []*portalv1.Member{o.member("otto"), o.member("eli")}})
	done(t, err)
	if slices.ContainsFunc(removed.Effects, func(e *portalv1.Effect) bool { return e.Kind == "role_kept" }) {
		t.Errorf("access is said to remain: %v", removed.Effects)
	}
	_, err = groups.DeleteGroup(o.as("ada"), &portalv1.DeleteGroupRequest{Id: team})
	done(t, err)
	imported, err := people.ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{Csv: "email,given_name,services\nnew@acme.example,New,modeler;automation\n"})
	done(t, err)
	if imported.Created != 1 {
		t.Errorf("the import returned %v", imported)
	}

	effects := setEnded(t, o.Portal, sub, false).Effects
	if len(effects) != 1 || !strings.Contains(effects[0].Sentence, "5 active users for 1 license") {
		t.Errorf("resuming reported %v", effects)
	}
	for name, role := range map[string]string{"eli": roleOwner, "uli": "", "otto": ""} {
		if o.roleOf(model, name) != role || o.may(model, name, "read") != (role != "") {
			t.Errorf("%s does not have the role %q", name, role)
		}
	}
	same(t, "the administrator's role", o.roleOf(model, "ada"), "")
}

// The successor is the caller, and is neither included nor has a free license.
func TestLastOwnerLeavesEndedSubscription(t *testing.T) {
	for method, request := range map[string]string{
		"PeopleService/DeactivateUser": `{"id": "$user:otto", "successor": "$user:ada"}`,
		"PeopleService/ImportUsers":    `{"csv": "email,given_name,active\notto@acme.example,Otto,false\n", "update": true, "successors": ["$user:ada"]}`,
	} {
		o := newOffice(t)
		a := newAPI(o.Portal)
		a.ids["user:otto"] = o.id["otto"]
		a.ids["user:ada"] = o.id["ada"]
		a.do(t, operator(t), "OperatorService/CreateSubscription", `{"companyId": "acme", "service": "SERVICE_AI", "licences": 1, "ownerEmail": "otto@acme.example"}`)
		project := o.workspace("otto", "acme-ai")
		setEnded(t, o.Portal, "acme-ai", true)
		a.do(t, o.as("ada"), method, request)
		setEnded(t, o.Portal, "acme-ai", false)
		if o.may(project, "otto", "read") || o.roleOf(project, "ada") != roleOwner || seats(t, o.Portal, "acme", "acme-ai") != 2 {
			t.Errorf("%s has not handed over the subscription", method)
		}
	}
}

package portal

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func anyUser(*DirectoryUser) error { return nil }

// asDirectory returns the context of a call with a new SCIM token.
func (f *firm) asDirectory() context.Context {
	f.t.Helper()
	made, err := (&scimService{Portal: f.Portal}).CreateScimToken(as(f.t, f.id, f.ada), &portalv1.CreateScimTokenRequest{Name: "Okta", NoInvitations: true})
	done(f.t, err)
	c, err := f.ScimCaller(f.t.Context(), made.Secret)
	done(f.t, err)
	return WithCaller(f.t.Context(), c)
}

// remainsOf lists the relationships, credentials and claims of a user or group.
func (f *firm) remainsOf(o engine.Object) string {
	f.t.Helper()
	v, err := f.read(as(f.t, f.id, f.ada))
	done(f.t, err)
	defer v.close()
	var out []string
	for r, err := range v.snap.Relationships(f.t.Context(), store.Filter{}, nil) {
		done(f.t, err)
		if r.Resource == o || r.Subject.Object == o && r.Relation != "deactivated" {
			out = append(out, r.String())
		}
	}
	for _, prefix := range []string{
		absenceKey(f.id, ""), passwordKey(f.id, ""), factorsKey(f.id, ""), identityPrefix, emailKey(""), companyPrefix(f.id) + "scim-name/", groupNameKey(f.id, ""),
	} {
		for doc, err := range v.snap.Documents(f.t.Context(), prefix, "") {
			done(f.t, err)
			if strings.Contains(doc.Key+string(doc.Value), o.ID) {
				out = append(out, doc.Key)
			}
		}
	}
	return strings.Join(out, "\n")
}

// TestDeleteEverybody deletes the users of the customer's fixture, who hold every kind of role.
func TestDeleteEverybody(t *testing.T) {
	c := customers(t)
	c.further()
	f := &firm{Portal: c.portal, t: t, id: "acme", ada: c.id("user:company_admin"), people: &peopleService{Portal: c.portal}}
	by := &authenticator{company: f.id, id: "sso"}
	propose(t, f.Portal, store.Transaction{Documents: append(linked(by, c.id("user:model_owner"), "subject"), put(authenticatorKey(f.id, by.id), authenticatorDoc{}))})
	ctx, start := f.asDirectory(), f.replica.Head()
	users, _, err := f.Directory().Users(ctx, DirectoryQuery{}, 0, 1000)
	done(t, err)
	for _, u := range users {
		if u.ID == f.ada {
			continue
		}
		done(t, f.Directory().RemoveUser(ctx, u.ID, anyUser))
		same(t, "the remains of "+u.Email, f.remainsOf(user(u.ID)), "")
		if f.turn(u.ID, true) == nil || f.members(c.id("group:further0"), "user:"+u.ID) == nil {
			t.Errorf("the deleted user %s was activated or added to a group", u.Email)
		}
	}
	everyRevision(t, f.Portal, start)
}

// TestDeletedByVersion020 starts from a backup written by 0.2.0. The directory had deleted
// lea (an administrator with a password, a second factor, a title, a group and a model),
// back (whom an administrator then reactivated), and the group Old (a viewer of Modeler).
func TestDeletedByVersion020(t *testing.T) {
	const lea, back, old = "t4nxuny26rickpsksodn7obnxy", "hwgzl6xqbwrrw4s4cwnkgmvq4l", "4jkuesj4qybcxkoeemo7u3fqln"
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: log, Store: store.Config{CacheBytes: 16 << 20}})
	done(t, err)
	t.Cleanup(func() { done(t, r.Close()) })
	loadBackup(t, r, "testdata/deleted-0.2.0")
	start := r.Head()
	p, err := Open(Config{Replica: r, Logger: log, Resolver: &zone{}})
	done(t, err)
	t.Cleanup(p.Close)
	f := &firm{Portal: p, t: t, id: "acme"}
	testenv.Eventually(t, "the deletions are finished", func() bool { return f.remainsOf(user(lea))+f.remainsOf(group(old)) == "" })
	if r.Head() == start {
		t.Fatal("the backup has nothing to delete")
	}
	same(t, "broken rules", strings.Join(f.state().broken(t, decodedDocs{}), "\n"), "")
	if u, err := f.state().findDirectoryUser(back); err != nil || !u.Active {
		t.Errorf("the reactivated user is %v: %v", u, err)
	}
}

// loadBackup writes the backup in a directory to a replica, without its audit log.
func loadBackup(t *testing.T, r *replica.Replica, dir string) {
	t.Helper()
	text, err := os.ReadFile(dir + "/key.txt")
	done(t, err)
	key, err := backup.ParseKey(string(text))
	done(t, err)
	text, err = os.ReadFile(dir + "/backup.ndjson")
	done(t, err)
	a := &action{}
	lines := &backup.Reader{Key: key, Documents: func(d *backup.Document) error {
		if d.Sealed {
			a.document(putSealed(d.Key, d.Value))
		} else if d.Chain == "" {
			a.document(put(d.Key, d.Value))
		}
		return nil
	}}
	for rel, err := range lines.Relationships(bytes.NewReader(text)) {
		done(t, err)
		a.relation(store.Create, rel.Resource, rel.Relation, rel.Subject)
	}
	for _, tx := range []store.Transaction{{Schema: &lines.Head.Schema}, a.tx} {
		_, err := r.Propose(t.Context(), replica.Proposal{Tx: tx})
		done(t, err)
	}
}

// actuary creates a user who is in Modeler through a job title, alone owns models, and
// has a diagram checked out.
func (f *firm) actuary(models int) string {
	f.t.Helper()
	calls, id := newAPI(f.Portal), f.hire("lea", "Actuary")
	sub := calls.do(f.t, operator(f.t), "OperatorService/CreateSubscription",
		`{"companyId": "acme", "service": "SERVICE_MODELER", "licences": 2, "ownerEmail": "admin@acme.example"}`)["subscriptionId"]
	calls.do(f.t, as(f.t, f.id, f.ada), "SubscriptionService/IncludeUsers",
		fmt.Sprintf(`{"id": %q, "members": [{"group": %q}], "role": "user"}`, sub, f.group("Actuaries", "job_title:"+f.title("Actuary"))))
	ctx := as(f.t, f.id, id)
	var model any
	for i := range models {
		model = calls.do(f.t, ctx, "WorkspaceService/CreateWorkspace", fmt.Sprintf(`{"subscriptionId": %q, "name": "M%d"}`, sub, i))["workspace"].(map[string]any)["id"]
	}
	made := calls.do(f.t, ctx, "DiagramService/CreateDiagram", fmt.Sprintf(`{"workspaceId": %q, "name": "D", "content": "<xml/>"}`, model))
	calls.do(f.t, ctx, "DiagramService/CheckOut", fmt.Sprintf(`{"id": %q}`, made["diagram"].(map[string]any)["id"]))
	return id
}

// TestEveryWayOfLeaving checks that check-outs end, and that each change of owner is in
// the audit log of its model.
func TestEveryWayOfLeaving(t *testing.T) {
	for name, c := range map[string]struct {
		leave func(f *firm, id string) error
	}{
		"deactivation":   {leave: func(f *firm, id string) error { return f.succeed(f.ada, id, f.ada) }},
		"out of a group": {leave: func(f *firm, _ string) error { return f.members("actuaries", "-job_title:"+f.title("Actuary")) }},
		"import without title": {leave: func(f *firm, _ string) error {
			f.imports(&portalv1.ImportUsersRequest{Csv: "email,job_title,active\nlea@acme.example,,false\n", Update: true, Successors: []string{f.ada}})
			return nil
		}},
		"directory deactivates without title": {leave: func(f *firm, id string) error {
			_, err := f.Directory().DeactivateUser(f.asDirectory(), id, anyUser, func(u *DirectoryUser) error {
				u.JobTitle = ""
				return nil
			})
			return err
		}},
		"directory deletes the user":  {leave: func(f *firm, id string) error { return f.Directory().RemoveUser(f.asDirectory(), id, anyUser) }},
		"directory deletes the group": {leave: func(f *firm, _ string) error { return f.Directory().RemoveGroup(f.asDirectory(), "actuaries", nil) }},
		"interrupted deletion": {leave: func(f *firm, id string) error {
			_, err := f.act(f.asDirectory(), func(v *view, a *action) error {
				_, err := v.planDeactivate(f.t.Context(), a, id, anyUser)
				done(f.t, err)
				_, err = v.planBeginDeleteUser(f.t.Context(), a, id)
				return err
			})
			done(f.t, err)
			return f.finishDeletions(f.t.Context())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			now := &clock{at: time.Now()}
			p := openAt(t, now.now)
			f := &firm{p, t, "acme", acme(t, p, "acme"), &peopleService{Portal: p}}
			models := 2
			if strings.HasPrefix(name, "directory") {
				models = testenv.Size(2, clearedAtOnce+5)
			}
			id := f.actuary(models)
			done(t, c.leave(f, id))
			if strings.Contains(f.remainsOf(user(id)), "checked_out_by") {
				t.Error("the diagram is still checked out")
			}
			now.move(roleRetention)
			done(t, f.finishDeletions(t.Context()))
			told := map[string]string{}
			for _, e := range f.log("workspace.access") {
				told[e.Target] += e.Sentence + "\n"
			}
			if len(told) != models {
				t.Errorf("%d of %d models have records", len(told), models)
			}
			for model, text := range told {
				if strings.Count(text, "made ") != 1 || !strings.Contains(text, "removed ") {
					t.Fatalf("the log of %s:\n%s", model, text)
				}
			}
		})
	}
}

// TestRaceDeletion deletes users while they are activated and added to a group.
func TestRaceDeletion(t *testing.T) {
	f := found(t)
	ctx, staff := f.asDirectory(), f.group("Staff")
	for i := range testenv.Size(10, 50) {
		id := f.hire(fmt.Sprint("u", i), "Clerk")
		done(t, f.turn(id, false))
		var others sync.WaitGroup // refused if they come second
		others.Go(func() { _ = f.turn(id, true) })
		others.Go(func() { _ = f.members(staff, "user:"+id) })
		err := f.Directory().RemoveUser(ctx, id, anyUser)
		others.Wait()
		done(t, err)
		same(t, "the remains", f.remainsOf(user(id)), "")
	}
}

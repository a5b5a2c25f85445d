package portal

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// zelda matches every name and address of formerAdministrator.
const zelda = `(?i)\bzelda\b|o'quist|ünal|zq@|zu@`

// formerAdministrator returns a deactivated user who was renamed, and whom many records name.
func (f *firm) formerAdministrator() string {
	t, ctx := f.t, as(f.t, f.id, f.ada)
	made, err := f.people.CreateUser(named(ctx, "key", "create"), &portalv1.CreateUserRequest{Email: "zq@acme.example", GivenName: "Zelda", Surname: "O'Quist & <Co>", JobTitle: "Actuary"})
	done(t, err)
	id := made.User.Id
	done(t, f.include(id))
	_, err = f.people.CreateUser(named(as(t, f.id, id), "key", "create"), &portalv1.CreateUserRequest{Email: "report@acme.example", GivenName: "Report", ManagerEmail: "ZQ@acme.example"})
	done(t, err)
	_, err = f.people.UpdateUser(ctx, &portalv1.UpdateUserRequest{Id: id, Email: new("zu@acme.example"), Surname: new("Ünal")})
	done(t, err)
	done(t, f.members(f.group("Team"), "user:"+id))
	ops := &operatorService{Portal: f.Portal}
	_, err = ops.SetOperator(operator(t), &portalv1.SetOperatorRequest{Email: "zu@acme.example", Role: "operator"})
	done(t, err)
	_, err = ops.CreateCompany(as(t, f.id, id), &portalv1.CreateCompanyRequest{Name: "Other", AdministratorEmail: "a@other.example", AdministratorGivenName: "Olga"})
	done(t, err)
	tx := store.Transaction{Documents: []store.DocumentUpdate{put(commentPrefix(f.id, "d")+"1", commentDoc{Author: f.ada, Text: "Ask ZELDA ÜNAL (zq@acme.example)."})}}
	for range erasureBatch {
		record, err := (&entryDoc{Action: "test", Reason: "ask Zelda O'Quist & <Co> (zq@acme.example)"}).chained(f.id)
		done(t, err)
		tx.Records = append(tx.Records, record)
	}
	propose(t, f.Portal, tx)
	done(t, f.turn(id, false))
	return id
}

func (f *firm) eraseUser(id string) error {
	_, err := f.people.EraseUser(as(f.t, f.id, f.ada), &portalv1.EraseUserRequest{Id: id})
	return err
}

// requireErased checks that no document, open or sealed, matches a pattern.
func (f *firm) requireErased(id, pattern string) {
	f.t.Helper()
	f.notes.flushAll(f.t.Context())
	v, trace := f.state(), regexp.MustCompile(pattern+"|portal/erasure")
	for doc, err := range v.snap.Documents(f.t.Context(), "", "") {
		done(f.t, err)
		if trace.MatchString(doc.Key + string(doc.Value)) {
			f.t.Fatalf("%s remains: %s", doc.Key, doc.Value)
		}
	}
	if _, err := f.people.GetUser(as(f.t, f.id, f.ada), &portalv1.GetUserRequest{Id: id}); refusal(f.t, err).Code != NotFound {
		f.t.Errorf("reading the user: %v", err)
	}
	if faults := v.broken(f.t, decodedDocs{}); len(faults) > 0 || f.verified().Redacted == 0 {
		f.t.Errorf("nothing is redacted, or rules are broken: %v", faults)
	}
}

func TestErase(t *testing.T) {
	f := found(t)
	id := f.formerAdministrator()
	if err := f.eraseUser(f.ada); refusal(t, err).Rule != "5" {
		t.Errorf("an active user: %v", err)
	}
	if err := f.other("third").eraseUser(id); refusal(t, err).Code != NotFound {
		t.Errorf("a user of another company: %v", err)
	}
	before := f.verified()
	late := f.state().entry("session.begin", user(id).String(), "Zelda Ünal") // as if it waited on another member
	done(t, f.eraseUser(id))
	f.notes.add(f.id, late)
	done(t, f.eraseUser(id))
	f.requireErased(id, zelda+"|actuary")
	head, err := f.state().auditEntry(auditChain(f.id), before.Last)
	done(t, err)
	if head.Hash().String() != before.Head {
		t.Error("the hash that was the head has changed")
	}

	// The administrator is in the same records, which are redacted a second time.
	next := f.by(administrator(t, f.Portal, f.id, "next"))
	done(t, next.turn(f.ada, false))
	done(t, next.eraseUser(f.ada))
	next.requireErased(f.ada, "admin@acme")
}

func TestErase_Interrupted(t *testing.T) {
	for n := range len((&erasure{}).steps()) + 1 {
		t.Run(fmt.Sprintf("after %d steps", n), func(t *testing.T) {
			f := found(t)
			id, ctx := f.formerAdministrator(), as(t, f.id, f.ada)
			_, err := f.act(ctx, func(v *view, a *action) error { return v.planBeginErasure(ctx, a, id) })
			done(t, err)
			e := &erasure{Portal: f.Portal, company: f.id, id: id, checked: map[string]string{}}
			for _, step := range e.steps()[:n] {
				done(t, step(ctx))
			}
			f.verified()
			if !f.user(id).Erasing || f.turn(id, true) == nil {
				t.Error("the user is not shown as being erased, or can be activated")
			}
			if n%2 == 0 {
				done(t, f.eraseUser(id))
			} else {
				f.resumeErasures(t.Context())
			}
			f.requireErased(id, zelda)
		})
	}
}

func TestErase_Concurrently(t *testing.T) {
	f := found(t)
	id := f.formerAdministrator()
	var all sync.WaitGroup
	for range 3 {
		all.Go(func() {
			if err := f.eraseUser(id); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	f.requireErased(id, zelda)
	if n := len(f.log("user.erased")); n != 1 {
		t.Errorf("the erasure finished %d times", n)
	}
}

func TestErase_SparesNamesakeWithSameAddress(t *testing.T) {
	f := found(t)
	old, err := f.create("jo@acme.example", "Jo Roe")
	done(t, err)
	done(t, f.turn(old.User.Id, false))
	done(t, f.deleteUser(as(t, f.id, f.ada), old.User.Id))
	now, err := f.create("jo@acme.example", "Jo Roe")
	done(t, err)
	done(t, f.include(now.User.Id))
	done(t, f.by(now.User.Id).eraseUser(old.User.Id))
	for _, e := range f.log("user.create") {
		text := e.TargetName + e.Sentence + string(e.After)
		if own := e.Target == user(old.User.Id).String(); own == strings.Contains(text, "Jo Roe") || own != strings.Contains(text, erasedText) {
			t.Errorf("about the erased user: %v; %s", own, text)
		}
	}
	if e := f.log("user.erase")[0]; e.ActorName != "Jo Roe" || e.ActorEmail != "jo@acme.example" {
		t.Errorf("the namesake as actor: %+v", e)
	}
	f.requireErased(old.User.Id, "deactivated Jo Roe")
}

func TestEraser_Replace(t *testing.T) {
	x := newEraser("u")
	x.add(alias{Text: "Ann Berg"}, alias{Text: "ann@a.example"}, alias{Text: "Will"}, alias{Text: "王伟"}, alias{"Ann", true})
	s := scope{words: true, namesakes: x.resembling("other", time.Time{}, []alias{{Text: "Mary Ann Berg"}, {Text: "Will Ng"}})}
	for text, want := range map[string]string{
		"İ ann berg's (ANN@a.example).": "İ [erased]'s ([erased]).",
		"Mary Ann Berg and Ann Berg":    "Mary Ann Berg and [erased]",
		"Will will ask Will Ng":         "[erased] will ask Will Ng",
		"请问王伟吧":                         "请问[erased]吧",
	} {
		if got := x.replace(text, s); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
	const others = "Ann, Ann Bergman, Ann Berg-Holm, joann@a.example, jo.ann@a.example, ann@a.example.org"
	if got := x.replace(others, s); got != others {
		t.Errorf("other people become %q", got)
	}
}

func TestEraser_RejectedValues(t *testing.T) {
	for reason, want := range map[string]string{
		`user_name: zwumpus is taken`:     `user_name: [erased]`,
		`"z\"wumpus" is wrong; so is "zw`: `[erased] is wrong; so is [erased]`,
	} {
		for target, want := range map[string]string{"user:zelda": want, "user:other": reason} {
			d := entryDoc{Target: target, Result: resultRefused, Reason: reason}
			done(t, newEraser("zelda").redact(&d, scope{}))
			if d.Reason != want {
				t.Errorf("%s: reason %q, want %q", target, d.Reason, want)
			}
		}
	}
}

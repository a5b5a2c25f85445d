package portal

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// aroundCommit calls before and after around the next proposal of the portal. Either may be nil.
func (o *office) aroundCommit(before, after func()) {
	var used atomic.Bool
	o.WriteThrough(func(ctx context.Context, tx store.Transaction) (replica.Result, error) {
		first := !used.Swap(true)
		if first && before != nil {
			before()
		}
		result, err := o.replica.Propose(ctx, replica.Proposal{Tx: tx})
		if first && after != nil {
			after()
		}
		return result, err
	})
}

// sharedModel is a model that the group of Eli and Uli edits.
type sharedModel struct {
	*office
	model, team string
}

func newSharedModel(t *testing.T) *sharedModel {
	o := newOffice(t)
	s := &sharedModel{o, o.workspace("cora", "acme-modeler"), o.group("Team", o.member("eli"), o.member("uli"))}
	done(t, o.includeGroup(s.team))
	o.changeAccess(t, s.model, oneChange(theGroup(s.team), roleEditor, ""))
	return s
}

func (s *sharedModel) unshare(ctx context.Context) []*portalv1.Effect {
	s.t.Helper()
	r := &portalv1.ChangeAccessRequest{Id: s.model, Changes: oneChange(theGroup(s.team), "", roleEditor), NoMail: true}
	written, err := (&workspaceService{Portal: s.Portal}).ChangeAccess(named(ctx, "key", "unshare"), r)
	done(s.t, err)
	return written.Effects
}

// dueContext is about to reach its deadline once due is set.
type dueContext struct {
	context.Context
	due atomic.Bool
}

func (c *dueContext) Deadline() (time.Time, bool) { return time.Now(), c.due.Load() }

func TestReport_MissingDoesNotFailTheChange(t *testing.T) {
	for _, reason := range []string{"canceled", "deadline"} {
		t.Run(reason, func(t *testing.T) {
			s := newSharedModel(t)
			parent, cancel := context.WithCancel(s.as("ada"))
			defer cancel()
			ctx := &dueContext{Context: parent}
			s.aroundCommit(nil, map[string]func(){"canceled": cancel, "deadline": func() { ctx.due.Store(true) }}[reason])
			effects := s.unshare(ctx)
			if len(effects) != 1 || effects[0].Kind != reportMissing {
				t.Fatalf("effects: %v", effects)
			}
			v, err := s.read(named(s.as("ada"), "key", "unshare"))
			done(t, err)
			defer v.close()
			if edits, err := v.can(t.Context(), s.id["eli"], engine.Object{Type: "model", ID: s.model}, "edit"); edits || err != nil {
				t.Errorf("Eli edits the model: %t, %v", edits, err)
			}
			remembered, err := v.repeated()
			done(t, err)
			wantLines(t, remembered.Effects, "its report is missing")
			wantLines(t, s.unshare(s.as("ada")), "2 users lose access")
		})
	}
}

func TestReport_IsOfItsOwnRevision(t *testing.T) {
	s := newSharedModel(t)
	s.aroundCommit(
		func() { done(t, s.changes("ada", s.team, s.member("otto"), nil)) },
		func() { done(t, s.give("cora", s.model, "eli", roleEditor, "")) })
	first := s.unshare(s.as("ada"))
	wantLines(t, first, "as editor: Eli Acme, Otto Acme and Uli Acme")
	_, err := (&peopleService{Portal: s.Portal}).UpdateUser(s.as("ada"), &portalv1.UpdateUserRequest{Id: s.id["eli"], Surname: new("Other")})
	done(t, err)
	s.changeAccess(t, s.model, oneChange(theGroup(s.team), roleEditor, ""))
	if again := s.unshare(s.as("ada")); !sameEffects(first, again) {
		t.Errorf("got %v, and then %v", first, again)
	}
}

func TestReport_RepetitionOmitsErasedName(t *testing.T) {
	s := newSharedModel(t)
	s.unshare(s.as("ada"))
	done(t, s.firm().turn(s.id["uli"], false))
	newAPI(s.Portal).do(t, s.as("ada"), "PeopleService/EraseUser", fmt.Sprintf(`{"id": %q}`, s.id["uli"]))
	wantLines(t, s.unshare(s.as("ada")), "Eli Acme and "+erasedName)
}

func TestReport_CountsRolesBeyondTheTransaction(t *testing.T) {
	s := newSharedModel(t)
	a := &action{}
	for i := range clearedAtOnce {
		r := relationship(t, fmt.Sprintf("model:m%d#subscription@subscription:acme-modeler", i))
		a.relation(store.Create, r.Resource, r.Relation, r.Subject)
		a.relation(store.Create, r.Resource, roleOwner, subject(user(s.id["cora"]), ""))
		a.relation(store.Create, r.Resource, roleEditor, subject(group(s.team), "member"))
	}
	propose(t, s.Portal, a.tx)
	r := &portalv1.RemoveSubscriptionUserRequest{Id: "acme-modeler", Member: theGroup(s.team)}
	written, err := (&subscriptionService{Portal: s.Portal}).RemoveSubscriptionUser(s.as("ada"), r)
	done(t, err)
	wantLines(t, ofKind(written.Effects, "access_lost"), fmt.Sprintf("2 users lose access to %d models", clearedAtOnce+1))
}

func TestReport_ImportWarnsAndRepeats(t *testing.T) {
	o := newOffice(t)
	ctx := &dueContext{Context: o.as("ada")}
	o.aroundCommit(nil, func() { ctx.due.Store(true) })
	s := &peopleService{Portal: o.Portal}
	r := &portalv1.ImportUsersRequest{Csv: "email,active\neli@acme.example,false\nuli@acme.example,true\n", Update: true}
	first, err := s.ImportUsers(named(ctx, "key", "import"), r)
	done(t, err)
	if first.Changed != 1 || !strings.Contains(fmt.Sprint(first.Warnings), "the lost access could not be listed") {
		t.Errorf("got %v", first)
	}
	again, err := s.ImportUsers(named(o.as("ada"), "key", "import"), r)
	done(t, err)
	wantLines(t, again.Effects, "Eli Acme is deactivated")
}

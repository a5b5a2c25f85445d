package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/internal/metrics"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const admissionSchema = `definition user {}
definition doc {
	relation viewer: user
	relation banned: user
	permission view = viewer - banned
}`

// admissionTest calls overtake once, between the admission and the commit of a transaction.
type admissionTest struct {
	*Backend
	t        *testing.T
	overtake func()
}

func newAdmissionTest(t *testing.T) *admissionTest {
	return newAdmissionTestWith(t, replica.Config{}, admissionSchema)
}

func newAdmissionTestWith(t *testing.T, config replica.Config, schema string) *admissionTest {
	s := &admissionTest{t: t}
	log := slog.New(slog.DiscardHandler)
	config.InMemory = true
	config.Logger = log
	r, err := replica.Open(t.Context(), config)
	s.must(err)
	t.Cleanup(func() { s.must(r.Close()) })
	s.Backend = New(Config{Replica: r, Log: log, Clock: time.Now, Access: Access{
		IsAdmin:   func(context.Context) bool { return true },
		Recheck:   func(context.Context) error { return nil },
		AwaitRate: func(context.Context) error { return nil },
		Charge:    func(context.Context, int) {},
		RecheckIfOld: func(context.Context) error {
			if f := s.overtake; f != nil {
				s.overtake = nil
				f()
			}
			return nil
		},
	}}, metrics.New(func(string) bool { return true }))
	s.write(byClient, store.Transaction{Schema: &schema})
	return s
}

func (s *admissionTest) write(w Writer, tx store.Transaction) store.Revision {
	s.t.Helper()
	result, err := s.Propose(WithWriter(s.t.Context(), w), tx)
	s.must(err)
	return result.Revision
}

func (s *admissionTest) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *admissionTest) suspend() {
	asking := metadata.NewIncomingContext(s.t.Context(), metadata.Pairs(wire.SuspendHeader, "true"))
	s.must(s.Suspend(asking, Operation{Name: "import"}, []string{"doc#view"}, errors.New("no safe order")))
}

func (s *admissionTest) claimViewers() {
	_, err := s.Propose(s.t.Context(), store.Transaction{Documents: []store.DocumentUpdate{{
		Key: "pemba-source/hr", Class: store.ClassOpen, IfVersion: new(store.Revision), Value: []byte(`{"id": "1", "owns": ["doc#viewer@user"]}`),
	}}})
	s.must(err)
}

// refuses requires the same refusal from Propose and CheckWrite.
func (s *admissionTest) refuses(ctx context.Context, tx store.Transaction, reason string) {
	s.t.Helper()
	_, err := s.Propose(ctx, tx)
	if preview := s.CheckWrite(ctx, &tx); !strings.Contains(fmt.Sprint(err), reason) || fmt.Sprint(preview) != fmt.Sprint(err) {
		s.t.Errorf("Propose: %v; CheckWrite: %v; want %q", err, preview, reason)
	}
}

func touching(relation string) []store.Update {
	return []store.Update{{Op: store.Touch, Relationship: engine.Relationship{
		Resource: engine.Object{Type: "doc", ID: "a"}, Relation: relation, Subject: engine.Subject{Object: engine.Object{Type: "user", ID: "ana"}},
	}}}
}

func TestOvertakenWriteIsAdmittedAgain(t *testing.T) {
	r := touching("viewer")[0].Relationship
	for name, c := range map[string]struct {
		writer   Writer
		tx       store.Transaction
		overtake func(*admissionTest)
		reason   string
	}{
		"guard":  {byClient, store.Transaction{Guards: []store.Guard{{Resource: r.Resource, Permission: "view", Subject: r.Subject}}}, (*admissionTest).suspend, "is suspended"},
		"schema": {byClient, store.Transaction{Schema: new(admissionSchema)}, (*admissionTest).suspend, "is incomplete"},
		"import": {ByImport, store.Transaction{Schema: new(admissionSchema), Updates: touching("viewer"),
			Documents: []store.DocumentUpdate{{Key: "progress"}}}, (*admissionTest).suspend, "is incomplete"},
		"update": {byClient, store.Transaction{Updates: touching("viewer")}, (*admissionTest).claimViewers, "is owned"},
		"filter": {byClient, store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc"}}}}, (*admissionTest).claimViewers, "owned"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newAdmissionTest(t)
			s.overtake = func() { c.overtake(s) }
			s.refuses(WithWriter(t.Context(), c.writer), c.tx, c.reason)
		})
	}
}

func TestWhichDeletesWaitForTheLog(t *testing.T) {
	s := newAdmissionTest(t)
	ana := &store.SubjectFilter{Type: "user", ID: "ana"}
	for name, c := range map[string]struct {
		delete store.FilterDelete
		waits  bool
	}{
		"a resource":   {store.FilterDelete{Filter: store.Filter{ResourceType: "doc", ResourceID: "a"}}, false},
		"a subject":    {store.FilterDelete{Filter: store.Filter{Subject: ana}}, false},
		"both objects": {store.FilterDelete{Filter: store.Filter{ResourceType: "doc", ResourceID: "a", Subject: ana}}, true},
		"a userset":    {store.FilterDelete{Filter: store.Filter{Subject: &store.SubjectFilter{Type: "user", Relation: new("")}}}, true},
		"a page":       {store.FilterDelete{Filter: store.Filter{ResourceType: "doc"}, Limit: 1, Partial: true}, true},
	} {
		a, err := s.admit(t.Context(), store.Transaction{Deletes: []store.FilterDelete{c.delete}})
		s.must(err)
		if a.consistent != c.waits {
			t.Errorf("%s was admitted on a consistent snapshot: %t", name, a.consistent)
		}
	}
}

func TestSuspensionAdmitsOnlyClaims(t *testing.T) {
	s := newAdmissionTest(t)
	s.suspend()
	s.refuses(WithWriter(t.Context(), ByPortal), store.Transaction{Schema: new(admissionSchema)}, "is incomplete")
	s.overtake = s.claimViewers
	s.must(s.EndSuspension(t.Context(), Operation{Name: "import"}))
	if stored, err := s.NewestSchema(t.Context()); err != nil || stored.Source() != admissionSchema {
		t.Errorf("the schema was not restored: %v", err)
	}
}

func TestScopeConfinesDerivedWrites(t *testing.T) {
	s := newAdmissionTest(t)
	key, err := scope.New("team", scope.Words{Types: []string{"doc"}, Writes: []string{"doc#viewer"}})
	s.must(err)
	ctx := &CallContext{Context: t.Context(), Call: Call{Scope: key}}
	_, err = s.Propose(ctx, store.Transaction{Updates: touching("viewer"), Bulk: true}) // its subject is outside the scope
	s.must(err)
	for _, tx := range []store.Transaction{
		{Updates: touching("banned"), Bulk: true},
		{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc"}}}},
		{Moves: []store.Move{{Type: "doc", From: "banned", To: "viewer"}}},
		{Moves: []store.Move{{Type: "doc", From: "viewer", To: "banned"}}},
	} {
		s.refuses(ctx, tx, "may write doc#viewer")
	}
}

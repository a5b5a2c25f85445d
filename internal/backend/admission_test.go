package backend_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
)

type admissionTest struct{ *backendtest.Fixture }

func newAdmissionTest(t *testing.T) *admissionTest {
	return &admissionTest{backendtest.New(t, replica.Config{}, backendtest.Schema)}
}

func (s *admissionTest) writeAs(w backend.Writer, tx store.Transaction) store.Revision {
	s.T.Helper()
	result, err := s.Propose(backend.WithWriter(s.T.Context(), w), tx)
	s.Must(err)
	return result.Revision
}

func (s *admissionTest) suspend() {
	asking := metadata.NewIncomingContext(s.T.Context(), metadata.Pairs(headers.Suspend, "true"))
	s.Must(s.Suspend(asking, backend.Operation{Name: "import"}, []string{"doc#view"}, errors.New("no safe order")))
}

func (s *admissionTest) claimViewers() {
	_, err := s.Propose(s.T.Context(), store.Transaction{Documents: []store.DocumentUpdate{{
		Key: "pemba-source/hr", Class: store.ClassOpen, IfVersion: new(store.Revision), Value: []byte(`{"id": "1", "owns": ["doc#viewer@user"]}`),
	}}})
	s.Must(err)
}

// refuses requires the same refusal from Propose and CheckWrite.
func (s *admissionTest) refuses(ctx context.Context, tx store.Transaction, reason string) {
	s.T.Helper()
	_, err := s.Propose(ctx, tx)
	if preview := s.CheckWrite(ctx, &tx); !strings.Contains(fmt.Sprint(err), reason) || fmt.Sprint(preview) != fmt.Sprint(err) {
		s.T.Errorf("Propose: %v; CheckWrite: %v; want %q", err, preview, reason)
	}
}

func TestOvertakenWriteIsAdmittedAgain(t *testing.T) {
	r := backendtest.Touching("viewer")[0].Relationship
	for name, c := range map[string]struct {
		writer   backend.Writer
		tx       store.Transaction
		overtake func(*admissionTest)
		reason   string
	}{
		"guard":  {backend.ByClient, store.Transaction{Guards: []store.Guard{{Resource: r.Resource, Permission: "view", Subject: r.Subject}}}, (*admissionTest).suspend, "is suspended"},
		"schema": {backend.ByClient, store.Transaction{Schema: new(backendtest.Schema)}, (*admissionTest).suspend, "is incomplete"},
		"import": {backend.ByImport, store.Transaction{Schema: new(backendtest.Schema), Updates: backendtest.Touching("viewer"),
			Documents: []store.DocumentUpdate{{Key: "progress"}}}, (*admissionTest).suspend, "is incomplete"},
		"update": {backend.ByClient, store.Transaction{Updates: backendtest.Touching("viewer")}, (*admissionTest).claimViewers, "is owned"},
		"filter": {backend.ByClient, store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc"}}}}, (*admissionTest).claimViewers, "owned"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newAdmissionTest(t)
			s.Overtake = func() { c.overtake(s) }
			s.refuses(backend.WithWriter(t.Context(), c.writer), c.tx, c.reason)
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
		consistent, err := s.AdmitsConsistently(t.Context(), store.Transaction{Deletes: []store.FilterDelete{c.delete}})
		s.Must(err)
		if consistent != c.waits {
			t.Errorf("%s was admitted on a consistent snapshot: %t", name, consistent)
		}
	}
}

func TestSuspensionAdmitsOnlyClaims(t *testing.T) {
	s := newAdmissionTest(t)
	s.suspend()
	s.refuses(backend.WithWriter(t.Context(), backend.ByPortal), store.Transaction{Schema: new(backendtest.Schema)}, "is incomplete")
	s.Overtake = s.claimViewers
	s.Must(s.EndSuspension(t.Context(), backend.Operation{Name: "import"}))
	if stored, err := s.NewestSchema(t.Context()); err != nil || stored.Source() != backendtest.Schema {
		t.Errorf("the schema was not restored: %v", err)
	}
}

func TestScopeConfinesDerivedWrites(t *testing.T) {
	s := newAdmissionTest(t)
	key, err := scope.New("team", scope.Words{Types: []string{"doc"}, Writes: []string{"doc#viewer"}})
	s.Must(err)
	ctx := &backend.CallContext{Context: t.Context(), Call: backend.Call{Scope: key}}
	_, err = s.Propose(ctx, store.Transaction{Updates: backendtest.Touching("viewer"), Bulk: true}) // its subject is outside the scope
	s.Must(err)
	for _, tx := range []store.Transaction{
		{Updates: backendtest.Touching("banned"), Bulk: true},
		{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "doc"}}}},
		{Moves: []store.Move{{Type: "doc", From: "banned", To: "viewer"}}},
		{Moves: []store.Move{{Type: "doc", From: "viewer", To: "banned"}}},
	} {
		s.refuses(ctx, tx, "may write doc#viewer")
	}
}

func TestDryRunProposesNothing(t *testing.T) {
	s := newAdmissionTest(t)
	head := s.Replica.Head()
	ctx := context.WithValue(t.Context(), backend.CallKey{}, &backend.Call{OnlyDryRun: true})
	tx := store.Transaction{Updates: backendtest.Touching("viewer")}
	s.Must(s.CheckWrite(ctx, &tx))
	_, err := s.Propose(ctx, tx)
	if err == nil || !strings.Contains(err.Error(), "a dry run has tried to write") {
		t.Errorf("got %v, want a refusal", err)
	}
	if now := s.Replica.Head(); now != head {
		t.Errorf("the revision went from %v to %v", head, now)
	}
}

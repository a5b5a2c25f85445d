package pembaapi_test

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// revisionRegistrar keeps the implementation of RevisionService.
type revisionRegistrar struct{ revisions pembav1.RevisionServiceServer }

func (r *revisionRegistrar) RegisterService(_ *grpc.ServiceDesc, service any) {
	if revisions, ok := service.(pembav1.RevisionServiceServer); ok {
		r.revisions = revisions
	}
}

func TestPastTimeGovernsExpirations(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	minute := func(n int64) time.Time { return time.Date(2030, 1, 1, 0, int(n), 0, 0, time.UTC) }
	var elapsed atomic.Int64
	now := func() time.Time { return minute(elapsed.Load()) }
	ctx := t.Context()
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(ctx, replica.Config{InMemory: true, Logger: log, Now: now, MaxClockSkew: -1})
	must(err)
	b := backend.New(backend.Config{Replica: r, Log: log, Clock: now}, metrics.New(func(string) bool { return true }))
	defer func() { must(r.Close()) }()
	grant, err := engine.ParseRelationship("doc:a#viewer@user:bo[expiration:2030-01-01T00:10:00Z]")
	must(err)
	_, err = r.Propose(ctx, replica.Proposal{Tx: store.Transaction{
		Schema:  new("use expiration\ndefinition user {}\ndefinition doc {\nrelation viewer: user with expiration\n}"),
		Updates: []store.Update{{Op: store.Create, Relationship: grant}},
	}})
	must(err)
	elapsed.Store(30)
	var services revisionRegistrar
	pembaapi.Register(&services, b, nil, nil)

	allowed := func(c *v1.Consistency) bool {
		a, err := b.NewReadView(ctx, c, nil)
		must(err)
		defer a.Close()
		answer, err := a.Engine.Check(ctx, grant.Resource, grant.Relation, grant.Subject)
		must(err)
		return answer.State == engine.Yes
	}
	for _, n := range []int64{20, 0, 9, 11, 5} {
		got, err := services.revisions.ResolveRevision(ctx, &pembav1.ResolveRevisionRequest{Of: &pembav1.ResolveRevisionRequest_Time{Time: apiconv.FromTime(minute(n))}})
		must(err)
		if !got.AsOf.AsTime().Equal(minute(n)) || !got.Time.AsTime().Equal(minute(0)) || !got.RetainedSince.AsTime().Equal(minute(0)) {
			t.Errorf("minute %d: %v", n, got)
		}
		if then := allowed(&v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: got.Token}}); then != (n < 10) {
			t.Errorf("minute %d: allowed is %t", n, then)
		}
		if allowed(nil) || allowed(&v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: got.Token}}) {
			t.Errorf("minute %d: the expired grant counts in a live check", n)
		}
		_, err = r.ParseToken(got.Token.Token[:len(got.Token.Token)-4])
		if _, ok := errors.AsType[*replica.TokenError](err); !ok {
			t.Errorf("a truncated token: %v", err)
		}
	}
}

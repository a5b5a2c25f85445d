package bench_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// BenchmarkPagesDuringWrites measures 450,000 results in pages of 1,000, during 20 writes a second.
// The pages are those of one snapshot, or fully consistent.
func BenchmarkPagesDuringWrites(b *testing.B) {
	const limit = 1000
	results := 450_000 * *scale
	p := startPlans(b)
	p.addDrive(results)
	for i := range results {
		p.add("org:%d#member@user:%d", i/100, i)
		if i%100 == 0 {
			p.add("doc:wide#viewer@org:%d#member", i/100)
		}
	}
	p.settle()
	var writer sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		ticks := time.Tick(50 * time.Millisecond)
		for ctx.Err() == nil {
			<-ticks
			p.write()
		}
	})
	type page func(*v1.Consistency, *v1.Cursor) (int, *v1.Cursor, error)
	resources := func(consistency *v1.Consistency, after *v1.Cursor) (int, *v1.Cursor, error) {
		n, last, err := countResults(p.Permissions.LookupResources(ctx, &v1.LookupResourcesRequest{
			Consistency: consistency, ResourceObjectType: "item", Permission: "view", Subject: servertest.Subject(b, "user:ana"),
			OptionalLimit: limit, OptionalCursor: after,
		}))
		return n, last.GetAfterResultCursor(), err
	}
	subjects := func(consistency *v1.Consistency, after *v1.Cursor) (int, *v1.Cursor, error) {
		n, last, err := countResults(p.Permissions.LookupSubjects(ctx, &v1.LookupSubjectsRequest{
			Consistency: consistency, Resource: servertest.Object(b, "doc:wide"), Permission: "shared", SubjectObjectType: "user",
			OptionalConcreteLimit: limit, OptionalCursor: after,
		}))
		return n, last.GetAfterResultCursor(), err
	}
	snapshot := func() *v1.Consistency {
		head := apiconv.FromToken(p.Replica.Token(p.Replica.Head()))
		return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: head}}
	}
	consistent := func() *v1.Consistency { return apiconv.FullyConsistent }
	listing := func(next page, choose func() *v1.Consistency) func(*rand.Rand) (int, error) {
		return func(*rand.Rand) (int, error) {
			consistency := choose()
			var cursor *v1.Cursor
			for total := 0; ; {
				n, after, err := next(consistency, cursor)
				total += n
				if err != nil || n < limit {
					return exactly(results, total, err)
				}
				cursor = after
			}
		}
	}
	contest(b, 1,
		contender{"resources-snapshot", listing(resources, snapshot)}, contender{"resources", listing(resources, consistent)},
		contender{"subjects-snapshot", listing(subjects, snapshot)}, contender{"subjects", listing(subjects, consistent)})
}

package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// BenchmarkFirst measures new checks in the portal, first alone and then while others
// change the members of the widest sets.
func BenchmarkFirst(b *testing.B) {
	s := startBench(b)
	s.warm(b)
	var asked atomic.Uint64
	check := func(name string, client v1.PermissionsServiceClient) contender {
		return contender{name, func(*rand.Rand) (int, error) {
			random := rand.New(rand.NewPCG(asked.Add(1), 5))
			r := &v1.CheckPermissionRequest{Consistency: servertest.ConsistencyModes["fully_consistent"]}
			r.Resource, r.Permission, r.Subject = portalQuestion(random, random.IntN(1000))
			_, err := client.CheckPermission(context.Background(), r)
			return 1, err
		}}
	}
	bulk := func(name string, client v1.PermissionsServiceClient) contender {
		return contender{name, func(*rand.Rand) (int, error) {
			_, err := client.CheckBulkPermissions(context.Background(), firstBulk(asked.Add(1)))
			return bulkItems, err
		}}
	}
	run := func(when string) {
		b.Run("check"+when, func(b *testing.B) { contest(b, 32, check("empty", s.empty), check("first", s.Permissions)) })
		b.Run("bulk"+when, func(b *testing.B) { contest(b, 32, bulk("empty", s.empty), bulk("first", s.Permissions)) })
	}
	run("")
	writing, stop := context.WithCancel(b.Context())
	var writers sync.WaitGroup
	for writer := range 4 {
		writers.Go(func() { s.comeAndGo(b, writing, writer) })
	}
	run("/beside=1000")
	stop()
	writers.Wait()
}

// comeAndGo adds people to a company and removes them, 250 a second, until ctx ends.
func (s *bench) comeAndGo(b *testing.B, ctx context.Context, writer int) {
	every := time.NewTicker(4 * time.Millisecond)
	defer every.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
		r := engine.Relationship{
			Resource: engine.Object{Type: "company", ID: "c0_company_0"}, Relation: "pool_user",
			Subject: engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprintf("visitor_%d_%d", writer, n/2)}},
		}
		u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.FromRelationship(b, r)}
		if n%2 == 1 {
			u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		}
		if _, err := s.Permissions.WriteRelationships(context.Background(), &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{u}}); err != nil {
			b.Errorf("writing beside: %v", err)
			return
		}
	}
}

// BenchmarkFollowedWrites writes memberships to clusters of three members. Two clusters
// follow nothing, which shows the noise. One has a watch on a follower. All members share the
// processors here, so the watch counts against the writes, unlike on a machine of its own.
func BenchmarkFollowedWrites(b *testing.B) {
	var contenders []contender
	var joined atomic.Int64
	groups := 100 * *scale
	follow := []*pembav1.FollowedPermission{servertest.FollowRead}
	for _, name := range []string{"plain", "same", "watched"} {
		all := servertest.StartCluster(b, 3, func(*server.Config) {})
		leader := slices.IndexFunc(all, func(h *servertest.Harness) bool { return h.Replica.Status().Leader })
		all[0], all[leader] = all[leader], all[0]
		all[0].WriteSchema(servertest.SetsSchema)
		var shared []string
		for d := range groups {
			shared = append(shared, fmt.Sprintf("document:d%d#viewer@group:g%[1]d#member", d))
		}
		all[0].Write(shared...)
		sets := pembav1.NewPermissionSetsServiceClient(all[1].Conn)
		if name == "watched" {
			watch, err := sets.WatchRows(b.Context(), &pembav1.WatchRowsRequest{Follow: follow})
			var watching sync.WaitGroup
			b.Cleanup(watching.Wait)
			watching.Go(func() {
				for err == nil {
					_, err = watch.Recv()
				}
				if b.Context().Err() == nil {
					b.Errorf("the watch has ended: %v", err)
				}
			})
		}
		contenders = append(contenders, contender{name, func(random *rand.Rand) (int, error) {
			r := servertest.Relationship(b, fmt.Sprintf("group:g%d#member@user:u%d", random.IntN(groups), joined.Add(1)))
			_, err := all[0].Permissions.WriteRelationships(b.Context(), &v1.WriteRelationshipsRequest{
				Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: r}},
			})
			return 1, err
		}})
	}
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) { contest(b, callers, contenders...) })
	}
}

package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// BenchmarkContextual compares checks whose user is stored in 200 groups with checks that supply
// 20 or 200 groups. Each of 10,000 documents is shared with three of 2,000 groups.
func BenchmarkContextual(b *testing.B) {
	const documents, groups, memberships = 10_000, 2_000, 200
	s := startCaching(b, companies)
	s.WriteSchema(b, servertest.DecidedSchema)
	random := rand.New(rand.NewPCG(1, 2))
	var stored []engine.Relationship
	for i := range 3 * documents {
		stored = append(stored, servertest.ParseRelationship(b, fmt.Sprintf("document:%d#viewer@group:g%d#member", i/3, (i/3*7+i%3*601)%groups)))
	}
	var supplied []*v1.Relationship
	for _, group := range random.Perm(groups)[:memberships] {
		stored = append(stored, servertest.ParseRelationship(b, fmt.Sprintf("group:g%d#member@user:stored", group)))
		supplied = append(supplied, servertest.Relationship(b, fmt.Sprintf("group:g%d#member@user:ana", group)))
	}
	s.Load(b, stored)
	document := func(random *rand.Rand) *v1.ObjectReference {
		return &v1.ObjectReference{ObjectType: "document", ObjectId: fmt.Sprint(random.IntN(documents))}
	}
	storedUser := servertest.Subject(b, "user:stored")
	contenders := []contender{{"plain", func(random *rand.Rand) (int, error) {
		_, err := s.Permissions.CheckPermission(context.Background(), &v1.CheckPermissionRequest{Resource: document(random), Permission: "view", Subject: storedUser})
		return 1, err
	}}}
	service := pembav1.NewContextualServiceClient(s.Conn)
	ana := servertest.Subject(b, "user:ana")
	for _, n := range []int{20, memberships} {
		contenders = append(contenders, contender{fmt.Sprint("groups", n), func(random *rand.Rand) (int, error) {
			_, err := service.CheckPermission(context.Background(), &pembav1.ContextualCheckRequest{
				Resource: document(random), Permission: "view", Subject: ana, ContextualRelationships: supplied[:n],
			})
			return 1, err
		}})
	}
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) { contest(b, callers, contenders...) })
	}
}

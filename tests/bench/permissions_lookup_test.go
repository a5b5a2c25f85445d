package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func (e *emptyHandlers) LookupResources(r *v1.LookupResourcesRequest, out grpc.ServerStreamingServer[v1.LookupResourcesResponse]) error {
	for i := range int(r.OptionalLimit) {
		err := out.Send(&v1.LookupResourcesResponse{
			LookedUpAt: &v1.ZedToken{Token: e.token}, ResourceObjectId: fmt.Sprintf("document_%06d", i),
			Permissionship:    v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION,
			AfterResultCursor: &v1.Cursor{Token: e.token + e.token},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *emptyHandlers) LookupSubjects(r *v1.LookupSubjectsRequest, out grpc.ServerStreamingServer[v1.LookupSubjectsResponse]) error {
	const yes = v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION
	for i := range int(r.OptionalConcreteLimit) {
		id := fmt.Sprintf("c0_user_%d", i)
		resp := &v1.LookupSubjectsResponse{
			LookedUpAt: &v1.ZedToken{Token: e.token}, Subject: &v1.ResolvedSubject{SubjectObjectId: id, Permissionship: yes},
			AfterResultCursor: &v1.Cursor{Token: e.token + e.token},
		}
		//lint:ignore SA1019 the real answers have it too
		resp.SubjectObjectId, resp.Permissionship = id, yes
		if err := out.Send(resp); err != nil {
			return err
		}
	}
	return nil
}

// streamed counts the results of a stream of messages.
func streamed[M any](stream grpc.ServerStreamingClient[M], err error, results func(*M) int) (int, error) {
	if err != nil {
		return 0, err
	}
	messages, err := servertest.Drain(stream)
	found := 0
	for _, m := range messages {
		found += results(m)
	}
	if err == nil && found < 100 {
		err = fmt.Errorf("only %d results", found)
	}
	return found, err
}

func one[M any](*M) int { return 1 }

// worldSizes returns the numbers of companies for lookups. The answers stay the same,
// but there are more relationships to skip.
func worldSizes() []int {
	return slices.Compact([]int{companies * *scale, companies * max(*scale, 10)})
}

// BenchmarkLookupResources measures lookups of 100,000 resources with direct
// relationships and of their first page, and of resources in the portal, which all need
// a check; the latter also with many results in each message.
func BenchmarkLookupResources(b *testing.B) {
	for _, size := range worldSizes() {
		b.Run(fmt.Sprintf("companies=%d", size), func(b *testing.B) {
			s := startBenchOf(b, size)
			many := pembav1.NewLookupServiceClient(s.Conn)
			lookup := func(name string, client v1.PermissionsServiceClient, r *v1.LookupResourcesRequest) contender {
				return contender{name, func(*rand.Rand) (int, error) {
					stream, err := client.LookupResources(context.Background(), r)
					return streamed(stream, err, one)
				}}
			}
			portal := &v1.LookupResourcesRequest{ResourceObjectType: "diagram", Permission: "view", Subject: servertest.Subject(b, "user:c0_user_0")}
			contenders := []contender{
				lookup("empty", s.empty, &v1.LookupResourcesRequest{OptionalLimit: 4000}),
				lookup("direct", s.Permissions, &v1.LookupResourcesRequest{
					ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(b, "user:everywhere"),
				}),
				lookup("first-page", s.Permissions, &v1.LookupResourcesRequest{
					ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(b, "user:everywhere"), OptionalLimit: 100,
				}),
				lookup("portal", s.Permissions, portal),
				{"many", func(*rand.Rand) (int, error) {
					stream, err := many.LookupResources(context.Background(), portal)
					return streamed(stream, err, func(m *pembav1.LookupResourcesResponse) int { return len(m.Resources) })
				}},
			}
			contest(b, 1, contenders...)
		})
	}
}

// BenchmarkLookupSubjects measures lookups of the subjects of random diagrams in
// the portal, with one result and with many in each message, and the first page of
// 100,000 subjects.
func BenchmarkLookupSubjects(b *testing.B) {
	for _, size := range worldSizes() {
		b.Run(fmt.Sprintf("companies=%d", size), func(b *testing.B) {
			s := startBenchOf(b, size)
			many := pembav1.NewLookupServiceClient(s.Conn)
			portal := func(random *rand.Rand) *v1.LookupSubjectsRequest {
				id := fmt.Sprintf("c%d_diagram_%d", random.IntN(size), random.IntN(1200))
				return &v1.LookupSubjectsRequest{
					Resource: &v1.ObjectReference{ObjectType: "diagram", ObjectId: id}, Permission: "view", SubjectObjectType: "user",
				}
			}
			lookup := func(name string, client v1.PermissionsServiceClient) contender {
				return contender{name, func(random *rand.Rand) (int, error) {
					stream, err := client.LookupSubjects(context.Background(), portal(random))
					return streamed(stream, err, one)
				}}
			}
			contenders := []contender{
				{"empty", func(*rand.Rand) (int, error) {
					stream, err := s.empty.LookupSubjects(context.Background(), &v1.LookupSubjectsRequest{OptionalConcreteLimit: 350})
					return streamed(stream, err, one)
				}},
				lookup("portal", s.Permissions),
				{"many", func(random *rand.Rand) (int, error) {
					stream, err := many.LookupSubjects(context.Background(), portal(random))
					return streamed(stream, err, func(m *pembav1.LookupSubjectsResponse) int { return len(m.Subjects) })
				}},
				{"first-page", func(*rand.Rand) (int, error) {
					stream, err := s.Permissions.LookupSubjects(context.Background(), &v1.LookupSubjectsRequest{
						Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "wide"}, Permission: "view", SubjectObjectType: "user", OptionalConcreteLimit: 100,
					})
					return streamed(stream, err, one)
				}},
			}
			random := rand.New(rand.NewPCG(1, 2))
			for range size * warmLookups { // or a larger world would only have been read less
				if _, err := contenders[2].do(random); err != nil {
					b.Fatal(err)
				}
			}
			contest(b, 1, contenders...)
		})
	}
}

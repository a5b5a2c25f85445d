package bench_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const reviewedSchema = `definition user {}
definition org {
	relation member: user
	relation banned: user
	permission access = member - banned
}
definition group {
	relation org: org
	relation member: user
}
definition document {
	relation org: org
	relation viewer: user | user:* | group#member
	relation banned: user | group#member
	permission view = (viewer + org->access) - (banned + org->banned)
}`

// reviewedDelete has the relationships of an object in a tenant. The first operand is the number
// of the object, and the second that of the tenant.
type reviewedDelete struct {
	name, typeName string
	relationships  []string
}

var reviewedDeletes = []reviewedDelete{
	{"document", "document", []string{"document:x%d#org@org:%d", "document:x%d#viewer@group:staff%d#member", "document:x%d#banned@user:%d_0"}},
	{"member", "user", []string{"org:%[2]d#member@user:x%[1]d", "document:%[2]d_1#viewer@user:x%[1]d"}},
	{"group-member", "user", []string{"org:%[2]d#member@user:x%[1]d", "group:staff%[2]d#member@user:x%[1]d"}},
	{"banned-group-member", "user", []string{"org:%[2]d#member@user:x%[1]d", "group:temps%[2]d#member@user:x%[1]d"}},
	{"banned-from-public", "user", []string{"org:%[2]d#member@user:x%[1]d", "document:%[2]d_0#banned@user:x%[1]d"}},
}

// reviewedTenants have 20 documents each, of which one is public, and one bans a group.
func reviewedTenants(b *testing.B, tenants int) (all []engine.Relationship) {
	add := func(format string, args ...any) {
		all = append(all, servertest.ParseRelationship(b, fmt.Sprintf(format, args...)))
	}
	for t := range tenants {
		add("group:staff%d#org@org:%[1]d", t)
		add("group:temps%d#org@org:%[1]d", t)
		add("document:%d_0#viewer@user:*", t)
		add("document:%d_1#banned@group:temps%[1]d#member", t)
		for i := range 20 {
			add("org:%d#member@user:%[1]d_%d", t, i)
			add("group:staff%d#member@user:%[1]d_%d", t, i)
			add("document:%d_%d#org@org:%[1]d", t, i)
			add("document:%d_%d#viewer@group:staff%[1]d#member", t, i)
		}
	}
	return all
}

// largeTenant has no public document.
func largeTenant(b *testing.B, name string, documents int) (all []engine.Relationship) {
	for i := range documents { // the ids of all tenants are interleaved
		all = append(all, servertest.ParseRelationship(b, fmt.Sprintf("document:%d_%s#org@org:%[2]s", i, name)))
	}
	return all
}

// bannedByTenant is the delete of a user whom a tenant bans.
func bannedByTenant(name, tenant string) reviewedDelete {
	return reviewedDelete{name, "user", []string{"org:" + tenant + "#member@user:x%[1]d", "org:" + tenant + "#banned@user:x%[1]d"}}
}

// BenchmarkDeleteReview reports the CPU time of DeleteObject, and its ratio to the same call without
// the comparison of access. The ratio must be at most 2.
func BenchmarkDeleteReview(b *testing.B) {
	const batch = 100
	for _, tenants := range []int{0, 100, 1000} {
		b.Run(fmt.Sprint(tenants, "-tenants"), func(b *testing.B) {
			node := servertest.StartNode(b)
			node.WriteSchema(b, reviewedSchema)
			var deletes []reviewedDelete
			for _, documents := range []int{500, 5000} {
				private := fmt.Sprint("private", documents)
				node.Load(b, largeTenant(b, private, documents))
				deletes = append(deletes, bannedByTenant("banned-by-"+private, private))
				if tenants == 0 { // no wildcard is stored
					continue
				}
				public := fmt.Sprint("public", documents)
				node.Load(b, append(largeTenant(b, public, documents), servertest.ParseRelationship(b, "document:7_"+public+"#viewer@user:*")))
				deletes = append(deletes, bannedByTenant("banned-by-"+public, public))
			}
			if tenants > 0 {
				node.Load(b, reviewedTenants(b, tenants))
				deletes = append(deletes, reviewedDeletes...)
			}
			client := pembav1.NewTransactionServiceClient(node.Conn)
			next := 0
			for _, c := range deletes {
				microseconds := func(b *testing.B, ctx context.Context) float64 {
					var relationships []engine.Relationship
					for n := next; n < next+batch; n++ {
						for _, format := range c.relationships {
							relationships = append(relationships, servertest.ParseRelationship(b, fmt.Sprintf(format, n, n%max(tenants, 1))))
						}
					}
					node.Load(b, relationships)
					start := cpuTime()
					for range batch {
						request := &pembav1.DeleteObjectRequest{Object: servertest.Object(b, fmt.Sprint(c.typeName, ":x", next))}
						deleted, err := client.DeleteObject(ctx, request)
						if err != nil || deleted.Deleted == 0 {
							b.Fatalf("%v returns %v (%v)", request, deleted, err)
						}
						next++
					}
					return float64((cpuTime() - start).Microseconds()) / batch
				}
				b.Run(c.name, func(b *testing.B) {
					unreviewed := metadata.AppendToOutgoingContext(b.Context(), headers.AllowGain, "true")
					var with, without []float64
					for b.Loop() {
						with = append(with, microseconds(b, b.Context()))
						without = append(without, microseconds(b, unreviewed))
					}
					b.ReportMetric(median(with), "cpu-µs")
					b.ReportMetric(median(with)/median(without), "cpu-ratio")
				})
			}
		})
	}
}

// BenchmarkDeletePerson reports the time of DeleteObject for a member of a tenant with 100,000 documents,
// of which one is public, and its ratio to the same call without the comparison of access.
func BenchmarkDeletePerson(b *testing.B) {
	const documents = 100_000
	for _, permissions := range []int{1, 8} {
		var text strings.Builder
		text.WriteString(`definition user {}
			definition group { relation member: user }
			definition org {
				relation member: user | group#member
				relation banned: user | group#member
			}
			definition document {
				relation org: org
				relation viewer: user | user:*
				relation banned: user | group#member
		`)
		for i := range permissions {
			fmt.Fprintf(&text, "permission act%d = (viewer + org->member) - (banned + org->banned)\n", i)
		}
		b.Run(fmt.Sprint(permissions, "-permissions"), func(b *testing.B) {
			node := servertest.StartNode(b)
			node.WriteSchema(b, text.String()+"}")
			load := func(texts ...string) {
				var all []engine.Relationship
				for _, text := range texts {
					all = append(all, servertest.ParseRelationship(b, text))
				}
				node.Load(b, all)
			}
			node.Load(b, largeTenant(b, "acme", documents))
			load("org:acme#member@group:staff#member", "document:0_acme#viewer@user:*")
			client := pembav1.NewTransactionServiceClient(node.Conn)
			next := 0
			milliseconds := func(ctx context.Context) float64 {
				next++
				user := fmt.Sprint("user:", next)
				load("group:staff#member@"+user, "document:1_acme#banned@"+user)
				start := time.Now()
				deleted, err := client.DeleteObject(ctx, &pembav1.DeleteObjectRequest{Object: servertest.Object(b, user)})
				if err != nil || deleted.Deleted != 2 {
					b.Fatalf("the delete of %s returns %v (%v)", user, deleted, err)
				}
				return time.Since(start).Seconds() * 1000
			}
			unreviewed := metadata.AppendToOutgoingContext(b.Context(), headers.AllowGain, "true")
			var with, without []float64
			for b.Loop() {
				with = append(with, milliseconds(b.Context()))
				without = append(without, milliseconds(unreviewed))
			}
			b.ReportMetric(median(with), "ms")
			b.ReportMetric(median(with)/median(without), "ratio")
		})
	}
}

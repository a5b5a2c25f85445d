package bench_test

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const plannedSchema = `definition user {}
definition org {
	relation member: user
	relation admin: user
	relation suspended: user
}
definition team { relation member: user | team#member }
definition folder {
	relation parent: folder
	relation viewer: team#member
	permission view = viewer + parent->view
}
definition doc {
	relation org: org
	relation parent: folder
	relation viewer: user | team#member
	relation banned: user
	permission view = %s
}`

// plannedData has n users in one organization, and n documents with about 600 viewers each.
func plannedData(b *testing.B, n int) (messages []*v1.ImportBulkRelationshipsRequest) {
	random, teams, folders := rand.New(rand.NewPCG(1, 1)), n/50, n/50
	name := func(typeName string, i int) string {
		id := sha256.Sum256(fmt.Append(nil, typeName, i))
		return fmt.Sprintf("%s:%x-%x-%x-%x-%x", typeName, id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
	}
	var texts []string
	add := func(resource, relation, subject string) { texts = append(texts, resource+"#"+relation+"@"+subject) }
	anyOf := func(typeName string, count int) string { return name(typeName, random.IntN(count)) }
	org := name("org", 0)
	for i := range n {
		user, doc := name("user", i), name("doc", i)
		add(org, "member", user)
		add(doc, "org", org)
		add(doc, "parent", anyOf("folder", folders))
		add(doc, "viewer", anyOf("team", teams)+"#member")
		for range 3 {
			add(anyOf("team", teams), "member", user)
			add(doc, "viewer", anyOf("user", n))
		}
		if i < 200 {
			add(org, "suspended", user)
		} else if i < 208 {
			add(org, "admin", user)
		} else if i%100 == 0 {
			add(doc, "viewer", user)
			add(doc, "banned", user)
		}
		if i < folders {
			add(name("folder", i), "viewer", anyOf("team", teams)+"#member")
		}
		if i < folders && i >= folders/100 {
			add(name("folder", i), "parent", name("folder", i/10))
		}
	}
	slices.Sort(texts) // the fastest order for the import
	for batch := range slices.Chunk(slices.Compact(texts), 1000) {
		m := &v1.ImportBulkRelationshipsRequest{}
		for _, text := range batch {
			m.Relationships = append(m.Relationships, servertest.Relationship(b, text))
		}
		messages = append(messages, m)
	}
	return messages
}

// BenchmarkPlan reports the time for the exact counts of a schema change on a million
// relationships, relative to their import.
func BenchmarkPlan(b *testing.B) {
	const view = "viewer + parent->view"
	r, err := replica.Open(b.Context(), replica.Config{Dir: b.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	h := &servertest.Harness{TB: b}
	h.Serve(r, func(c *server.Config) { c.Now = time.Now })
	h.WriteSchema(fmt.Sprintf(plannedSchema, view))
	messages, began := plannedData(b, 100_000**scale), time.Now()
	if err := servertest.ImportMessages(h.Permissions, messages); err != nil {
		b.Fatal(err)
	}
	imported := time.Since(began)
	for _, c := range []struct {
		name, view string
		users      pembav1.AccessDifference_Kind
	}{
		{"reordered", "parent->view + viewer", 0},
		{"minus-banned", "(" + view + ") - banned", pembav1.AccessDifference_KIND_LOST},
		{"plus-admins", view + " + org->admin", pembav1.AccessDifference_KIND_GAINED},
		{"without-parent", "viewer", pembav1.AccessDifference_KIND_LOST},
		{"minus-suspended", "(" + view + ") - org->suspended", pembav1.AccessDifference_KIND_LOST},
		{"only-members", "(" + view + ") & org->member", 0},
		{"plus-members", view + " + org->member", pembav1.AccessDifference_KIND_GAINED},
	} {
		b.Run(c.name, func(b *testing.B) {
			proposed := &pembav1.ProposedSchema{Text: fmt.Sprintf(plannedSchema, c.view)}
			for b.Loop() {
				_, s := h.CompareAccess(&pembav1.CompareAccessRequest{Usersets: true, After: &pembav1.CompareAccessRequest_Schema{Schema: proposed}})
				var users pembav1.AccessDifference_Kind
				for _, t := range s.GetTotals() {
					if t.SubjectType == "user" {
						users += t.Kind
					}
				}
				if !s.GetComplete() || users != c.users {
					b.Fatalf("got %v, want %v for users", s, c.users)
				}
			}
			b.ReportMetric(b.Elapsed().Seconds()/float64(b.N)/imported.Seconds(), "x-import")
		})
	}
}

// BenchmarkCompareAccess finds 1,000 differences among 100,000 documents with 1,000 viewers each.
func BenchmarkCompareAccess(b *testing.B) {
	h := servertest.Start(b, nil)
	h.WriteSchema(servertest.ComparedSchema)
	var all []string
	for i := range 100_000 {
		all = append(all, fmt.Sprintf("group:g%d#member@user:u%d", i/1000, i), fmt.Sprintf("document:d%d#viewer@group:g%d#member", i, i/1000))
		if i%100 == 0 {
			all = append(all, fmt.Sprintf("document:d%d#banned@user:u%d", i, i))
		}
	}
	h.Write(all...)
	join := &pembav1.ProposedWrite{Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(b, "group:g7#member@user:new")}}}
	for name, r := range map[string]*pembav1.CompareAccessRequest{"plan": servertest.PlanOf("viewer + banned"), "membership": {After: &pembav1.CompareAccessRequest_Write{Write: join}}} {
		b.Run(name, func(b *testing.B) {
			var waits []time.Duration
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			for b.Loop() {
				done := make(chan *pembav1.AccessSummary, 1)
				go func() { _, s := h.CompareAccess(r); done <- s }()
				for running := true; running; running = len(done) == 0 {
					<-tick.C
					began := time.Now()
					h.MayView("document:d1", "user:u1")
					waits = append(waits, time.Since(began))
				}
				if s := <-done; len(s.GetPermissions()) != 1 || s.Permissions[0].Gained != 1000 {
					b.Fatalf("got %v, want 1,000 gains", s)
				}
			}
			slices.Sort(waits)
			b.ReportMetric(waits[len(waits)*99/100].Seconds()*1000, "check-p99-ms")
		})
	}
}

package server_test

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/replica"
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
			m.Relationships = append(m.Relationships, relationship(b, text))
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
	h := &harness{TB: b}
	h.serve(r, func(c *server.Config) { c.Now = time.Now })
	h.writeSchema(fmt.Sprintf(plannedSchema, view))
	messages, began := plannedData(b, 100_000**scale), time.Now()
	if err := importMessages(h.permissions, messages); err != nil {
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
				_, s := h.compareAccess(&pembav1.CompareAccessRequest{Usersets: true, After: &pembav1.CompareAccessRequest_Schema{Schema: proposed}})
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

package bench_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const growthSchema = `definition user {}
definition group { relation member: user | group#member }
definition company {
	relation admin: user
	relation member: user
}
definition model {
	relation company: company
	relation editor: user | group#member
	relation viewer: user | group#member
	permission edit = (editor + company->admin) & company->member
	permission view = edit + (viewer & company->member)
}
definition diagram {
	relation model: model
	permission view = model->%s
}`

// The contents of a tenant.
const (
	tenantUsers    = 100
	tenantGroups   = 10
	tenantModels   = 200
	tenantDiagrams = 1000
)

// growthTenant is the number of a tenant.
type growthTenant int

// object returns a name with a random id, so that the tenants are interleaved in every index.
func (t growthTenant) object(typeName string, i int) string {
	random := rand.NewPCG(uint64(t), uint64(i)<<8|uint64(typeName[0]))
	return fmt.Sprintf("%s:%016x%016x", typeName, random.Uint64(), random.Uint64())
}

func (t growthTenant) relationships(b *testing.B) (all []*v1.Relationship) {
	add := func(resource, relation, subject string) {
		all = append(all, servertest.Relationship(b, resource+"#"+relation+"@"+subject))
	}
	company := t.object("company", 0)
	add(company, "admin", t.object("user", 0))
	for i := range tenantUsers {
		add(company, "member", t.object("user", i))
		add(t.object("group", i%tenantGroups), "member", t.object("user", i))
	}
	for i := range tenantModels {
		model := t.object("model", i)
		add(model, "company", company)
		add(model, "editor", t.object("user", (i+1)%tenantUsers))
		add(model, "editor", t.object("user", (i+2)%tenantUsers))
		add(model, "viewer", t.object("group", i%tenantGroups)+"#member")
	}
	for i := range tenantDiagrams {
		add(t.object("diagram", i), "model", t.object("model", i%tenantModels))
	}
	return all
}

// meanCPU returns the CPU seconds of one call, after merges and compactions have ended.
func meanCPU(call func()) float64 {
	const interval = 500 * time.Millisecond
	runtime.GC()
	for range 120 {
		used := cpuTime()
		time.Sleep(interval)
		if cpuTime()-used < interval/50 {
			break
		}
	}
	used := cpuTime()
	calls := 0
	for began := time.Now(); calls == 0 || time.Since(began) < 2*interval; calls++ {
		call()
	}
	return (cpuTime() - used).Seconds() / float64(calls)
}

// growthCosts returns the CPU seconds of each operation on a new node. The import's are per tenant.
func growthCosts(b *testing.B, tenants int) map[string]float64 {
	r, err := replica.Open(b.Context(), replica.Config{Dir: b.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	h := &servertest.Harness{TB: b}
	h.Serve(r, func(c *server.Config) { c.Now = time.Now })
	defer h.Stop()
	h.WriteSchema(fmt.Sprintf(growthSchema, "view"))
	changes := pembav1.NewChangeServiceClient(h.Conn)
	latest := func(filter *v1.RelationshipFilter) uint64 {
		listed, err := changes.ListChanges(b.Context(), &pembav1.ListChangesRequest{Filter: filter})
		if len(listed.GetChanges()) == 0 {
			b.Fatalf("no changes: %v", err)
		}
		return listed.Changes[0].Revision
	}
	imported := &pembav1.RevisionRange{First: latest(nil) + 1}
	began := cpuTime()
	for t := range growthTenant(tenants) {
		messages := []*v1.ImportBulkRelationshipsRequest{{Relationships: t.relationships(b)}}
		if err := servertest.ImportMessages(h.Permissions, messages); err != nil {
			b.Fatal(err)
		}
	}
	importing := cpuTime() - began
	imported.Last = latest(nil)

	for t := range growthTenant(tenants) { // a grant, its repetition and its revocation
		for i := range 10 {
			grant := servertest.Relationship(b, t.object("model", i+1)+"#viewer@"+t.object("user", tenantUsers+i))
			for _, op := range []v1.RelationshipUpdate_Operation{v1.RelationshipUpdate_OPERATION_TOUCH, v1.RelationshipUpdate_OPERATION_TOUCH, v1.RelationshipUpdate_OPERATION_DELETE} {
				updates := []*v1.RelationshipUpdate{{Operation: op, Relationship: grant}}
				if _, err := h.Permissions.WriteRelationships(b.Context(), &v1.WriteRelationshipsRequest{Updates: updates}); err != nil {
					b.Fatal(err)
				}
			}
		}
	}

	tenant := growthTenant(tenants / 2)
	model := &v1.RelationshipFilter{ResourceType: "model", OptionalResourceId: servertest.Object(b, tenant.object("model", 0)).ObjectId}
	plan := func(subject string, diagrams int) {
		proposed := &pembav1.ProposedSchema{Text: fmt.Sprintf(growthSchema, "edit")}
		_, s := h.CompareAccess(&pembav1.CompareAccessRequest{Subject: subject, Usersets: true, After: &pembav1.CompareAccessRequest_Schema{Schema: proposed}})
		if !s.GetComplete() || len(s.Totals) == 0 || s.Totals[0].Resources != uint64(diagrams) {
			b.Fatalf("got %v, want losses on %d diagrams", s, diagrams)
		}
	}
	previewUndo := func() {
		selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{imported}, Filter: model}
		planned, err := changes.PlanUndo(b.Context(), &pembav1.PlanUndoRequest{Selection: selection})
		if planned.GetSummary().GetDeleted() != 4 {
			b.Fatalf("got %v and %v, want the model's four relationships", planned, err)
		}
		_, s := h.CompareAccess(&pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Undo{Undo: selection}})
		if !s.GetComplete() || len(s.Totals) == 0 {
			b.Fatalf("got %v, want losses", s)
		}
	}
	return map[string]float64{
		"import":        importing.Seconds() / float64(tenants),
		"user-plan":     meanCPU(func() { plan(tenant.object("user", 1), tenantDiagrams/tenantGroups) }),
		"model-changes": meanCPU(func() { latest(model) }),
		"model-undo":    meanCPU(previewUndo),
		"complete-plan": meanCPU(func() { plan("", tenants*tenantDiagrams) }),
	}
}

// BenchmarkTenantGrowth reports the factor by which CPU time grows with ten times the tenants.
// The ideal is 10 for the complete plan, and otherwise 1. It takes one round, whatever b.N is.
func BenchmarkTenantGrowth(b *testing.B) {
	tenants := 100 * *scale
	var small, large map[string]float64
	for b.Loop() {
		if small == nil {
			small = growthCosts(b, tenants)
			large = growthCosts(b, 10*tenants)
		}
	}
	b.ReportMetric(0, "ns/op")
	for name := range small {
		b.Logf("%s: %.3f ms, then %.3f ms", name, 1000*small[name], 1000*large[name])
		b.ReportMetric(large[name]/small[name], "x-"+name)
	}
	b.ReportMetric(large["complete-plan"]/(large["import"]*float64(10*tenants)), "plan/import")
}

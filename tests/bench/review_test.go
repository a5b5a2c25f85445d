package bench_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const reviewModel = `model
  schema 1.1
type user
type group
  relations
    define member: [user]
type company
  relations
    define admin: [user]
    define member: [user]
type model
  relations
    define company: [company]
    define editor: [user]
    define viewer: [group#member]
    define edit: (editor or admin from company) and member from company
    define view: edit or (viewer and member from company)
type diagram
  relations
    define model: [model]
    define view: view from model
`

// The contents of a reviewed tenant.
const (
	reviewUsers    = 20
	reviewGroups   = 4
	reviewModels   = 20
	reviewDiagrams = 100
)

// reviewWrites returns the transactions that create a tenant, and the one that changes it later.
func (t growthTenant) reviewWrites() (initial [][]string, later []string) {
	var all []string
	company := t.object("company", 0)
	all = append(all, company+"#admin@"+t.object("user", 0))
	for i := range reviewUsers {
		all = append(all, company+"#member@"+t.object("user", i), t.object("group", i%reviewGroups)+"#member@"+t.object("user", i))
	}
	for i := range reviewModels {
		model := t.object("model", i)
		all = append(all, model+"#company@"+company, model+"#viewer@"+t.object("group", i%reviewGroups)+"#member")
		later = append(later, model+"#editor@"+t.object("user", (i+1)%reviewUsers))
	}
	for i := range reviewDiagrams {
		all = append(all, t.object("diagram", i)+"#model@"+t.object("model", i%reviewModels))
	}
	return slices.Collect(slices.Chunk(all, 100)), later
}

// reviewWriter returns the id of a new store, or "", and a function that writes to it.
func reviewWriter(b *testing.B, h *servertest.Harness, inStore bool) (string, func([]string)) {
	if !inStore {
		h.WriteSchema(fmt.Sprintf(growthSchema, "view"))
		return "", func(texts []string) { h.Write(texts...) }
	}
	client := fga.NewOpenFGAServiceClient(h.Conn)
	created, err := client.CreateStore(b.Context(), &fga.CreateStoreRequest{Name: "review"})
	if err != nil {
		b.Fatal(err)
	}
	m, err := fgafile.ParseModel("review.fga", reviewModel)
	if err != nil {
		b.Fatal(err)
	}
	model := &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions}
	if _, err := client.WriteAuthorizationModel(b.Context(), model); err != nil {
		b.Fatal(err)
	}
	return created.Id, func(texts []string) {
		writes := &fga.WriteRequestWrites{}
		for _, text := range texts {
			r := servertest.ParseRelationship(b, text)
			writes.TupleKeys = append(writes.TupleKeys, &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()})
		}
		if _, err := client.Write(b.Context(), &fga.WriteRequest{StoreId: created.Id, Writes: writes}); err != nil {
			b.Fatal(err)
		}
	}
}

func serveDirectory(b *testing.B, dir string) *servertest.Harness {
	r, err := replica.Open(b.Context(), replica.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	h := &servertest.Harness{TB: b}
	h.Serve(r, func(c *server.Config) { c.Now = time.Now })
	return h
}

// reviewCosts returns the CPU seconds of each part of one tenant's review. Every tenant has changed.
func reviewCosts(b *testing.B, tenants int, inStore, restart bool) map[string]float64 {
	dir := b.TempDir()
	h := serveDirectory(b, dir)
	defer func() { h.Stop() }()
	storeID, write := reviewWriter(b, h, inStore)
	for t := range growthTenant(tenants) {
		initial, _ := t.reviewWrites()
		for _, texts := range initial {
			write(texts)
		}
	}
	from := cli.ConsistencyAt(h.Head())
	for t := range growthTenant(tenants) {
		_, later := t.reviewWrites()
		write(later)
	}
	if restart {
		h.Stop()
		h = serveDirectory(b, dir)
	}
	within := &pembav1.Cascade{Object: servertest.Object(b, growthTenant(tenants/2).object("company", 0)), Relations: []string{"model#company", "diagram#model"}}
	ctx := metadata.AppendToOutgoingContext(b.Context(), headers.AllowRemaining, "true") // groups have no company
	compare := func(r *pembav1.CompareAccessRequest) {
		r.StoreId = storeID
		r.Within = within
		stream, err := pembav1.NewAccessServiceClient(h.Conn).CompareAccess(ctx, r)
		if err != nil {
			b.Fatal(err)
		}
		last, err := servertest.LastMessage(stream)
		if s := last.GetSummary(); err != nil || !s.GetComplete() || len(s.Totals) == 0 {
			b.Fatalf("got %v and %v, want access", s, err)
		}
	}
	list := func(via bool) func() {
		return func() {
			compare(&pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_NoAccess{NoAccess: &pembav1.NoAccess{}}, Via: via})
		}
	}
	present := &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}
	return map[string]float64{
		"list":             meanCPU(list(true)),
		"list-without-via": meanCPU(list(false)),
		"diff": meanCPU(func() {
			compare(&pembav1.CompareAccessRequest{Consistency: from, After: &pembav1.CompareAccessRequest_Revision{Revision: present}, Usersets: true})
		}),
		"changes": meanCPU(func() {
			listed, err := pembav1.NewChangeServiceClient(h.Conn).ListChanges(ctx, &pembav1.ListChangesRequest{StoreId: storeID, Within: within, Examples: 3})
			if len(listed.GetChanges()) != 3 {
				b.Fatalf("got %v and %v, want the tenant's three revisions", listed, err)
			}
		}),
	}
}

// BenchmarkTenantReview reports the CPU time of one tenant's review among 100 tenants, and the factor
// by which it grows with 1,000, which must be at most 1.5. It takes one round, whatever b.N is.
//
// Just after they are written, 100 tenants fit into Badger's memtable, and 1,000 do not. After a
// restart, both are read from its tables.
func BenchmarkTenantReview(b *testing.B) {
	for _, kind := range []string{"schema", "store", "schema-restarted", "store-restarted"} {
		inStore := strings.HasPrefix(kind, "store")
		restart := strings.HasSuffix(kind, "restarted")
		b.Run(kind, func(b *testing.B) {
			var small, large map[string]float64
			for b.Loop() {
				if small == nil {
					small = reviewCosts(b, 100**scale, inStore, restart)
					large = reviewCosts(b, 1000**scale, inStore, restart)
				}
			}
			for name, cost := range small {
				b.ReportMetric(1000*cost, name+"-cpu-ms")
				b.ReportMetric(large[name]/cost, name+"-growth")
			}
		})
	}
}

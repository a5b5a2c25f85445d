package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/schema"
)

// modelOf translates a schema to OpenFGA's language. Its caveats are given in that language.
func modelOf(b *testing.B, source, conditions string) *fga.AuthorizationModel {
	s, err := schema.Compile(source, schema.Options{Caveats: caveat.New()})
	if err != nil {
		b.Fatal(err)
	}
	text := "model\n schema 1.1"
	for _, t := range s.Types() {
		text += "\ntype " + t.Name + strings.Repeat("\n relations", min(len(t.Members), 1))
		for _, r := range t.Members {
			definition := strings.NewReplacer(" with ", " with ", " ", ", ").Replace(fmt.Sprint(r.Allowed))
			if r.IsPermission() {
				definition = regexp.MustCompile(`(\w+)->(\w+)`).ReplaceAllString(schema.ExprString(r.Expr), "$2 from $1")
			}
			text += "\n  define " + r.Name + ": " + strings.NewReplacer("+", "or", "&", "and", "-", "but not").Replace(definition)
		}
	}
	return transformer.MustTransformDSLToProto(text + "\n" + conditions)
}

// door asks the questions of the portal by one API, and counts the answers.
type door interface {
	check(item *v1.CheckBulkPermissionsRequestItem) (int, error)
	batch(items []*v1.CheckBulkPermissionsRequestItem) (int, error)
	objects(item *v1.CheckBulkPermissionsRequestItem) (int, error)
	users(item *v1.CheckBulkPermissionsRequestItem) (int, error)
}

type spiceDBDoor struct{ v1.PermissionsServiceClient }

func (d spiceDBDoor) check(q *v1.CheckBulkPermissionsRequestItem) (int, error) {
	_, err := d.CheckPermission(context.Background(), &v1.CheckPermissionRequest{Resource: q.Resource, Permission: q.Permission, Subject: q.Subject})
	return 1, err
}

func (d spiceDBDoor) batch(items []*v1.CheckBulkPermissionsRequestItem) (int, error) {
	r, err := d.CheckBulkPermissions(context.Background(), &v1.CheckBulkPermissionsRequest{Items: items})
	return len(r.GetPairs()), err
}

func (d spiceDBDoor) objects(q *v1.CheckBulkPermissionsRequestItem) (int, error) {
	return servertest.CountResults(d.LookupResources(context.Background(), &v1.LookupResourcesRequest{ResourceObjectType: "diagram", Permission: "view", Subject: q.Subject}))
}

func (d spiceDBDoor) users(q *v1.CheckBulkPermissionsRequestItem) (int, error) {
	return servertest.CountResults(d.LookupSubjects(context.Background(), &v1.LookupSubjectsRequest{Resource: q.Resource, Permission: "view", SubjectObjectType: "user"}))
}

type openFGADoor struct {
	fga.OpenFGAServiceClient
	store string
}

// newBenchStore creates a store, which is deleted at the end, and returns its id.
func newBenchStore(b *testing.B, client fga.OpenFGAServiceClient, model *fga.AuthorizationModel) string {
	store, err := client.CreateStore(b.Context(), &fga.CreateStoreRequest{Name: "benchmark"})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if _, err := client.DeleteStore(context.Background(), &fga.DeleteStoreRequest{StoreId: store.Id}); err != nil {
			b.Error(err)
		}
	})
	_, err = client.WriteAuthorizationModel(b.Context(), &fga.WriteAuthorizationModelRequest{StoreId: store.Id, SchemaVersion: "1.1", TypeDefinitions: model.TypeDefinitions, Conditions: model.Conditions})
	if err != nil {
		b.Fatal(err)
	}
	return store.Id
}

// newOpenFGADoor writes the portal's world to a new store.
func newOpenFGADoor(b *testing.B, client fga.OpenFGAServiceClient) openFGADoor {
	store := newBenchStore(b, client, modelOf(b, servertest.PortalFile(b, "schema.zed"), ""))
	for part := range slices.Chunk(slices.Collect(enginetest.Companies(companies**scale)), 100) {
		writes := &fga.WriteRequestWrites{}
		for _, r := range part {
			writes.TupleKeys = append(writes.TupleKeys, &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()})
		}
		if _, err := client.Write(b.Context(), &fga.WriteRequest{StoreId: store, Writes: writes}); err != nil {
			b.Fatal(err)
		}
	}
	return openFGADoor{client, store}
}

func tupleKey(q *v1.CheckBulkPermissionsRequestItem) *fga.CheckRequestTupleKey {
	return &fga.CheckRequestTupleKey{Object: "diagram:" + q.Resource.ObjectId, Relation: q.Permission, User: "user:" + q.Subject.Object.ObjectId}
}

func (d openFGADoor) check(q *v1.CheckBulkPermissionsRequestItem) (int, error) {
	_, err := d.Check(context.Background(), &fga.CheckRequest{StoreId: d.store, TupleKey: tupleKey(q)})
	return 1, err
}

func (d openFGADoor) batch(items []*v1.CheckBulkPermissionsRequestItem) (int, error) {
	request := &fga.BatchCheckRequest{StoreId: d.store}
	for i, q := range items {
		request.Checks = append(request.Checks, &fga.BatchCheckItem{CorrelationId: strconv.Itoa(i), TupleKey: tupleKey(q)})
	}
	r, err := d.BatchCheck(context.Background(), request)
	return len(r.GetResult()), err
}

func (d openFGADoor) objects(q *v1.CheckBulkPermissionsRequestItem) (int, error) {
	r, err := d.ListObjects(context.Background(), &fga.ListObjectsRequest{StoreId: d.store, Type: "diagram", Relation: "view", User: tupleKey(q).User})
	return len(r.GetObjects()), err
}

func (d openFGADoor) users(q *v1.CheckBulkPermissionsRequestItem) (int, error) {
	r, err := d.ListUsers(context.Background(), &fga.ListUsersRequest{
		StoreId: d.store, Object: &fga.Object{Type: "diagram", Id: q.Resource.ObjectId}, Relation: "view", UserFilters: []*fga.UserTypeFilter{{Type: "user"}},
	})
	return len(r.GetUsers()), err
}

// BenchmarkOpenFGA asks the same of SpiceDB's API beside a store, of OpenFGA's, and of SpiceDB's
// without stores ("alone"). Each has its own node.
func BenchmarkOpenFGA(b *testing.B) {
	both, alone := startCaching(b, companies**scale), startCaching(b, companies**scale)
	for _, n := range []*servertest.Node{both, alone} {
		n.WriteSchema(b, benchSchema(b))
		n.Load(b, slices.Collect(enginetest.Companies(companies**scale)))
	}
	newOpenFGADoor(b, fga.NewOpenFGAServiceClient(both.Conn))
	doors := []door{spiceDBDoor{both.Permissions}, newOpenFGADoor(b, fga.NewOpenFGAServiceClient(startCaching(b, companies**scale).Conn)), spiceDBDoor{alone.Permissions}}
	question := func(seed uint64) *v1.CheckBulkPermissionsRequestItem {
		q, random := &v1.CheckBulkPermissionsRequestItem{}, rand.New(rand.NewPCG(seed, 3))
		q.Resource, q.Permission, q.Subject = portalQuestion(random, random.IntN(1000))
		return q
	}
	var asked atomic.Uint64
	batch := func(d door) (int, error) {
		items := make([]*v1.CheckBulkPermissionsRequestItem, 50)
		for i := range items {
			items[i] = question(asked.Add(1))
		}
		return d.batch(items)
	}
	for _, d := range doors {
		for range companies * *scale * warmChecks / 50 {
			if _, err := batch(d); err != nil {
				b.Fatal(err)
			}
		}
		for range companies * *scale * warmLookups {
			if _, err := d.objects(question(asked.Add(1))); err != nil {
				b.Fatal(err)
			}
		}
		for n := range uint64(variety) {
			if _, err := d.check(question(n)); err != nil {
				b.Fatal(err)
			}
		}
	}
	run := func(name string, callers int, ask func(door) (int, error)) {
		var contenders []contender
		for i, d := range doors {
			contenders = append(contenders, contender{[]string{"spicedb", "openfga", "alone"}[i], func(*rand.Rand) (int, error) { return ask(d) }})
		}
		b.Run(name, func(b *testing.B) { contest(b, callers, contenders...) })
	}
	run("again", 32, func(d door) (int, error) { return d.check(question(asked.Add(1) % variety)) })
	run("first", 32, func(d door) (int, error) { return d.check(question(asked.Add(1))) })
	run("batch", 32, batch)
	run("objects", 1, func(d door) (int, error) { return d.objects(question(asked.Add(1))) })
	run("users", 1, func(d door) (int, error) { return d.users(question(asked.Add(1))) })
}

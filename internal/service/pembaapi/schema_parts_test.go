package pembaapi_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func writePart(ctx context.Context, h *servertest.Harness, text string) {
	h.Helper()
	if _, err := h.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: text}); err != nil {
		h.Errorf("writing %s: %v", text, err)
	}
}

func TestSchemaPartsConcurrently(t *testing.T) {
	keys, auth := servertest.TeamKeys(t, "types=team0/*,user writes=team0/*", "types=team1/*,user writes=team1/*", "")
	all := servertest.StartCluster(t, 3, auth)
	writePart(keys[2], all[2], "definition user {}")
	part := func(team, version int) string {
		return fmt.Sprintf("definition team%d/doc {\n\trelation version%d: user\n}\n\n", team, version)
	}
	expect := func(member int, parts string) {
		got, err := all[member].Schemas.ReadSchema(keys[member], &v1.ReadSchemaRequest{})
		if want := parts + "definition user {}"; got.GetSchemaText() != want {
			t.Errorf("got %v, %v; want %q", got, err, want)
		}
	}
	var writers sync.WaitGroup
	for team := range 2 {
		writers.Go(func() {
			for version := 1; version <= 100 && !t.Failed(); version++ {
				writePart(keys[team], all[team], part(team, version))
				expect(team, part(team, version))
			}
		})
	}
	writers.Wait()
	expect(2, part(0, 100)+part(1, 100))
}

func TestSchemaPartsRetry(t *testing.T) {
	keys, auth := servertest.TeamKeys(t, "types=one/*", "types=two/*")
	h := servertest.Start(t, auth)
	once := metadata.AppendToOutgoingContext(keys[0], "idempotency-key", "deploy")
	writePart(once, h, "definition one/doc {}")
	if _, err := h.Schemas.ReadSchema(keys[1], &v1.ReadSchemaRequest{}); status.Code(err) != codes.NotFound {
		t.Errorf("reading an empty part: %v", err)
	}
	writePart(keys[1], h, "definition two/doc {}")
	writePart(once, h, "definition one/doc {}")
	if _, err := h.Schemas.WriteSchema(once, &v1.WriteSchemaRequest{Schema: "definition one/other {}"}); err == nil {
		t.Error("the idempotency key was accepted for another text")
	}
}

func TestSchemaPartsHideOthers(t *testing.T) {
	keys, auth := servertest.TeamKeys(t, "types=team/*,user writes=team/*", "")
	h, team := servertest.Start(t, auth), keys[0]
	const own = "definition team/doc { relation viewer: user; permission view = viewer; }\ncaveat team/open(hour int) { hour > 8 }\n"
	writePart(keys[1], h, own+`definition user {}
		caveat secret(day int) { day > 1 }
		definition teams/secret { relation viewer: user with team/open | team/doc#view with secret; permission view = viewer; }`)
	touch := func(ctx context.Context, text string) (any, error) {
		return h.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
			Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, text),
		}}})
	}
	if _, err := touch(keys[1], "teams/secret:one#viewer@user:ana[team/open]"); err != nil {
		t.Fatal(err)
	}
	shows := func(want string) func(any, error) {
		return func(resp any, err error) {
			t.Helper()
			if got := fmt.Sprint(resp, err, status.Convert(err).Details()); !strings.Contains(got, want) || strings.Contains(got, "secret") {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
	shows("team/doc")(h.Schemas.ReadSchema(team, &v1.ReadSchemaRequest{}))
	shows("team/doc")(pembav1.NewSchemaServiceClient(h.Conn).ReadSchemaText(team, &pembav1.ReadSchemaTextRequest{}))
	shows("team/open")(h.Schemas.ReflectSchema(team, &v1.ReflectSchemaRequest{}))
	shows("team/doc")(h.Schemas.DiffSchema(team, &v1.DiffSchemaRequest{ComparisonSchema: "definition teams/secret {}"}))
	shows("team/doc")(h.Schemas.ComputablePermissions(team, &v1.ComputablePermissionsRequest{DefinitionName: "user"}))
	shows("relationships outside")(h.Schemas.WriteSchema(team, &v1.WriteSchemaRequest{Schema: strings.ReplaceAll(own, "hour", "minute")}))
	shows("PermissionDenied")(h.Schemas.WriteSchema(team, &v1.WriteSchemaRequest{Schema: own + "definition other {}"}))
	shows("object definition")(touch(team, "team/secre:one#viewer@user:ana"))
	shows(`did you mean "team/doc"`)(touch(team, "team/docs:one#viewer@user:ana"))
	shows("object definition")(h.Permissions.CheckBulkPermissions(team, &v1.CheckBulkPermissionsRequest{Items: []*v1.CheckBulkPermissionsRequestItem{{
		Resource: servertest.Object(t, "team/secre:one"), Permission: "view", Subject: servertest.Subject(t, "user:ana"),
	}}}))
}

func TestListStoresInScope(t *testing.T) {
	h := servertest.Start(t, nil)
	var ids []string
	for range 5 {
		created, err := fga.NewOpenFGAServiceClient(h.Conn).CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "tenant"})
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, created.Id)
	}
	slices.Sort(ids)
	keys, auth := servertest.TeamKeys(t, "stores="+ids[1]+","+ids[3])
	client, token := fga.NewOpenFGAServiceClient(servertest.SecondServer(t, h.Replica, auth)), ""
	for _, want := range []string{ids[1], ids[3]} {
		page, err := client.ListStores(keys[0], &fga.ListStoresRequest{PageSize: wrapperspb.Int32(1), ContinuationToken: token})
		if err != nil || len(page.Stores) != 1 || page.Stores[0].Id != want {
			t.Fatalf("got %v, %v; want %s", page, err, want)
		}
		token = page.ContinuationToken
	}
	if token != "" {
		t.Error("the last page has a continuation token")
	}
}

// TestTenantWorkflows makes the calls of zed and fga with scoped keys: each writes a schema or
// model, then writes, checks and reads.
func TestTenantWorkflows(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}")
	created, err := fga.NewOpenFGAServiceClient(h.Conn).CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "tenant"})
	if err != nil {
		t.Fatal(err)
	}
	keys, auth := servertest.TeamKeys(t, "types=team/*,user writes=team/*", "stores="+created.Id)
	conn := servertest.SecondServer(t, h.Replica, auth)
	succeeds := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	permissions, r := v1.NewPermissionsServiceClient(conn), servertest.Relationship(t, "team/doc:one#viewer@user:ana")
	succeeds(v1.NewSchemaServiceClient(conn).WriteSchema(keys[0], &v1.WriteSchemaRequest{Schema: "definition team/doc { relation viewer: user; }"}))
	succeeds(permissions.WriteRelationships(keys[0], &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_CREATE, Relationship: r}}}))
	if got, err := permissions.CheckPermission(keys[0], &v1.CheckPermissionRequest{Resource: r.Resource, Permission: "viewer", Subject: r.Subject}); got.GetPermissionship() != v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
		t.Errorf("check: %v, %v", got, err)
	}
	if n, err := servertest.CountResults(permissions.ReadRelationships(keys[0], &v1.ReadRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "team/doc"}})); n != 1 {
		t.Errorf("read %d relationships: %v", n, err)
	}

	stores, model := fga.NewOpenFGAServiceClient(conn), transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\n relations\n  define manager: [user]")
	succeeds(stores.WriteAuthorizationModel(keys[1], &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: model.TypeDefinitions}))
	succeeds(stores.Write(keys[1], &fga.WriteRequest{StoreId: created.Id, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{Object: "user:al", Relation: "manager", User: "user:jo"}}}}))
	if got, err := stores.Check(keys[1], &fga.CheckRequest{StoreId: created.Id, TupleKey: &fga.CheckRequestTupleKey{Object: "user:al", Relation: "manager", User: "user:jo"}}); !got.GetAllowed() {
		t.Errorf("check in the store: %v, %v", got, err)
	}
	if got, err := stores.Read(keys[1], &fga.ReadRequest{StoreId: created.Id}); len(got.GetTuples()) != 1 {
		t.Errorf("read in the store: %v, %v", got, err)
	}
}

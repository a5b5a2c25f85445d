package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/replica"
)

// teamKeys creates an admin key for each scope. It returns their contexts and the setting
// that makes a server accept them.
func teamKeys(t testing.TB, scopes ...string) ([]context.Context, func(*server.Config)) {
	t.Helper()
	var callers []context.Context
	var lines []byte
	for i, words := range scopes {
		key, line, err := server.NewKey(fmt.Sprint("team", i), server.RoleAdmin)
		if err != nil {
			t.Fatal(err)
		}
		callers, lines = append(callers, as(t.Context(), key)), fmt.Appendln(lines, line, words)
	}
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, lines, 0o600); err != nil {
		t.Fatal(err)
	}
	return callers, func(c *server.Config) {
		var err error
		if c.Auth, err = server.NewAuth(server.AuthConfig{KeyFile: file, Logger: c.Logger}); err != nil {
			t.Fatal(err)
		}
	}
}

// secondServer serves a replica that another server owns, with other settings.
func secondServer(t testing.TB, r *replica.Replica, change func(*server.Config)) *grpc.ClientConn {
	t.Helper()
	config := server.Config{Replica: r, Logger: slog.New(slog.DiscardHandler)}
	change(&config)
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	g := grpc.NewServer(s.Options()...)
	s.Register(g)
	conn, err := grpc.NewClient(listenAndServe(t, g), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (h *harness) writePart(ctx context.Context, text string) {
	h.Helper()
	if _, err := h.schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: text}); err != nil {
		h.Errorf("writing %s: %v", text, err)
	}
}

func TestSchemaPartsConcurrently(t *testing.T) {
	keys, auth := teamKeys(t, "types=team0/*,user writes=team0/*", "types=team1/*,user writes=team1/*", "")
	all := startCluster(t, 3, auth)
	all[2].writePart(keys[2], "definition user {}")
	part := func(team, version int) string {
		return fmt.Sprintf("definition team%d/doc {\n\trelation version%d: user\n}\n\n", team, version)
	}
	expect := func(member int, parts string) {
		got, err := all[member].schemas.ReadSchema(keys[member], &v1.ReadSchemaRequest{})
		if want := parts + "definition user {}"; got.GetSchemaText() != want {
			t.Errorf("got %v, %v; want %q", got, err, want)
		}
	}
	var writers sync.WaitGroup
	for team := range 2 {
		writers.Go(func() {
			for version := 1; version <= 100 && !t.Failed(); version++ {
				all[team].writePart(keys[team], part(team, version))
				expect(team, part(team, version))
			}
		})
	}
	writers.Wait()
	expect(2, part(0, 100)+part(1, 100))
}

func TestSchemaPartsRetry(t *testing.T) {
	keys, auth := teamKeys(t, "types=one/*", "types=two/*")
	h := start(t, auth)
	once := metadata.AppendToOutgoingContext(keys[0], "idempotency-key", "deploy")
	h.writePart(once, "definition one/doc {}")
	if _, err := h.schemas.ReadSchema(keys[1], &v1.ReadSchemaRequest{}); status.Code(err) != codes.NotFound {
		t.Errorf("reading an empty part: %v", err)
	}
	h.writePart(keys[1], "definition two/doc {}")
	h.writePart(once, "definition one/doc {}")
	if _, err := h.schemas.WriteSchema(once, &v1.WriteSchemaRequest{Schema: "definition one/other {}"}); err == nil {
		t.Error("the idempotency key was accepted for another text")
	}
}

func TestSchemaPartsHideOthers(t *testing.T) {
	keys, auth := teamKeys(t, "types=team/*,user writes=team/*", "")
	h, team := start(t, auth), keys[0]
	const own = "definition team/doc { relation viewer: user; permission view = viewer; }\ncaveat team/open(hour int) { hour > 8 }\n"
	h.writePart(keys[1], own+`definition user {}
		caveat secret(day int) { day > 1 }
		definition teams/secret { relation viewer: user with team/open | team/doc#view with secret; permission view = viewer; }`)
	touch := func(ctx context.Context, text string) (any, error) {
		return h.permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
			Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(t, text),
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
	shows("team/doc")(h.schemas.ReadSchema(team, &v1.ReadSchemaRequest{}))
	shows("team/doc")(pembav1.NewSchemaServiceClient(h.conn).ReadSchemaText(team, &pembav1.ReadSchemaTextRequest{}))
	shows("team/open")(h.schemas.ReflectSchema(team, &v1.ReflectSchemaRequest{}))
	shows("team/doc")(h.schemas.DiffSchema(team, &v1.DiffSchemaRequest{ComparisonSchema: "definition teams/secret {}"}))
	shows("team/doc")(h.schemas.ComputablePermissions(team, &v1.ComputablePermissionsRequest{DefinitionName: "user"}))
	shows("relationships outside")(h.schemas.WriteSchema(team, &v1.WriteSchemaRequest{Schema: strings.ReplaceAll(own, "hour", "minute")}))
	shows("PermissionDenied")(h.schemas.WriteSchema(team, &v1.WriteSchemaRequest{Schema: own + "definition other {}"}))
	shows("object definition")(touch(team, "team/secre:one#viewer@user:ana"))
	shows(`did you mean "team/doc"`)(touch(team, "team/docs:one#viewer@user:ana"))
	shows("object definition")(h.permissions.CheckBulkPermissions(team, &v1.CheckBulkPermissionsRequest{Items: []*v1.CheckBulkPermissionsRequestItem{{
		Resource: object(t, "team/secre:one"), Permission: "view", Subject: subject(t, "user:ana"),
	}}}))
}

func TestListStoresInScope(t *testing.T) {
	h := start(t, nil)
	var ids []string
	for range 5 {
		created, err := fga.NewOpenFGAServiceClient(h.conn).CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "tenant"})
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, created.Id)
	}
	slices.Sort(ids)
	keys, auth := teamKeys(t, "stores="+ids[1]+","+ids[3])
	client, token := fga.NewOpenFGAServiceClient(secondServer(t, h.replica, auth)), ""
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
	h := start(t, nil)
	h.writeSchema("definition user {}")
	created, err := fga.NewOpenFGAServiceClient(h.conn).CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "tenant"})
	if err != nil {
		t.Fatal(err)
	}
	keys, auth := teamKeys(t, "types=team/*,user writes=team/*", "stores="+created.Id)
	conn := secondServer(t, h.replica, auth)
	succeeds := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	permissions, r := v1.NewPermissionsServiceClient(conn), relationship(t, "team/doc:one#viewer@user:ana")
	succeeds(v1.NewSchemaServiceClient(conn).WriteSchema(keys[0], &v1.WriteSchemaRequest{Schema: "definition team/doc { relation viewer: user; }"}))
	succeeds(permissions.WriteRelationships(keys[0], &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_CREATE, Relationship: r}}}))
	if got, err := permissions.CheckPermission(keys[0], &v1.CheckPermissionRequest{Resource: r.Resource, Permission: "viewer", Subject: r.Subject}); got.GetPermissionship() != v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
		t.Errorf("check: %v, %v", got, err)
	}
	if n, err := countResults(permissions.ReadRelationships(keys[0], &v1.ReadRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "team/doc"}})); n != 1 {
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

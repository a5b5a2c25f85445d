package refusal_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// startRefusingNode accepts the name of each key as its token.
func startRefusingNode(t *testing.T, stores server.OpenFGAConfig) *grpc.ClientConn {
	var keys []byte
	for name, words := range map[string]string{"admin": "", "scoped": "types=doc", "slow": "rate=1"} {
		keys = fmt.Appendf(keys, "%s admin sha256:%x %s\n", name, sha256.Sum256([]byte(name)), words)
	}
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, keys, 0o600); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	auth, err := server.NewAuth(server.AuthConfig{KeyFile: file, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	config := server.Config{Replica: r, Auth: auth, Logger: log, OpenFGA: stores}
	config.Limits.Engine.CaveatCost = 1000
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	n, err := cli.ServeInProcess("node", r, s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	// The command line's own connection would wait for the rate.
	endpoint, _ := clitest.ListenAt(t, "127.0.0.1:0", func(g *grpc.Server) { n.Server.Register(g) }, n.Server.Options()...)
	conn, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func expectRefusal(t *testing.T, err error, kind refusal.Kind) {
	t.Helper()
	s := status.Convert(err)
	reworded := s.Proto()
	reworded.Message = "other words"
	if !kind.Matches(status.ErrorProto(reworded)) {
		t.Errorf("not identified by its details: %v", err)
	}
}

func TestRefusalsHaveReason(t *testing.T) {
	conn := startRefusingNode(t, server.OpenFGAConfig{Off: true})
	as := func(token string) context.Context {
		return metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token)
	}
	schemas := v1.NewSchemaServiceClient(conn)
	write := &v1.WriteSchemaRequest{Schema: "definition doc {}\ndefinition user {}"}
	_, err := schemas.WriteSchema(as("wrong"), write)
	expectRefusal(t, err, refusal.InvalidToken)

	state := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	progress := &pembav1.DocumentUpdate{
		Operation: pembav1.DocumentUpdate_OPERATION_WRITE, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN,
		Key: importstate.Key, Value: structpb.NewStructValue(state), IfVersion: new(uint64),
	}
	transactions := pembav1.NewTransactionServiceClient(conn)
	begun, err := transactions.ImportTransaction(as("admin"), &pembav1.ImportTransactionRequest{Progress: progress})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := schemas.WriteSchema(as("admin"), write); err != nil {
		t.Fatal(err)
	}
	progress.IfVersion = new(begun.GetDocumentVersion())
	state.Fields["sole_writer_since"] = structpb.NewStringValue(fmt.Sprint(begun.GetDocumentVersion()))
	_, err = transactions.ImportTransaction(as("admin"), &pembav1.ImportTransactionRequest{Progress: progress})
	expectRefusal(t, err, refusal.ImportDiverged)

	users := &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "user"}}
	_, err = v1.NewPermissionsServiceClient(conn).DeleteRelationships(as("scoped"), users)
	expectRefusal(t, err, refusal.OutOfScope)

	part := &consolev1.ReviewSchemaRequest{SchemaText: "definition doc { relation viewer: user }"}
	_, err = consolev1.NewSchemaToolsServiceClient(conn).ReviewSchema(as("admin"), part)
	expectRefusal(t, err, refusal.UndefinedName)

	inStore := &pembav1.ListChangesRequest{StoreId: "01ARZ3NDEKTSV4RRFFQ69G5FAV"}
	_, err = pembav1.NewChangeServiceClient(conn).ListChanges(as("admin"), inStore)
	expectRefusal(t, err, refusal.StoresDisabled)

	for range 1000 {
		_, err = schemas.ReadSchema(as("slow"), &v1.ReadSchemaRequest{})
		if err != nil {
			break
		}
	}
	expectRefusal(t, err, refusal.KeyRate)
}

// costlyBody takes quadratic time, and fails for a zero.
const costlyBody = "items.all(a, items.all(b, b / a >= 0))"

func numbers(t *testing.T, count int, value any) *structpb.Struct {
	values, err := structpb.NewStruct(map[string]any{"items": slices.Repeat([]any{value}, count)})
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func TestCostLimitOfCaveat(t *testing.T) {
	conn := startRefusingNode(t, server.OpenFGAConfig{Off: true})
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer admin")
	text := "caveat costly(items list<int>) { " + costlyBody + " }\ndefinition user {}\ndefinition doc { relation viewer: user with costly }"
	if _, err := v1.NewSchemaServiceClient(conn).WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: text}); err != nil {
		t.Fatal(err)
	}
	grant := &v1.Relationship{
		Resource:       &v1.ObjectReference{ObjectType: "doc", ObjectId: "a"},
		Relation:       "viewer",
		Subject:        &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
		OptionalCaveat: &v1.ContextualizedCaveat{CaveatName: "costly"},
	}
	permissions := v1.NewPermissionsServiceClient(conn)
	updates := []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: grant}}
	if _, err := permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: updates}); err != nil {
		t.Fatal(err)
	}
	check := func(values *structpb.Struct) error {
		request := &v1.CheckPermissionRequest{Resource: grant.Resource, Permission: "viewer", Subject: grant.Subject, Context: values}
		_, err := permissions.CheckPermission(ctx, request)
		return err
	}
	expectRefusal(t, check(numbers(t, 100, 1)), refusal.CostLimit)
	if err := check(numbers(t, 1, 0)); err == nil || refusal.CostLimit.Matches(err) {
		t.Errorf("a division by zero returns: %v", err)
	}
}

func TestFailuresOfCondition(t *testing.T) {
	stores := fga.NewOpenFGAServiceClient(startRefusingNode(t, server.OpenFGAConfig{}))
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer admin")
	created, err := stores.CreateStore(ctx, &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	model := transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\ntype doc\n relations\n  define viewer: [user with costly]\n" +
		"condition costly(items: list<int>) { " + costlyBody + " }")
	_, err = stores.WriteAuthorizationModel(ctx, &fga.WriteAuthorizationModelRequest{
		StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: model.TypeDefinitions, Conditions: model.Conditions,
	})
	if err != nil {
		t.Fatal(err)
	}
	check := func(values *structpb.Struct) error {
		grant := &fga.TupleKey{Object: "doc:a", Relation: "viewer", User: "user:ana", Condition: &fga.RelationshipCondition{Name: "costly"}}
		_, err := stores.Check(ctx, &fga.CheckRequest{
			StoreId:          created.Id,
			TupleKey:         &fga.CheckRequestTupleKey{Object: grant.Object, Relation: grant.Relation, User: grant.User},
			ContextualTuples: &fga.ContextualTupleKeys{TupleKeys: []*fga.TupleKey{grant}},
			Context:          values,
		})
		return err
	}
	costly := check(numbers(t, 100, 1))
	expectRefusal(t, costly, refusal.CostLimit)
	for _, values := range []*structpb.Struct{nil, numbers(t, 1, 0), numbers(t, 1, "text")} {
		err := check(values)
		expectRefusal(t, err, refusal.Condition)
		if refusal.CostLimit.Matches(err) {
			t.Errorf("mistaken for the cost limit: %v", err)
		}
	}
}

package e2e

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// node is a whole server on loopback, with clients.
type node struct {
	fga.OpenFGAServiceClient
	pembav1.StoreServiceClient
	conn    *grpc.ClientConn
	replica *replica.Replica
	url     string
	metrics http.Handler
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start starts a node in memory. At the end of the test, what it stores must verify.
func start(t testing.TB, c server.Config) *node { return startIn(t, "", c) }

func startIn(t testing.TB, dir string, c server.Config) *node { return startLimited(t, dir, 0, c) }

func startLimited(t testing.TB, dir string, maxImport int, c server.Config) *node {
	t.Helper()
	c.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	var err error
	c.Replica, err = replica.Open(t.Context(), replica.Config{Dir: dir, MaxImport: maxImport, InMemory: dir == "", Logger: c.Logger, Store: store.Config{CacheBytes: 16 << 20}, VerifyEvery: -1})
	must(t, err)
	api, err := server.New(c)
	must(t, err)
	g := grpc.NewServer(api.Options()...)
	api.Register(g)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go func() { _ = g.Serve(listener) }() // it ends with Stop
	handler, err := api.NewHTTP(server.HTTPConfig{})
	must(t, err)
	web := httptest.NewServer(handler)
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() {
		web.Close()
		must(t, handler.Close())
		must(t, conn.Close())
		g.Stop()
		api.Close()
		must(t, c.Replica.Verify(context.Background(), nil))
		must(t, c.Replica.Close())
	})
	return &node{fga.NewOpenFGAServiceClient(conn), pembav1.NewStoreServiceClient(conn), conn, c.Replica, web.URL, api.MetricsHandler()}
}

// request sends an HTTP request as curl does. headers are pairs of a name and a value.
func (n *node) request(t testing.TB, method, path, body string, headers ...string) (*http.Response, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, n.url+path, strings.NewReader(body))
	must(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	must(t, err)
	text, err := io.ReadAll(resp.Body)
	must(t, err)
	must(t, resp.Body.Close())
	return resp, string(text)
}

// parseModel reads the types and conditions of a model with OpenFGA's own parser.
func parseModel(t testing.TB, text string) *fga.AuthorizationModel {
	t.Helper()
	m, err := transformer.TransformDSLToProto("model\n  schema 1.1\n" + text)
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return m
}

func (n *node) writeModel(ctx context.Context, storeID string, m *fga.AuthorizationModel) (string, error) {
	r, err := n.WriteAuthorizationModel(ctx, &fga.WriteAuthorizationModelRequest{
		StoreId: storeID, SchemaVersion: m.GetSchemaVersion(), TypeDefinitions: m.GetTypeDefinitions(), Conditions: m.GetConditions(),
	})
	return r.GetAuthorizationModelId(), err
}

// newStore returns the id of a new store with a model, unless that is "", and tuples.
func (n *node) newStore(t testing.TB, model string, tuples ...string) string {
	t.Helper()
	created, err := n.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "test"})
	must(t, err)
	if model != "" {
		_, err = n.writeModel(t.Context(), created.GetId(), parseModel(t, model))
		must(t, err)
	}
	n.load(t, created.GetId(), tuples...)
	return created.GetId()
}

// load writes tuples, or deletes those that begin with "-", whatever the model allows.
func (n *node) load(t testing.TB, storeID string, tuples ...string) {
	t.Helper()
	r := &pembav1.ImportChangesRequest{StoreId: storeID}
	for _, text := range tuples {
		r.Changes = append(r.Changes, change(t, text))
	}
	_, err := n.ImportChanges(t.Context(), r)
	must(t, err)
}

func change(t testing.TB, text string) *pembav1.TupleChange {
	text, remove := strings.CutPrefix(text, "-")
	k := tuple(t, text)
	return &pembav1.TupleChange{Delete: remove, Tuple: &pembav1.Tuple{
		User: k.GetUser(), Relation: k.GetRelation(), Object: k.GetObject(), Condition: k.GetCondition().GetName(), Context: k.GetCondition().GetContext(),
	}}
}

// tuple reads object#relation@user, with an optional ?condition or ?condition{context}.
func tuple(t testing.TB, text string) *fga.TupleKey {
	t.Helper()
	k := &fga.TupleKey{}
	text, condition, has := strings.Cut(text, "?")
	k.Object, text, _ = strings.Cut(text, "#")
	k.Relation, k.User, _ = strings.Cut(text, "@")
	if has {
		k.Condition = &fga.RelationshipCondition{Name: condition}
	}
	if i := strings.IndexByte(condition, '{'); i >= 0 {
		k.Condition = &fga.RelationshipCondition{Name: condition[:i], Context: values(t, condition[i:])}
	}
	return k
}

func checkKey(t testing.TB, text string) *fga.CheckRequestTupleKey {
	k := tuple(t, text)
	return &fga.CheckRequestTupleKey{Object: k.GetObject(), Relation: k.GetRelation(), User: k.GetUser()}
}

func values(t testing.TB, text string) *structpb.Struct {
	t.Helper()
	s := &structpb.Struct{}
	must(t, s.UnmarshalJSON([]byte(text)))
	return s
}

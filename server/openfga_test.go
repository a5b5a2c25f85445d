package server_test

import (
	"fmt"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// Package openfga has the tests of that API which need only one node.

func TestOpenFGANodeSDK(t *testing.T) {
	run := servertest.NodeProgram(t, "openfga")
	url := servertest.StartHTTP(t, server.HTTPConfig{}, nil).URL
	run("node", "client.mjs", url)
	run("node", "roundtrip.mjs", url)
	run("node", "headers.mjs", url)
	run("node", "guide.mjs", url, servertest.RepositoryPath(t, "docs/build/openfga.md"))
}

// TestOpenFGACluster sends each call to the next member.
func TestOpenFGACluster(t *testing.T) {
	all, calls := servertest.StartCluster(t, 3, nil), 0
	next := func() fga.OpenFGAServiceClient {
		calls++
		return fga.NewOpenFGAServiceClient(all[calls%len(all)].Conn)
	}
	store, err := next().CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 6 {
		relation := fmt.Sprint("r", i)
		m := transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\n relations\n  define " + relation + ": [user]")
		if _, err := next().WriteAuthorizationModel(t.Context(), &fga.WriteAuthorizationModelRequest{StoreId: store.Id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions}); err != nil {
			t.Fatal(err)
		}
		write := &fga.WriteRequest{StoreId: store.Id, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{Object: "user:al", Relation: relation, User: "user:jo"}}}}
		var header metadata.MD
		if _, err := next().Write(t.Context(), write, grpc.Header(&header)); err != nil {
			t.Fatal(err)
		}
		ctx, check := t.Context(), &fga.CheckRequest{StoreId: store.Id, TupleKey: &fga.CheckRequestTupleKey{Object: "user:al", Relation: relation, User: "user:jo"}}
		if i%2 == 0 {
			ctx = metadata.AppendToOutgoingContext(ctx, "pemba-at-least", header.Get("pemba-zed-token")[0])
		} else {
			check.Consistency = fga.ConsistencyPreference_HIGHER_CONSISTENCY
		}
		if r, err := next().Check(ctx, check); !r.GetAllowed() {
			t.Errorf("round %d: the write is not seen: %v", i, err)
		}
		if _, err := next().Write(t.Context(), write); status.Code(err) != codes.Code(fga.ErrorCode_write_failed_due_to_invalid_input) {
			t.Errorf("round %d: writing again: %v", i, err)
		}
	}
}

func TestOpenFGAClaims(t *testing.T) {
	issuer := servertest.NewIssuer(t)
	p := servertest.Listen(t, func(c *server.Config) {
		c.Auth = servertest.MustAuth(t, server.AuthConfig{OIDC: &server.OIDCConfig{
			Issuer: issuer.URL, Audience: "pemba", Claim: "scope", Roles: map[string]server.Role{"read": server.RoleRead},
		}})
	})
	for audience, want := range map[string]fga.AuthErrorCode{"pemba": 0, "other": fga.AuthErrorCode_invalid_claims} {
		token := servertest.SignJWT(t, issuer.Key, map[string]any{"iss": issuer.URL, "aud": audience, "sub": "ana", "exp": 1 << 33, "scope": "read"})
		if _, err := fga.NewOpenFGAServiceClient(p.Dial(t)).ListStores(servertest.As(t.Context(), token), &fga.ListStoresRequest{}); status.Code(err) != codes.Code(want) {
			t.Errorf("audience %s: %v", audience, err)
		}
	}
}

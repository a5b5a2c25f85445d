package server_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// storeOfDocs returns a store in which user:bo is a member of org:acme, and views its documents.
func (k *keyedServer) storeOfDocs(t *testing.T, docs int) string {
	t.Helper()
	api := fga.NewOpenFGAServiceClient(k.conn)
	created, err := api.CreateStore(k.admin, &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	m := transformer.MustTransformDSLToProto("model\n  schema 1.1\ntype user\ntype org\n  relations\n    define member: [user]\n" +
		"type doc\n  relations\n    define org: [org]\n    define viewer: [user]\n")
	_, err = api.WriteAuthorizationModel(k.admin, &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: m.SchemaVersion, TypeDefinitions: m.TypeDefinitions})
	if err != nil {
		t.Fatal(err)
	}
	keys := []*fga.TupleKey{{User: "user:bo", Relation: "member", Object: "org:acme"}}
	for i := range docs {
		doc := fmt.Sprint("doc:", i)
		keys = append(keys, &fga.TupleKey{User: "org:acme", Relation: "org", Object: doc}, &fga.TupleKey{User: "user:bo", Relation: "viewer", Object: doc})
	}
	for ; len(keys) > 0; keys = keys[min(100, len(keys)):] {
		_, err := api.Write(k.admin, &fga.WriteRequest{StoreId: created.Id, Writes: &fga.WriteRequestWrites{TupleKeys: keys[:min(100, len(keys))]}})
		if err != nil {
			t.Fatal(err)
		}
	}
	return created.Id
}

func TestReadKeyOnlyRunsDry(t *testing.T) {
	k := startKeyedServer(t, server.RoleRead)
	id := k.storeOfDocs(t, 1100) // more than one transaction deletes
	stores := pembav1.NewStoreServiceClient(k.conn)
	ctx := metadata.AppendToOutgoingContext(k.ctx, headers.Suspend, "true")
	_, err := v1.NewSchemaServiceClient(k.conn).WriteSchema(k.admin, &v1.WriteSchemaRequest{
		Schema: "definition user {}\ndefinition org { relation member: user }\ndefinition doc { relation org: org }",
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = v1.NewPermissionsServiceClient(k.conn).WriteRelationships(k.admin, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{
		{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, "org:acme#member@user:bo")},
	}})
	if err != nil {
		t.Fatal(err)
	}
	transactions := pembav1.NewTransactionServiceClient(k.conn)
	tenant := &pembav1.Cascade{Object: servertest.Object(t, "org:acme"), Relations: []string{"doc#org"}}
	membership := &pembav1.Membership{Member: servertest.Object(t, "user:bo"), Within: tenant}
	planned := func(stream grpc.ServerStreamingClient[pembav1.DeleteCascadeResponse], err error) error {
		if err != nil {
			return err
		}
		responses, err := servertest.Drain(stream)
		if err == nil && responses[0].GetPlan().GetRelationships() == 0 {
			return errors.New("the plan is empty")
		}
		return err
	}
	calls := map[string]func(dry bool) error{
		"removal": func(dry bool) error {
			return planned(stores.DeleteTuplesWithin(ctx, &pembav1.DeleteTuplesWithinRequest{StoreId: id, Membership: membership, DryRun: dry}))
		},
		"removal in the main schema": func(dry bool) error {
			return planned(transactions.DeleteWithin(ctx, &pembav1.DeleteWithinRequest{Membership: membership, DryRun: dry}))
		},
		"cascade in the main schema": func(dry bool) error {
			return planned(transactions.DeleteCascade(ctx, &pembav1.DeleteCascadeRequest{Cascade: tenant, DryRun: dry}))
		},
		"delete": func(dry bool) error {
			_, err := stores.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: id, User: "user:bo", DryRun: dry})
			return err
		},
		"streamed delete without a match": func(dry bool) error {
			stream, err := stores.StreamDeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: id, User: "user:nobody", DryRun: dry})
			if err == nil {
				_, err = stream.Recv()
			}
			return err
		},
		"cascade": func(dry bool) error {
			_, err := stores.DeleteTuplesCascade(ctx, &pembav1.DeleteTuplesCascadeRequest{StoreId: id, Object: "org:acme", Relations: []string{"doc#org"}, DryRun: dry})
			return err
		},
	}
	revision := func() string {
		read, err := v1.NewSchemaServiceClient(k.conn).ReadSchema(k.admin, &v1.ReadSchemaRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return read.ReadAt.Token
	}
	head := revision()
	for name, call := range calls {
		if err := call(true); err != nil {
			t.Errorf("dry run of %s: %v", name, err)
		}
		if err := call(false); status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "read for a dry run") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if now := revision(); now != head {
		t.Errorf("the revision went from %s to %s", head, now)
	}
	series := servertest.Series(servertest.Scrape(t, k.Port))
	if allowed, refused := series[`pemba_key_calls_total{app allowed}`], series[`pemba_key_calls_total{app refused}`]; int(allowed) != len(calls) || int(refused) != len(calls) {
		t.Errorf("%v calls count as allowed, and %v as refused", allowed, refused)
	}
}

// The role read passes authentication for a delete, but must not continue one.
func TestDeleteEndsWhenRoleBecomesRead(t *testing.T) {
	k := startKeyedServer(t, server.RoleWrite)
	id := k.storeOfDocs(t, 1)
	late, err := k.conn.NewStream(k.ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, pembav1.StoreService_StreamDeleteTuples_FullMethodName)
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the call is authenticated", func() bool {
		return servertest.Series(servertest.Scrape(t, k.Port))[`pemba_key_calls_total{app allowed}`] == 1
	})
	k.replace(t, strings.Replace(k.line, " write ", " read ", 1))
	testenv.Eventually(t, "new deletes are refused", func() bool {
		_, err := pembav1.NewStoreServiceClient(k.conn).DeleteTuples(k.ctx, &pembav1.DeleteTuplesRequest{StoreId: id})
		return status.Code(err) == codes.PermissionDenied
	})
	if err := late.RecvMsg(&pembav1.DeleteTuplesResponse{}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the open call ended with %v", err)
	}
}

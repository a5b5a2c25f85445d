package server_test

import (
	"fmt"
	"sync"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestOpenFGACopiesOfReplacements sends competing replacements to all members at once, so that
// attempts are overtaken both by other lists and by their own copies.
func TestOpenFGACopiesOfReplacements(t *testing.T) {
	const (
		members = 3
		lists   = 4
		rounds  = 5
	)
	all := servertest.StartCluster(t, members, nil)
	client := fga.NewOpenFGAServiceClient(all[0].Conn)
	store, err := client.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	m := transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\n relations\n  define friend: [user]")
	_, err = client.WriteAuthorizationModel(t.Context(), &fga.WriteAuthorizationModelRequest{StoreId: store.Id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions})
	if err != nil {
		t.Fatal(err)
	}
	for round := range rounds {
		var results [lists][members]*pembav1.ReplaceTuplesResponse
		var running sync.WaitGroup
		for list := range lists {
			name := fmt.Sprint(round, "-", list)
			ctx := metadata.AppendToOutgoingContext(t.Context(), "idempotency-key", name)
			r := &pembav1.ReplaceTuplesRequest{
				StoreId: store.Id, Filters: []*pembav1.TupleFilter{{Object: new("user:al")}},
				Tuples: []*pembav1.DesiredTuple{{Object: "user:al", Relation: "friend", User: "user:" + name}},
			}
			for i, member := range all {
				running.Go(func() {
					resp, err := pembav1.NewStoreServiceClient(member.Conn).ReplaceTuples(ctx, r)
					if err != nil {
						t.Error(err)
					}
					results[list][i] = resp
				})
			}
		}
		running.Wait()
		for _, copies := range results {
			for _, resp := range copies {
				if resp.GetAdded() != 1 || !proto.Equal(resp, copies[0]) {
					t.Fatalf("the copies of one request returned %v", copies)
				}
			}
		}
	}
	changes, err := client.ReadChanges(t.Context(), &fga.ReadChangesRequest{StoreId: store.Id})
	if got, want := len(changes.GetChanges()), 2*lists*rounds-1; got != want {
		t.Errorf("%d changes (%v), want %d", got, err, want)
	}
}

// TestOpenFGACopiesOfCreateStore sends each request to all members at once.
func TestOpenFGACopiesOfCreateStore(t *testing.T) {
	const members = 3
	all := servertest.StartCluster(t, members, nil)
	requests := []struct{ key, name string }{{"a", "docs"}, {"b", "docs"}, {"a", "wiki"}}
	for _, r := range requests {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "idempotency-key", r.key)
		var copies [members]*fga.CreateStoreResponse
		var running sync.WaitGroup
		for i, member := range all {
			running.Go(func() {
				var err error
				copies[i], err = fga.NewOpenFGAServiceClient(member.Conn).CreateStore(ctx, &fga.CreateStoreRequest{Name: r.name})
				if err != nil {
					t.Error(err)
				}
			})
		}
		running.Wait()
		for _, resp := range copies {
			if resp.GetName() != r.name || !proto.Equal(resp, copies[0]) {
				t.Fatalf("the copies of %v returned %v", r, copies)
			}
		}
	}
	list, err := fga.NewOpenFGAServiceClient(all[0].Conn).ListStores(t.Context(), &fga.ListStoresRequest{})
	if got := len(list.GetStores()); got != len(requests) {
		t.Errorf("%d stores (%v), want %d", got, err, len(requests))
	}
}

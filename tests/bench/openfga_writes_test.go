package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// BenchmarkStoreWrite writes one new relationship in each call: to the main schema, to a store with
// the id of its model ("pinned"), and to a store without it ("newest"). Each has its own node.
func BenchmarkStoreWrite(b *testing.B) {
	var written atomic.Int64
	nextDocument := func() string { return "written_" + strconv.FormatInt(written.Add(1), 10) }
	for _, callers := range []int{1, 32, 256} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			contest(b, callers, schemaWriter(b, nextDocument), storeWriter(b, true, nextDocument), storeWriter(b, false, nextDocument))
		})
	}
}

func schemaWriter(b *testing.B, nextDocument func() string) contender {
	n := servertest.StartNode(b)
	n.WriteSchema(b, flatSchema)
	return contender{"main", func(*rand.Rand) (int, error) {
		update := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_CREATE, Relationship: wireViewer(nextDocument(), "anne")}
		_, err := n.Permissions.WriteRelationships(context.Background(), &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{update}})
		return 1, err
	}}
}

func storeWriter(b *testing.B, pinned bool, nextDocument func() string) contender {
	client := fga.NewOpenFGAServiceClient(servertest.StartNode(b).Conn)
	store := newBenchStore(b, client, modelOf(b, flatSchema, ""))
	name := "newest"
	var modelID string
	if pinned {
		listed, err := client.ReadAuthorizationModels(b.Context(), &fga.ReadAuthorizationModelsRequest{StoreId: store})
		if err != nil {
			b.Fatal(err)
		}
		name = "pinned"
		modelID = listed.AuthorizationModels[0].Id
	}
	return contender{name, func(*rand.Rand) (int, error) {
		writes := &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{Object: "document:" + nextDocument(), Relation: "viewer", User: "user:anne"}}}
		_, err := client.Write(context.Background(), &fga.WriteRequest{StoreId: store, AuthorizationModelId: modelID, Writes: writes})
		return 1, err
	}}
}

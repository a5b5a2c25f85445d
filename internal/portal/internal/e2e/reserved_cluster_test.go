package e2e_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestReservedOnFollowers writes what is reserved at every member of a cluster:
// what goes on to the leader is refused where it arrives.
func TestReservedOnFollowers(t *testing.T) {
	all := servertest.StartCluster(t, 3, func(c *server.Config) {
		c.Reserved = &server.Reserved{Schema: servertest.ReservedSchema, Documents: []string{"portal/"}}
	})
	text := servertest.ReservedSchema + otherSchema
	all[0].PortalWrites(store.Transaction{Schema: &text})
	followers := 0
	for _, h := range all {
		if !h.Replica.Status().Leader {
			followers++
		}
		_, err := h.Permissions.WriteRelationships(t.Context(), &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
			Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, "company:acme#owner@user:mallory"),
		}}})
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("a relationship: %v", err)
		}
		_, err = h.Permissions.DeleteRelationships(t.Context(), &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "company"}})
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("a deletion: %v", err)
		}
		_, err = pembav1.NewDocumentServiceClient(h.Conn).WriteDocument(t.Context(), &pembav1.WriteDocumentRequest{
			Key: "portal/company/acme", DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: structpb.NewBoolValue(true),
		})
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("a document: %v", err)
		}
		_, err = h.Schemas.WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: "definition mine {}"})
		if status.Code(err) != codes.FailedPrecondition {
			t.Errorf("a schema: %v", err)
		}
		if _, err := h.Permissions.WriteRelationships(t.Context(), &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
			Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, "report:r1#reader@user:ann"),
		}}}); err != nil {
			t.Errorf("what is not reserved: %v", err)
		}
	}
	if followers != 2 {
		t.Errorf("%d of 3 members follow", followers)
	}
}

// TestReservedSchemaRace has the portal write newer definitions while somebody writes
// a schema that they made of the older ones: the newer ones stay, and what they wrote is
// there only where it has them.
func TestReservedSchemaRace(t *testing.T) {
	h := startReserved(t, false)
	for round := range 30 {
		older := servertest.ReservedSchema + otherSchema
		newer := strings.Replace(servertest.ReservedSchema, "relation owner", fmt.Sprintf("relation guest%d: user\n\trelation owner", round), 1) + otherSchema
		h.PortalWrites(store.Transaction{Schema: &older})
		var both sync.WaitGroup
		var refused error
		both.Go(func() {
			_, refused = h.Schemas.WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: older + "\ndefinition mine {}\n"})
		})
		h.PortalWrites(store.Transaction{Schema: &newer})
		both.Wait()
		if refused != nil && status.Code(refused) != codes.FailedPrecondition {
			t.Fatal(refused)
		}
		got, err := h.Schemas.ReadSchema(t.Context(), &v1.ReadSchemaRequest{})
		if err != nil || !strings.Contains(got.SchemaText, fmt.Sprintf("guest%d", round)) {
			t.Fatalf("round %d (%v): the portal's definitions are the older ones again:\n%s", round, err, got.GetSchemaText())
		}
	}
}

// TestReservedSchemaRepeated repeats a schema by its idempotency key: that it relied on
// another one before it does not make it another write.
func TestReservedSchemaRepeated(t *testing.T) {
	h := startReserved(t, false)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "idempotency-key", "k")
	write := func() string {
		t.Helper()
		got, err := h.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: servertest.ReservedSchema + "\ndefinition mine {}\n"})
		if err != nil {
			t.Fatal(err)
		}
		return got.WrittenAt.Token
	}
	if first, second := write(), write(); first != second {
		t.Errorf("it was written at %s and again at %s", first, second)
	}
}

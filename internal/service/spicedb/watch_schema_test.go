package spicedb_test

import (
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestWatchOutlastsRemovedType checks that a SpiceDB client still receives the revocations of its
// other types, and that Pemba's own clients learn of the removal.
func TestWatchOutlastsRemovedType(t *testing.T) {
	const kept = "definition user {}\ndefinition document { relation viewer: user; }\n"
	h := servertest.Start(t, nil)
	h.WriteSchema(kept + "definition folder { relation viewer: user; }")
	from := h.Write("document:a#viewer@user:ana")
	h.WriteSchema(kept)
	h.Replies(codes.OK, "", "DeleteRelationships", `relationship_filter { resource_type: "document" }`)
	request := &v1.WatchRequest{OptionalObjectTypes: []string{"document", "folder"}, OptionalStartCursor: &v1.ZedToken{Token: from}}

	got, err := h.Watched(t, request, func([]*v1.WatchResponse) bool { return true })
	if err != nil || len(got[0].Updates) != 1 || got[0].Updates[0].Operation != v1.RelationshipUpdate_OPERATION_DELETE {
		t.Errorf("a SpiceDB client got %v, %v; want the delete", got, err)
	}

	own, err := v1.NewWatchServiceClient(h.Conn).Watch(metadata.AppendToOutgoingContext(t.Context(), headers.Heartbeats, "true"), request)
	var resp *v1.WatchResponse
	for err == nil && len(resp.GetUpdates()) == 0 {
		resp, err = own.Recv()
	}
	if status.Code(err) != codes.FailedPrecondition {
		t.Errorf("Pemba's client got %v, %v; want the end of the watch", resp, err)
	}
}

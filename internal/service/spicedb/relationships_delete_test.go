package spicedb_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestDeleteWithoutLimit deletes more than fits into one transaction. The
// transactions end in the middle of documents, which must always have an owner.
func TestDeleteWithoutLimit(t *testing.T) {
	for _, most := range []int{4, 5, 7, 100} {
		for name, ctx := range map[string]context.Context{
			"without a key": context.Background(),
			"with a key":    metadata.AppendToOutgoingContext(context.Background(), "idempotency-key", "once"),
		} {
			h := servertest.Start(t, func(c *server.Config) { c.Limits.Delete = most })
			h.WriteSchema(servertest.OwnedSchema)
			h.Write(servertest.OwnedDocuments(12)...)
			must := &v1.Precondition{Operation: v1.Precondition_OPERATION_MUST_MATCH, Filter: &v1.RelationshipFilter{ResourceType: "document"}}
			resp, err := h.DeleteAll(ctx, must) // no longer true after the first transaction
			if err != nil {
				t.Fatalf("%s, %d at once: %v", name, most, err)
			}
			if resp.DeletionProgress != v1.DeleteRelationshipsResponse_DELETION_PROGRESS_COMPLETE || resp.RelationshipsDeletedCount != 36 || resp.AfterResultCursor != nil {
				t.Errorf("%s, %d at once: %v", name, most, resp)
			}
			if n := h.CountDocuments(); n != 0 {
				t.Errorf("%s, %d at once: %d are left", name, most, n)
			}
			if resp.DeletedAt.Token != h.Head() {
				t.Errorf("%s, %d at once: the token is not that of the last transaction", name, most)
			}
		}
	}
}

// TestRepeatedDelete repeats a delete of several transactions with its key.
// Relationships written in the meantime must stay.
func TestRepeatedDelete(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Delete = 5 })
	h.WriteSchema(servertest.OwnedSchema)
	h.Write(servertest.OwnedDocuments(6)...)
	ctx := metadata.AppendToOutgoingContext(context.Background(), "idempotency-key", "once")
	first, err := h.DeleteAll(ctx)
	if err != nil {
		t.Fatal(err)
	}
	h.Write(servertest.OwnedDocuments(2)...)
	again, err := h.DeleteAll(ctx)
	if err != nil || again.RelationshipsDeletedCount != first.RelationshipsDeletedCount || again.DeletedAt.Token != first.DeletedAt.Token {
		t.Errorf("%v, %v; the first time it was %v", again, err, first)
	}
	if n := h.CountDocuments(); n != 6 {
		t.Errorf("%d are left, want the 6 that were written since", n)
	}
}

// TestRefusedDelete checks that a delete that is refused at the start changes
// nothing, and that one that fails later reports what it has deleted.
func TestRefusedDelete(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Delete = 4 })
	h.WriteSchema(servertest.OwnedSchema)
	h.Write(servertest.OwnedDocuments(3)...)
	never := &v1.Precondition{Operation: v1.Precondition_OPERATION_MUST_NOT_MATCH, Filter: &v1.RelationshipFilter{ResourceType: "document"}}
	if _, err := h.DeleteAll(context.Background(), never); status.Code(err) != codes.FailedPrecondition || h.CountDocuments() != 9 {
		t.Errorf("%v, and %d are left", err, h.CountDocuments())
	}
	owners := func(id string) error {
		_, err := h.Permissions.DeleteRelationships(context.Background(), &v1.DeleteRelationshipsRequest{
			RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document", OptionalResourceId: id, OptionalRelation: "owner"},
		})
		return err
	}
	if err := owners(""); status.Code(err) != codes.FailedPrecondition || h.CountDocuments() != 9 {
		t.Errorf("owners without whom documents cannot be: %v, and %d are left", err, h.CountDocuments())
	}
	for i := 10; i < 18; i++ { // these documents have only an owner
		h.Write(fmt.Sprintf("document:a%d#owner@user:ana", i))
	}
	got := servertest.PrintError(t, owners(""))
	for _, want := range []string{
		"FailedPrecondition", "document:d00", "before that, 8 relationships were deleted in 2 transactions", "repeat the call to delete the rest",
		"relationships_deleted_count=8", "last_written_at=" + h.Head(),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s\ndoes not say %q", got, want)
		}
	}
	if n := h.CountDocuments(); n != 9 {
		t.Errorf("%d are left, want the 9 of the documents that have viewers", n)
	}
}

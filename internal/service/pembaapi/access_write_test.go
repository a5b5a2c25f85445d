package pembaapi_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func previewError(s *servertest.Stepper, w *pembav1.ProposedWrite) error {
	stream, err := pembav1.NewAccessServiceClient(s.Conn).CompareAccess(s.Context(), &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Write{Write: w}})
	for err == nil {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// TestPreviewOfDeleteObject expects the outcome of the delete, whose limit is 2 here.
func TestPreviewOfDeleteObject(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(servertest.OwnedSchema)
	s.Write("document:large#owner@user:ana", "document:large#viewer@user:bo", "document:large#viewer@user:cy")
	s.Write("document:a#owner@user:ana", "document:a#viewer@user:bo", "document:b#owner@user:ana", "document:b#viewer@user:bo")
	s.Write("document:c#owner@user:di", "document:c#viewer@user:cy")
	for _, c := range []struct {
		objectType, id string
		refused        bool
	}{
		{"document", "large", true},
		{"user", "bo", true},
		{"user", "di", true}, // the only owner
		{"usr", "bo", true},
		{"user", "cy", false},
		{"document", "a", false},
	} {
		preview := previewError(s, &pembav1.ProposedWrite{Atomic: true, Deletes: []*v1.RelationshipFilter{
			{ResourceType: c.objectType, OptionalResourceId: c.id},
			{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: c.objectType, OptionalSubjectId: c.id}},
		}})
		object := &v1.ObjectReference{ObjectType: c.objectType, ObjectId: c.id}
		_, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteObject(t.Context(), &pembav1.DeleteObjectRequest{Object: object})
		got := status.Convert(preview)
		want := status.Convert(err)
		if (err != nil) != c.refused || got.Code() != want.Code() || got.Message() != want.Message() || len(got.Details()) != len(want.Details()) {
			t.Errorf("%v: the preview returned %v, and the delete %v", c, preview, err)
		}
	}
}

// TestPreviewOfAtomicDelete has a delete that is safe only in one transaction, and that exceeds
// the limit of DeleteRelationships but not that of WriteTransaction.
func TestPreviewOfAtomicDelete(t *testing.T) {
	s := startBannedGroups(t, 4)
	s.Write(nestedGroups(7, 1)...)
	w := &pembav1.ProposedWrite{Deletes: []*v1.RelationshipFilter{{ResourceType: "group"}}}
	atomic := proto.CloneOf(w)
	atomic.Atomic = true
	s.Fails(previewError(s, w), codes.FailedPrecondition, "atomically")
	preview := previewError(s, atomic)
	_, err := pembav1.NewTransactionServiceClient(s.Conn).WriteTransaction(t.Context(), &pembav1.WriteTransactionRequest{Deletes: w.Deletes})
	if fmt.Sprint(preview) != fmt.Sprint(err) {
		t.Errorf("the preview returned %v, and the transaction %v", preview, err)
	}
}

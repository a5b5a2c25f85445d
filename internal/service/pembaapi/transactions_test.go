package pembaapi_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestDocumentPreconditions uses the version from the answer of a write as a
// precondition, until the document is written again.
func TestDocumentPreconditions(t *testing.T) {
	h := servertest.Start(t, nil)
	documents, transactions := pembav1.NewDocumentServiceClient(h.Conn), pembav1.NewTransactionServiceClient(h.Conn)
	write := func() uint64 {
		t.Helper()
		resp, err := documents.WriteDocument(t.Context(), &pembav1.WriteDocumentRequest{
			Key: "settings", DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: structpb.NewNumberValue(1),
		})
		if err != nil {
			t.Fatal(err)
		}
		return resp.Version
	}
	version := write()
	relying := &pembav1.WriteTransactionRequest{
		DocumentPreconditions: []*pembav1.DocumentPrecondition{{Key: "settings", Version: &version}},
		DocumentUpdates: []*pembav1.DocumentUpdate{{
			Operation: pembav1.DocumentUpdate_OPERATION_WRITE, Key: "other",
			DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: structpb.NewNumberValue(2),
		}},
	}
	for range 2 { // a precondition does not change the version
		if _, err := transactions.WriteTransaction(t.Context(), relying); err != nil {
			t.Fatal(err)
		}
	}
	write()
	if _, err := transactions.WriteTransaction(t.Context(), relying); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("relying on a version that is gone: %v", err)
	}
	relying.DocumentPreconditions = make([]*pembav1.DocumentPrecondition, 1_001)
	if _, err := transactions.WriteTransaction(t.Context(), relying); status.Code(err) != codes.InvalidArgument {
		t.Errorf("1,001 preconditions: %v", err)
	}
}

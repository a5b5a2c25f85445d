package servertest

import (
	"context"
	"encoding/json"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// The schema of the tests of sources, and the fields of a source that owns its viewers.
const (
	SourceSchema = `definition user {}
definition doc {
	relation viewer: user | user:*
	relation editor: user
}`
	OwnsViewers = `"id": "1", "owns": ["doc#viewer@user"]`
)

// SourceRequest writes the document of a source, and touches relationships.
func SourceRequest(t testing.TB, name string, version uint64, fields string, touches ...string) *pembav1.WriteTransactionRequest {
	value := &structpb.Value{}
	if err := json.Unmarshal([]byte("{"+fields+"}"), value); err != nil {
		t.Fatal(err)
	}
	r := &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{{
		Operation: pembav1.DocumentUpdate_OPERATION_WRITE, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN,
		Key: "pemba-source/" + name, Value: value, IfVersion: &version,
	}}}
	for _, text := range touches {
		r.Updates = append(r.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: Relationship(t, text)})
	}
	return r
}

// Transact returns the new version of the documents.
func (h *Harness) Transact(ctx context.Context, want codes.Code, r *pembav1.WriteTransactionRequest) uint64 {
	h.Helper()
	resp, err := pembav1.NewTransactionServiceClient(h.Conn).WriteTransaction(ctx, r)
	if status.Code(err) != want {
		h.Fatalf("got %v, want %v", err, want)
	}
	return resp.GetDocumentVersion()
}

// A position that a source has reached, and the parts of a check that waits for it.
const (
	ReachedPosition = `, "position": {"snapshot": "10:20:10,15", "start": "1970-01-01T00:00:01Z", "time": "2026-01-02T03:03:25Z"}`
	ReachedToken    = "pg.app.1000000.1.12"
	WithSourceToken = `consistency { at_least_as_fresh { token: "` + ReachedToken + `" } } `
	AnaViews        = "resource `doc:a` permission: 'viewer' subject `user:ana`"
)

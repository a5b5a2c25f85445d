package servertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// LimitsSchema has documents whose viewers may have a caveat.
const LimitsSchema = `
caveat kind(name string, other string) { name == other }
definition user {}
definition document {
	relation viewer: user | user with kind
	permission view = viewer
}`

// ReadDocuments returns a request for the relationships of documents.
func ReadDocuments(limit uint32) *v1.ReadRelationshipsRequest {
	return &v1.ReadRelationshipsRequest{
		RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}, OptionalLimit: limit,
	}
}

// DecidedSchema is the schema of the tests and the benchmark of the decision log.
const DecidedSchema = `definition user {}
definition group { relation member: user }
caveat by_day(hour int) { hour < 18 }
definition document {
	relation viewer: user | group#member | user with by_day
	permission view = viewer
}`

// SetsSchema is the schema of the tests of permission sets.
const SetsSchema = `use expiration

definition user {}

definition group {
	relation member: user | group#member
}

definition folder {
	relation parent: folder
	relation viewer: user | user:* | group#member | user with expiration
	relation banned: user | group#member
	relation member: user | group#member
	permission view = viewer + parent->view
	permission blocked = banned + parent->blocked
	permission access = member + parent->member
}

definition document {
	relation folder: folder
	relation viewer: user | group#member | user with limit
	relation banned: user
	permission view = (viewer + folder->view) - banned
	permission read = viewer - banned
	permission guarded = (viewer & folder->member) - folder->blocked
	permission unblocked = (viewer + folder->view) - folder->blocked
	permission inside = viewer & folder->access
}

caveat limit(level int) {
	level > 5
}
`

// FollowRead is the permission of SetsSchema that tests follow.
var FollowRead = &pembav1.FollowedPermission{ResourceType: "document", Permission: "read", SubjectType: "user"}

// ViewRequest asks whether a user may view a document.
func ViewRequest(document, user string) *v1.CheckPermissionRequest {
	return &v1.CheckPermissionRequest{
		Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: document}, Permission: "view",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
	}
}

// Viewer returns the relationship that makes a user a viewer of a document.
func Viewer(document, user string) engine.Relationship {
	return engine.Relationship{
		Resource: engine.Object{Type: "document", ID: document}, Relation: "viewer",
		Subject: engine.Subject{Object: engine.Object{Type: "user", ID: user}},
	}
}

// OwnedSchema requires an owner for each document.
const OwnedSchema = `use constraint
definition user {}
definition document {
	relation owner: user
	relation viewer: user
	constraint owned = at_least_one(owner)
	permission view = viewer + owner
}`

// DeleteAll deletes all documents without a limit.
func (h *Harness) DeleteAll(ctx context.Context, preconditions ...*v1.Precondition) (*v1.DeleteRelationshipsResponse, error) {
	return h.Permissions.DeleteRelationships(ctx, &v1.DeleteRelationshipsRequest{
		RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}, OptionalPreconditions: preconditions,
	})
}

// CountDocuments counts the relationships of documents.
func (h *Harness) CountDocuments() int {
	h.Helper()
	all, _, err := h.Call(context.Background(), "ReadRelationships", &v1.ReadRelationshipsRequest{
		Consistency: FullyConsistent, RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"},
	})
	if err != nil {
		h.Fatal(err)
	}
	return len(all)
}

// OwnedDocuments makes relationships of n documents, each with an owner and two viewers.
func OwnedDocuments(n int) []string {
	var all []string
	for i := range n {
		for _, who := range []string{"owner@user:ana", "viewer@user:ana", "viewer@user:bo"} {
			all = append(all, fmt.Sprintf("document:d%02d#%s", i, who))
		}
	}
	return all
}

// Load imports relationships with seven in each message.
func (h *Harness) Load(ctx context.Context, texts ...string) (uint64, error) {
	h.Helper()
	stream, err := h.Permissions.ImportBulkRelationships(ctx)
	if err != nil {
		h.Fatal(err)
	}
	for len(texts) > 0 {
		n := min(7, len(texts))
		r := &v1.ImportBulkRelationshipsRequest{}
		for _, text := range texts[:n] {
			r.Relationships = append(r.Relationships, Relationship(h, text))
		}
		texts = texts[n:]
		if err := stream.Send(r); errors.Is(err, io.EOF) {
			break // the response has the reason
		} else if err != nil {
			h.Fatal(err)
		}
	}
	resp, err := stream.CloseAndRecv()
	return resp.GetNumLoaded(), err
}

// RemoveAll deletes the relationships of a resource type.
func (h *Harness) RemoveAll(t testing.TB, resourceType string) {
	t.Helper()
	_, err := h.Permissions.DeleteRelationships(context.Background(), &v1.DeleteRelationshipsRequest{
		RelationshipFilter: &v1.RelationshipFilter{ResourceType: resourceType},
	})
	if err != nil {
		t.Fatal(err)
	}
}

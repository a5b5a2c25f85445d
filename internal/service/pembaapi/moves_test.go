package pembaapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestRenameOvertakesDelete renames a relation between two transactions of a delete, which
// must not report success while its relationships remain under another name.
func TestRenameOvertakesDelete(t *testing.T) {
	const docs = 100
	for _, old := range []string{"viewer", "owner"} {
		h := servertest.Start(t, func(c *server.Config) { c.Limits.Delete = 1 })
		h.WriteSchema(servertest.OwnedSchema)
		h.Write(servertest.OwnedDocuments(docs)...)
		head, deleted := h.Replica.Head(), make(chan error, 1)
		go func() {
			_, err := h.Permissions.DeleteRelationships(t.Context(), &v1.DeleteRelationshipsRequest{
				RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document", OptionalRelation: "viewer"},
			})
			deleted <- err
		}()
		if _, err := h.Replica.WaitFor(t.Context(), head+1); err != nil {
			t.Fatal(err)
		}
		if _, _, err := h.Call(t.Context(), "RenameRelations", &pembav1.RenameRelationsRequest{
			SchemaText: strings.ReplaceAll(servertest.OwnedSchema, old, "renamed"), Renames: []string{"document#" + old + "=renamed"},
		}); err != nil {
			t.Fatal(err)
		}
		err := <-deleted
		t.Logf("renaming %s: %v", old, err)
		if err == nil && h.CountDocuments() != docs || err != nil && !strings.Contains(err.Error(), old) {
			t.Errorf("renaming %s: %v, with %d relationships left", old, err, h.CountDocuments())
		}
	}
}

func TestRenameListsUsers(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.OwnedSchema)
	h.Write(servertest.OwnedDocuments(1)...)
	call := func(method, request string) string {
		responses, _, err := h.Call(t.Context(), method, servertest.ParseRequest(t, servertest.FindMethod(t, method).Input(), request))
		return fmt.Sprint(responses, err)
	}
	call("ExperimentalRegisterRelationshipCounter", `name: "viewers" relationship_filter { resource_type: "document" optional_relation: "viewer" }`)
	call("SaveAssertions", `set { name: "basic" assertions { text: "document:d00#viewer@user:bo" expected: ANSWER_YES } }`)
	renamed := strings.ReplaceAll(servertest.OwnedSchema, "viewer", "reader")
	const request = `schema_text: %q renames: "document#viewer=reader"`
	for _, method := range []string{"ReviewSchema", "RenameRelations"} {
		if got := call(method, fmt.Sprintf(request, renamed)); !strings.Contains(got, "viewers") || !strings.Contains(got, "basic") {
			t.Errorf("%s: %s", method, got)
		}
	}
	call("ExperimentalUnregisterRelationshipCounter", `name: "viewers"`)
	aliased := strings.Replace(renamed, "permission", "permission viewer = reader\npermission", 1)
	got := call("ReviewSchema", fmt.Sprintf(request+" run_assertions: true", aliased))
	if !strings.Contains(got, "assertions_run:1") || strings.Contains(got, "blocked") || strings.Contains(got, "basic") {
		t.Errorf("with the old name as a permission: %s", got)
	}
}

// A watcher must never see a relationship under both names, or under neither.
func TestWatchAcrossMoves(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.ComparedSchema)
	from := h.Write("document:a#viewer@user:ana", "document:b#viewer@user:ana")
	for range 2 {
		if _, _, err := h.Call(t.Context(), "MoveRelationships", &pembav1.MoveRelationshipsRequest{
			ResourceType: "document", FromRelation: "viewer", ToRelation: "banned", OptionalLimit: 1,
		}); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := h.Call(t.Context(), "RenameRelations", &pembav1.RenameRelationsRequest{
		SchemaText: strings.ReplaceAll(servertest.ComparedSchema, "banned", "blocked"), Renames: []string{"document#banned=blocked"},
	}); err != nil {
		t.Fatal(err)
	}
	want := []string{"DELETE a#viewer, TOUCH a#banned", "DELETE b#viewer, TOUCH b#banned", "DELETE a#banned, DELETE b#banned, TOUCH a#blocked, TOUCH b#blocked"}
	all, err := h.Watched(t, &v1.WatchRequest{OptionalStartCursor: &v1.ZedToken{Token: from}}, func(all []*v1.WatchResponse) bool { return len(all) == len(want) })
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range all {
		var got []string
		for _, u := range r.Updates {
			got = append(got, strings.TrimPrefix(u.Operation.String(), "OPERATION_")+" "+u.Relationship.Resource.ObjectId+"#"+u.Relationship.Relation)
		}
		if slices.Sort(got); strings.Join(got, ", ") != want[i] {
			t.Errorf("response %d has %q, want %s", i, got, want[i])
		}
	}
}

func TestMovesRefusePortalTypes(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Reserved = &server.Reserved{Schema: servertest.OwnedSchema} })
	h.WriteSchema(servertest.OwnedSchema)
	head := h.Head()
	for method, request := range map[string]string{
		"MoveRelationships": `resource_type: "document" from_relation: "viewer" to_relation: "owner"`,
		"RenameRelations":   fmt.Sprintf(`schema_text: %q renames: "document#view=owner"`, servertest.OwnedSchema),
		"CompareAccess":     `write { moves { resource_type: "document" from: "viewer" to: "owner" } }`,
	} {
		_, _, err := h.Call(t.Context(), method, servertest.ParseRequest(t, servertest.FindMethod(t, method).Input(), request))
		if status.Code(err) != codes.PermissionDenied || h.Head() != head {
			t.Errorf("%s: got %v, want a refusal that writes nothing", method, err)
		}
	}
}

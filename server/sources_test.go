package server_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const (
	sourceSchema = `definition user {}
definition doc {
	relation viewer: user | user:*
	relation editor: user
}`
	ownsViewers = `"id": "1", "owns": ["doc#viewer@user"]`
)

func constrainedSchema(relation string) string {
	return "use constraint\n" + strings.Replace(sourceSchema, " | user:*", "\nconstraint single = at_most_one("+relation+")", 1)
}

// sourceRequest writes the document of a source, and touches relationships.
func sourceRequest(t testing.TB, name string, version uint64, fields string, touches ...string) *pembav1.WriteTransactionRequest {
	value := &structpb.Value{}
	if err := json.Unmarshal([]byte("{"+fields+"}"), value); err != nil {
		t.Fatal(err)
	}
	r := &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{{
		Operation: pembav1.DocumentUpdate_OPERATION_WRITE, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN,
		Key: "pemba-source/" + name, Value: value, IfVersion: &version,
	}}}
	for _, text := range touches {
		r.Updates = append(r.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(t, text)})
	}
	return r
}

// transact returns the new version of the documents.
func (h *harness) transact(ctx context.Context, want codes.Code, r *pembav1.WriteTransactionRequest) uint64 {
	h.Helper()
	resp, err := pembav1.NewTransactionServiceClient(h.conn).WriteTransaction(ctx, r)
	if status.Code(err) != want {
		h.Fatalf("got %v, want %v", err, want)
	}
	return resp.GetDocumentVersion()
}

// replies requires a code, and a text in the responses or the error.
func (h *harness) replies(code codes.Code, text, method, request string) {
	h.Helper()
	responses, _, err := h.call(h.Context(), method, parseRequest(h, findMethod(h, method).Input(), request))
	if got := fmt.Sprint(responses, err); status.Code(err) != code || !strings.Contains(got, text) {
		h.Errorf("%s %.300s: got %s, want %v with %q", method, request, got, code, text)
	}
}

// changesAfter lists the changes of relationships after a revision.
func (h *harness) changesAfter(rev store.Revision) (all []string) {
	snap, err := h.replica.SnapshotAt(h.replica.Head())
	if err != nil {
		h.Fatal(err)
	}
	defer snap.Close()
	for r, err := range snap.Changes(h.Context(), rev) {
		if err != nil {
			h.Fatal(err)
		}
		for _, c := range r.Changes {
			all = append(all, fmt.Sprint(c.Op, " ", c.Relationship))
		}
	}
	return all
}

func updateText(t testing.TB, op, text string) string {
	return fmt.Sprintf("updates { operation: OPERATION_%s relationship { %v } } ", op, relationship(t, text))
}

func TestTransactionDeletes(t *testing.T) {
	h := start(t, nil)
	h.writeSchema(sourceSchema)
	h.write("doc:a#viewer@user:ana", "doc:a#viewer@user:bo", "doc:b#viewer@user:bo")
	head := h.replica.Head()
	const viewers = `deletes { resource_type: "doc" optional_resource_id: "a" optional_relation: "viewer" } `
	h.replies(codes.InvalidArgument, "delete 1", "WriteTransaction", viewers+"deletes {}")
	h.replies(codes.InvalidArgument, "delete 0", "WriteTransaction", `deletes { resource_type: "doc" optional_resource_id: "a b" }`)
	h.replies(codes.InvalidArgument, "1001 deletes", "WriteTransaction", strings.Repeat(viewers, 1001))
	h.replies(codes.FailedPrecondition, "veiwer", "WriteTransaction", strings.Replace(viewers, "viewer", "veiwer", 1))
	h.replies(codes.FailedPrecondition, "delete 1", "WriteTransaction", viewers+`deletes { resource_type: "dog" }`)
	h.replies(codes.FailedPrecondition, "nope", "WriteTransaction", viewers+updateText(t, "TOUCH", "doc:a#nope@user:cy"))
	h.replies(codes.OK, "deletes_applied", "WriteTransaction", "")
	h.replies(codes.OK, "deletes_applied", "WriteTransaction", viewers+viewers+updateText(t, "TOUCH", "doc:a#viewer@user:ana")+updateText(t, "TOUCH", "doc:a#viewer@user:cy"))
	if got := fmt.Sprint(h.changesAfter(head)); got != "[DELETE doc:a#viewer@user:bo CREATE doc:a#viewer@user:cy]" {
		t.Errorf("changes: %s", got)
	}
}

func TestSourceOwnership(t *testing.T) {
	h, ctx := start(t, nil), t.Context()
	h.writeSchema(sourceSchema)
	const ana = "doc:a#viewer@user:ana"
	h.write(ana, "doc:a#editor@user:bo")
	undo := fmt.Sprintf("selection { revisions { first: %d } }", h.replica.Head())
	version := h.transact(ctx, codes.OK, sourceRequest(t, "app", 0, ownsViewers))
	without := strings.Replace(sourceSchema, "user | ", "", 1)
	for _, c := range [][2]string{
		{"WriteRelationships", updateText(t, "TOUCH", ana)},
		{"WriteRelationships", updateText(t, "DELETE", ana)},
		{"WriteTransaction", updateText(t, "DELETE", ana)},
		{"WriteTransaction", `deletes { resource_type: "doc" }`},
		{"ImportTransaction", updateText(t, "DELETE", ana) + `progress { operation: OPERATION_DELETE key: "p" }`},
		{"ImportBulkRelationships", fmt.Sprintf("relationships { %v }", relationship(t, "doc:b#viewer@user:bo"))},
		{"DeleteRelationships", `relationship_filter { optional_subject_filter { subject_type: "user" optional_subject_id: "ana" } }`},
		{"MoveRelationships", `resource_type: "doc" from_relation: "viewer" to_relation: "editor"`},
		{"MoveRelationships", `resource_type: "doc" from_relation: "editor" to_relation: "viewer"`},
		{"RenameRelations", fmt.Sprintf(`schema_text: %q renames: "doc#viewer=reader"`, strings.Replace(sourceSchema, "viewer", "reader", 1))},
		{"WriteSchema", fmt.Sprintf("schema: %q", without)},
		{"WriteSchema", fmt.Sprintf("schema: %q", constrainedSchema("viewer"))},
		{"PlanUndo", undo},
		{"Undo", undo},
	} {
		h.replies(codes.FailedPrecondition, `owned by source "app"`, c[0], c[1])
	}
	h.replies(codes.OK, "owned by source", "ReviewSchema", fmt.Sprintf("schema_text: %q", without))
	h.replies(codes.OK, "owned by source", "ReviewSchema", fmt.Sprintf("schema_text: %q", constrainedSchema("viewer")))
	h.replies(codes.PermissionDenied, "reserved", "DeleteDocument", `key: "pemba-sources"`)
	h.transact(ctx, codes.FailedPrecondition, sourceRequest(t, "other", 0, ownsViewers))
	h.transact(ctx, codes.FailedPrecondition, sourceRequest(t, "other", 0, `"id": "2", "owns": ["doc#editor@user:*"]`))
	h.transact(ctx, codes.InvalidArgument, sourceRequest(t, "other", 0, `"id": "2", "owns": ["doc"]`))
	h.transact(ctx, codes.InvalidArgument, sourceRequest(t, "other", 0, `"id": "2", "owns": []`, ana))
	h.transact(ctx, codes.FailedPrecondition, sourceRequest(t, "app", version, ownsViewers, "doc:b#editor@user:bo"))
	h.transact(ctx, codes.FailedPrecondition, sourceRequest(t, "app", version-1, ownsViewers, "doc:b#viewer@user:bo"))
	wide := sourceRequest(t, "app", version, ownsViewers)
	wide.Deletes = []*v1.RelationshipFilter{{ResourceType: "doc", OptionalRelation: "viewer"}} // includes the wildcard
	h.transact(ctx, codes.FailedPrecondition, wide)
	if got := h.changesAfter(store.Revision(version)); got != nil {
		t.Errorf("refused requests made changes: %q", got)
	}

	h.write("doc:a#viewer@user:*", "doc:b#editor@user:bo")
	h.replies(codes.OK, "", "WriteTransaction", `deletes { optional_subject_filter { subject_type: "user" optional_subject_id: "*" } }`)
	h.writeSchema(constrainedSchema("editor"))
	h.transact(ctx, codes.FailedPrecondition, sourceRequest(t, "other", 0, `"id": "2", "owns": ["doc#editor@user"]`))
	var many []string
	for i := range 1001 {
		many = append(many, fmt.Sprintf("doc:d%d#viewer@user:bo", i))
	}
	h.transact(ctx, codes.OK, sourceRequest(t, "app", version, ownsViewers, many...))
	h.replies(codes.OK, "", "DeleteDocument", `key: "pemba-source/app"`)
	h.write(ana)
}

func TestSourceRoles(t *testing.T) {
	h := start(t, withKeys(t, "admin=the-key-of-an-admin", "write=the-key-of-a-writer"))
	admin, writer := as(t.Context(), "the-key-of-an-admin"), as(t.Context(), "the-key-of-a-writer")
	if _, err := h.schemas.WriteSchema(admin, &v1.WriteSchemaRequest{Schema: sourceSchema}); err != nil {
		t.Fatal(err)
	}
	h.transact(writer, codes.PermissionDenied, sourceRequest(t, "app", 0, ownsViewers))
	version := h.transact(admin, codes.OK, sourceRequest(t, "app", 0, ownsViewers))
	h.transact(writer, codes.PermissionDenied, sourceRequest(t, "app", version, `"id": "1"`))
	h.transact(writer, codes.OK, sourceRequest(t, "app", version, ownsViewers, "doc:a#viewer@user:ana"))
	if _, _, err := h.call(writer, "DeleteDocument", &pembav1.DeleteDocumentRequest{Key: "pemba-source/app"}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a writer removed a source: %v", err)
	}
}

func TestSourcePortalTypes(t *testing.T) {
	h := start(t, func(c *server.Config) { c.Reserved = &server.Reserved{Schema: sourceSchema} })
	h.writeSchema(sourceSchema)
	h.transact(t.Context(), codes.PermissionDenied, sourceRequest(t, "app", 0, ownsViewers))
	h.replies(codes.PermissionDenied, "doc", "WriteTransaction", `deletes { optional_relation: "viewer" }`)
}

// No write that was validated before a claim may be applied after it.
func TestSourceClaimOvertakesWrites(t *testing.T) {
	h, ctx := start(t, nil), t.Context()
	h.writeSchema(sourceSchema)
	late, err := engine.ParseRelationship("doc:late#viewer@user:ana")
	if err != nil {
		t.Fatal(err)
	}
	p := replica.Proposal{Tx: store.Transaction{NamesChecked: h.replica.Head(), Updates: []store.Update{{Op: store.Delete, Relationship: late}}}}
	h.writeSchema(sourceSchema + "\n")
	if _, err := h.replica.Propose(ctx, p); err != nil {
		t.Fatalf("an ordinary schema write must not disturb it: %v", err)
	}
	var writers sync.WaitGroup
	for w := range 8 {
		writers.Go(func() {
			var err error
			for i := 0; err == nil; i++ {
				_, err = h.permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
					Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(t, fmt.Sprintf("doc:d%d#viewer@user:u%d", i, w)),
				}}})
			}
			if !strings.Contains(err.Error(), "owned by source") {
				t.Error(err)
			}
		})
	}
	if _, err := h.replica.WaitFor(ctx, h.replica.Head()+50); err != nil {
		t.Fatal(err)
	}
	claimed := h.transact(ctx, codes.OK, sourceRequest(t, "app", 0, ownsViewers))
	writers.Wait()
	staged := h.replica.Import()
	if err := staged.Add(ctx, late); err != nil {
		t.Fatal(err)
	}
	for _, propose := range []func(context.Context, replica.Proposal) (replica.Result, error){h.replica.Propose, staged.Commit} {
		if _, err := propose(ctx, p); !errors.As(err, new(*store.SchemaMovedError)) {
			t.Errorf("a late proposal: %v", err)
		}
	}
	p.Tx.Updates, p.Tx.Schema = nil, new(sourceSchema)
	if _, err := h.replica.Propose(ctx, p); !errors.As(err, new(*store.SchemaMovedError)) {
		t.Errorf("a late schema: %v", err)
	}
	if got := h.changesAfter(store.Revision(claimed)); got != nil {
		t.Errorf("written after the claim: %q", got)
	}
}

// Of a first claim and a schema that removes its relation, exactly one succeeds.
func TestSourceClaimRacesSchema(t *testing.T) {
	h, ctx := start(t, nil), t.Context()
	for range 30 {
		h.writeSchema(sourceSchema)
		written := make(chan error)
		go func() {
			_, err := h.schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: "definition user {}"})
			written <- err
		}()
		_, claim := pembav1.NewTransactionServiceClient(h.conn).WriteTransaction(ctx, sourceRequest(t, "app", 0, ownsViewers))
		if write := <-written; (claim == nil) == (write == nil) || status.Code(cmp.Or(claim, write)) != codes.FailedPrecondition {
			t.Fatalf("claim: %v; schema: %v", claim, write)
		}
		h.replies(codes.OK, "", "DeleteDocument", `key: "pemba-source/app"`)
	}
}

func TestSourceScopes(t *testing.T) {
	s := startScopeServer(t, nil, "team types=one/*,user writes=one/* documents=pemba-source/app", "plain types=one/*,user",
		"other types=marker/*,user documents=pemba-source/")
	const owns = `"id": "1", "owns": ["one/doc#viewer@user"]`
	team := as(s.ctx, "team")
	s.transact(team, codes.PermissionDenied, sourceRequest(t, "app", 0, `"id": "1", "owns": ["marker/doc#marker_viewer@user"]`))
	version := s.transact(team, codes.OK, sourceRequest(t, "app", 0, owns))
	for _, key := range []string{"plain", "other"} {
		s.transact(as(s.ctx, key), codes.PermissionDenied, sourceRequest(t, "app", version, owns+reachedPosition))
		if _, err := s.ask(key, "/DeleteDocument", `key: "pemba-source/app"`); status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s removes the source: %v", key, err)
		}
	}
	round := sourceRequest(t, "app", version, owns, "one/doc:a#viewer@user:ana")
	round.Deletes = []*v1.RelationshipFilter{{ResourceType: "one/doc", OptionalRelation: "viewer"}}
	s.transact(team, codes.OK, round)
	if strings.Contains(s.log.text(), "deleted=") {
		t.Error("a round was logged as a deletion")
	}
	s.must("team", "/DeleteDocument", `key: "pemba-source/app"`)
	s.must("other", "/WriteRelationships", touchText("marker/doc:a#marker_viewer@user:ana")) // the rest of the schema remains
}

// Version 0.2.0 did not reserve the keys of sources.
func TestSourceKeysOfApplications(t *testing.T) {
	h, ctx := start(t, nil), t.Context()
	h.writeSchema(sourceSchema)
	list := sourceRequest(t, "", 0, `"pemba_sources": ["app"]`)
	list.DocumentUpdates[0].Key = store.ClaimsKey
	h.transact(ctx, codes.PermissionDenied, list)
	list.DocumentUpdates[0].Value = toStruct(t, map[string]any{"list": []any{"app"}}).Fields["list"]
	h.transact(ctx, codes.OK, list)
	version := h.transact(ctx, codes.OK, sourceRequest(t, "app", 0, `"colour": "red"`, "doc:a#viewer@user:ana"))
	h.write("doc:a#viewer@user:bo")
	for _, key := range []string{store.ClaimsKey, "pemba-source/app"} {
		h.replies(codes.FailedPrecondition, key, "WriteTransaction", sourceRequest(t, "app", version, ownsViewers).String())
		h.replies(codes.OK, "", "DeleteDocument", fmt.Sprintf("key: %q", key))
	}
	h.transact(ctx, codes.OK, sourceRequest(t, "app", 0, ownsViewers))
}

// The ownership check must not change what a command needs, nor its idempotency digest.
func TestSourceChecksInOlderVersions(t *testing.T) {
	for version, claim := range map[int]codes.Code{5: codes.FailedPrecondition, 6: codes.OK} {
		h := &harness{TB: t, conn: startNodeWith(t, replica.Config{MaxVersion: version, Store: smallStore}).conn}
		h.replies(codes.OK, "", "WriteSchema", fmt.Sprintf("schema: %q", sourceSchema))
		once := `idempotency_key: "once" deletes { optional_relation: "editor" } ` + updateText(t, "CREATE", "doc:a#editor@user:ana")
		h.replies(codes.OK, "", "WriteTransaction", once)
		h.replies(codes.OK, "", "ImportBulkRelationships", "")
		h.replies(codes.OK, "num_loaded", "ImportBulkRelationships", "relationships `doc:b#viewer@user:bo`")
		h.transact(t.Context(), claim, sourceRequest(t, "app", 0, ownsViewers))
		h.replies(codes.OK, "repeated", "WriteTransaction", once)
	}
}

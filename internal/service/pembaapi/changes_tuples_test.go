package pembaapi_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// viewerStore is an OpenFGA store with the viewers of one document.
type viewerStore struct {
	*servertest.Stepper
	client fga.OpenFGAServiceClient
	id     string
}

func startViewerStore(t *testing.T) viewerStore {
	s := servertest.StartStepper(t, 4)
	client := fga.NewOpenFGAServiceClient(s.Conn)
	created, err := client.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	s.Require(err)
	viewers := viewerStore{s, client, created.Id}
	viewers.writeModel()
	return viewers
}

func (s viewerStore) writeModel(more ...*fga.TypeDefinition) {
	doc := &fga.TypeDefinition{
		Type: "doc", Relations: map[string]*fga.Userset{"viewer": {Userset: &fga.Userset_This{}}},
		Metadata: &fga.Metadata{Relations: map[string]*fga.RelationMetadata{"viewer": {DirectlyRelatedUserTypes: []*fga.RelationReference{{Type: "user"}}}}},
	}
	model := &fga.WriteAuthorizationModelRequest{StoreId: s.id, SchemaVersion: "1.1", TypeDefinitions: append(more, &fga.TypeDefinition{Type: "user"}, doc)}
	_, err := s.client.WriteAuthorizationModel(s.Context(), model)
	s.Require(err)
}

func (s viewerStore) add(users ...string) {
	writes := &fga.WriteRequestWrites{}
	for _, user := range users {
		writes.TupleKeys = append(writes.TupleKeys, &fga.TupleKey{User: user, Relation: "viewer", Object: "doc:a"})
	}
	_, err := s.client.Write(s.Context(), &fga.WriteRequest{StoreId: s.id, Writes: writes})
	s.Require(err)
}

func (s viewerStore) clear(digest string) (*pembav1.DeleteTuplesResponse, error) {
	return pembav1.NewStoreServiceClient(s.Conn).DeleteTuples(s.Context(), &pembav1.DeleteTuplesRequest{StoreId: s.id, Object: "doc:a", ExpectedDigest: digest})
}

func (s viewerStore) plan() *pembav1.ChangePlan {
	r, err := pembav1.NewStoreServiceClient(s.Conn).DeleteTuples(s.Context(), &pembav1.DeleteTuplesRequest{StoreId: s.id, Object: "doc:a", DryRun: true})
	s.Require(err)
	return r.Plan
}

func (s viewerStore) undo(done *pembav1.DeleteTuplesResponse) {
	selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: done.FirstRevision}, {First: done.LastRevision}}, Whole: true}
	s.Require(awaitUndo(pembav1.NewChangeServiceClient(s.Conn).Undo(s.Context(), &pembav1.UndoRequest{StoreId: s.id, Selection: selection})))
}

func (s viewerStore) expect(want ...string) {
	s.Helper()
	var got []string
	for _, u := range s.plan().Examples {
		got = append(got, u.Relationship.Subject.Object.ObjectId)
	}
	if !slices.Equal(got, want) {
		s.Fatalf("the viewers are %s, want %s", got, want)
	}
}

func TestConfirmedTupleDelete(t *testing.T) {
	s := startViewerStore(t)
	s.add("user:ana")
	outdated := s.plan().Digest
	s.add("user:bo")
	if _, err := s.clear(outdated); servertest.PembaReason(err) != "PLAN_CHANGED" {
		t.Errorf("got %v, want PLAN_CHANGED", err)
	}
	s.expect("ana", "bo")

	beforeTransaction(s.Stepper, 1, func(context.Context) { s.add("user:late") })
	first, err := s.clear(s.plan().Digest)
	s.Require(err)
	s.expect("late")

	beforeTransaction(s.Stepper, 1, func(context.Context) { s.undo(first) })
	second, err := s.clear(s.plan().Digest)
	s.Require(err)
	s.expect() // an undo does not overtake a revocation
	s.undo(second)
	s.expect("ana", "bo", "late")
}

// A new model makes the delete plan again before its third transaction. It remains one command.
func TestUndoOfReplannedTupleDelete(t *testing.T) {
	s := startViewerStore(t)
	var users []string
	for i := range 21 {
		users = append(users, fmt.Sprint("user:", i))
	}
	s.add(users...)
	before := s.plan().Digest
	beforeTransaction(s.Stepper, 3, func(context.Context) { s.writeModel(&fga.TypeDefinition{Type: "folder"}) })
	stream, err := pembav1.NewStoreServiceClient(s.Conn).StreamDeleteTuples(t.Context(), &pembav1.DeleteTuplesRequest{StoreId: s.id, Object: "doc:a"})
	s.Require(err)
	first, err := stream.Recv()
	s.Require(err)
	last, err := servertest.LastMessage(stream)
	if err != nil || last.Deleted != uint64(len(users)) {
		t.Fatalf("the delete returns %v, %v", last, err)
	}
	s.undo(first) // as if the later responses had been lost
	if after := s.plan(); after.Digest != before {
		t.Errorf("the undo leaves %d of %d tuples", after.Deleted, len(users))
	}
}

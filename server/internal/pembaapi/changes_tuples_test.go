package pembaapi_test

import (
	"context"
	"slices"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/servertest"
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
	doc := &fga.TypeDefinition{
		Type: "doc", Relations: map[string]*fga.Userset{"viewer": {Userset: &fga.Userset_This{}}},
		Metadata: &fga.Metadata{Relations: map[string]*fga.RelationMetadata{"viewer": {DirectlyRelatedUserTypes: []*fga.RelationReference{{Type: "user"}}}}},
	}
	model := &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: []*fga.TypeDefinition{{Type: "user"}, doc}}
	_, err = client.WriteAuthorizationModel(t.Context(), model)
	s.Require(err)
	return viewerStore{s, client, created.Id}
}

func (s viewerStore) add(user string) {
	writes := &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{User: user, Relation: "viewer", Object: "doc:a"}}}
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

package pembaapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// listedChanges selects the revisions that ListChanges shows for a change.
func listedChanges(s *servertest.Stepper, change func() error) *pembav1.UndoSelection {
	from, selection := uint64(s.Replica.Head()+1), &pembav1.UndoSelection{}
	s.Require(change())
	list, err := pembav1.NewChangeServiceClient(s.Conn).ListChanges(s.Context(), &pembav1.ListChangesRequest{FromRevision: from})
	s.Require(err)
	for _, c := range list.Changes {
		selection.Revisions = append(selection.Revisions, &pembav1.RevisionRange{First: c.Revision})
	}
	return selection
}

func runUndo(ctx context.Context, s *servertest.Stepper, selection *pembav1.UndoSelection) error {
	return awaitUndo(pembav1.NewChangeServiceClient(s.Conn).Undo(ctx, &pembav1.UndoRequest{Selection: selection}))
}

func awaitUndo(stream pembav1.ChangeService_UndoClient, err error) error {
	for err == nil {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// refusesUndo expects the same refusal from the preview and the undo, and no write.
func refusesUndo(s *servertest.Stepper, selection *pembav1.UndoSelection, text string) {
	s.Helper()
	head := s.Replica.Head()
	_, err := pembav1.NewChangeServiceClient(s.Conn).PlanUndo(s.Context(), &pembav1.PlanUndoRequest{Selection: selection})
	s.Fails(err, codes.FailedPrecondition, text)
	s.Fails(runUndo(s.Context(), s, selection), codes.FailedPrecondition, text)
	if s.Replica.Head() != head {
		s.Error("the refused undo wrote something")
	}
}

func TestUndoOrderedDelete(t *testing.T) {
	s := startBannedGroups(t, 4)
	s.Write(servertest.OwnedDocuments(3)...)
	before := s.CountDocuments()
	selection := listedChanges(s, func() error { _, err := s.DeleteAll(t.Context()); return err })
	s.Fails(runUndo(interrupted(t.Context(), s, 2), s, selection), codes.Canceled, "")
	beforeTransaction(s, 2, func(context.Context) {
		s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-document:d02#viewer@user:bo"))
	})
	s.Require(runUndo(t.Context(), s, selection))
	if s.CountDocuments() != before-1 || s.MayView("document:d02", "user:bo") {
		t.Errorf("%d of %d are restored, want all but the concurrent revocation", s.CountDocuments(), before)
	}
}

func TestUndoUnderSuspension(t *testing.T) {
	s, ctx := startBannedGroups(t, 4), suspending(t.Context())
	selection := listedChanges(s, func() error { return writeBulk(ctx, s, &pembav1.WriteBulkOptions{}, nestedGroups(7, 1)...) })
	refusesUndo(s, selection, "--suspend")
	s.Fails(runUndo(interrupted(ctx, s, 4), s, selection), codes.Canceled, "") // after the suspension and both parts
	s.Fails(checkError(s, "view"), codes.FailedPrecondition, "suspended")
	if s.Replica.StoreStats().Relationships != 2 {
		t.Fatal("updates remain")
	}
	s.Require(runUndo(ctx, s, selection))
	s.Require(checkError(s, "view"))
}

func TestUndoStagesLargePart(t *testing.T) {
	s := startBannedGroups(t, 10_000)
	selection := listedChanges(s, func() error {
		return writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, nestedGroups(4500, 1000)...)
	})
	s.Require(runUndo(t.Context(), s, selection))
	if s.Replica.StoreStats().Relationships != 2 {
		t.Error("the import was not undone")
	}
}

func TestUndoIsValidatedFirst(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(servertest.OwnedSchema)
	s.Write(servertest.OwnedDocuments(4)...)
	selection := listedChanges(s, func() error { _, err := s.DeleteAll(t.Context()); return err })
	s.WriteSchema(strings.Replace(servertest.OwnedSchema, "viewer: user", "viewer: document", 1))
	refusesUndo(s, selection, "no longer allows")
	s.WriteSchema(strings.Replace(servertest.OwnedSchema, "at_least_one", "at_most_one", 1))
	s.Write("document:d03#owner@user:bo")
	refusesUndo(s, selection, "also select the later changes")
}

func TestUndoNamesTheConflictBehindAConstraint(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(servertest.OwnedSchema)
	s.Write(servertest.OwnedDocuments(1)...)
	selection := listedChanges(s, func() error { _, err := s.DeleteAll(t.Context()); return err })
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-document:d00#owner@user:ana")) // no list shows it
	refusesUndo(s, selection, fmt.Sprint("conflicts with revision ", s.Replica.Head()))
}

func TestUndoFilterSeesReplacedRole(t *testing.T) {
	s, o := startBannedGroups(t, 4), &pembav1.WriteBulkOptions{}
	s.Write("document:b#viewer@user:bo")
	selection := listedChanges(s, func() error {
		return writeBulk(t.Context(), s, o, "-document:b#viewer@user:bo", "document:b#owner@user:bo")
	})
	s.Require(writeBulk(t.Context(), s, o, "-document:b#owner@user:bo"))
	selection.Filter = &v1.RelationshipFilter{OptionalRelation: "viewer"}
	s.Require(runUndo(t.Context(), s, selection))
	if s.MayView("document:b", "user:bo") {
		t.Error("the removed owner is a viewer again")
	}
}

// TestUndoRacesTupleDelete lets each call overtake the other just before its commit.
func TestUndoRacesTupleDelete(t *testing.T) {
	for first := range 2 {
		s, ctx := servertest.StartStepper(t, 4), t.Context()
		client, stores, changes := fga.NewOpenFGAServiceClient(s.Conn), pembav1.NewStoreServiceClient(s.Conn), pembav1.NewChangeServiceClient(s.Conn)
		created, err := client.CreateStore(ctx, &fga.CreateStoreRequest{Name: "docs"})
		s.Require(err)
		_, err = client.WriteAuthorizationModel(ctx, &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: []*fga.TypeDefinition{{Type: "user"}, {
			Type: "doc", Relations: map[string]*fga.Userset{"viewer": {Userset: &fga.Userset_This{}}},
			Metadata: &fga.Metadata{Relations: map[string]*fga.RelationMetadata{"viewer": {DirectlyRelatedUserTypes: []*fga.RelationReference{{Type: "user"}}}}},
		}}})
		s.Require(err)
		_, err = client.Write(ctx, &fga.WriteRequest{StoreId: created.Id, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{
			{User: "user:bo", Relation: "viewer", Object: "doc:a"}, {User: "user:cy", Relation: "viewer", Object: "doc:a"}, {User: "user:eve", Relation: "viewer", Object: "doc:a"},
		}}})
		s.Require(err)
		remove := func(user string) error {
			_, err := stores.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: created.Id, Object: "doc:a", User: user})
			return err
		}
		selection := listedChanges(s, func() error { return remove("") })
		_, err = client.Write(ctx, &fga.WriteRequest{StoreId: created.Id, Deletes: &fga.WriteRequestDeletes{
			OnMissing: "ignore", TupleKeys: []*fga.TupleKeyWithoutCondition{{User: "user:cy", Relation: "viewer", Object: "doc:a"}},
		}})
		s.Require(err)
		calls := []func() error{func() error { return remove("user:eve") }, func() error {
			return awaitUndo(changes.Undo(ctx, &pembav1.UndoRequest{StoreId: created.Id, Selection: selection}))
		}}
		beforeTransaction(s, 1, func(context.Context) { s.Require(calls[1-first]()) })
		s.Require(calls[first]())
		if left, err := client.Read(ctx, &fga.ReadRequest{StoreId: created.Id}); len(left.GetTuples()) != 1 || left.Tuples[0].Key.User != "user:bo" {
			t.Errorf("call %d began first: got %v and %v, want only user:bo", first, left, err)
		}
	}
}

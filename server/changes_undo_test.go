package server_test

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

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// listed selects the revisions that ListChanges shows for a change.
func (s *stepper) listed(change func() error) *pembav1.UndoSelection {
	from, selection := uint64(s.replica.Head()+1), &pembav1.UndoSelection{}
	s.require(change())
	list, err := pembav1.NewChangeServiceClient(s.conn).ListChanges(s.Context(), &pembav1.ListChangesRequest{FromRevision: from})
	s.require(err)
	for _, c := range list.Changes {
		selection.Revisions = append(selection.Revisions, &pembav1.RevisionRange{First: c.Revision})
	}
	return selection
}

func (s *stepper) runUndo(ctx context.Context, selection *pembav1.UndoSelection) error {
	return awaitUndo(pembav1.NewChangeServiceClient(s.conn).Undo(ctx, &pembav1.UndoRequest{Selection: selection}))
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
func (s *stepper) refusesUndo(selection *pembav1.UndoSelection, text string) {
	s.Helper()
	head := s.replica.Head()
	_, err := pembav1.NewChangeServiceClient(s.conn).PlanUndo(s.Context(), &pembav1.PlanUndoRequest{Selection: selection})
	s.fails(err, codes.FailedPrecondition, text)
	if s.fails(s.runUndo(s.Context(), selection), codes.FailedPrecondition, text); s.replica.Head() != head {
		s.Error("the refused undo wrote something")
	}
}

func TestUndoOrderedDelete(t *testing.T) {
	s := startBannedGroups(t, 4)
	s.write(documents(3)...)
	before := s.left()
	selection := s.listed(func() error { _, err := s.deleteAll(t.Context()); return err })
	s.fails(s.runUndo(s.interrupted(t.Context(), 2), selection), codes.Canceled, "")
	s.before(2, func(context.Context) {
		s.require(s.writeBulk(t.Context(), &pembav1.WriteBulkOptions{}, "-document:d02#viewer@user:bo"))
	})
	if s.require(s.runUndo(t.Context(), selection)); s.left() != before-1 || s.mayView("document:d02", "user:bo") {
		t.Errorf("%d of %d are restored, want all but the concurrent revocation", s.left(), before)
	}
}

func TestUndoUnderSuspension(t *testing.T) {
	s, ctx := startBannedGroups(t, 4), suspending(t.Context())
	selection := s.listed(func() error { return s.writeBulk(ctx, &pembav1.WriteBulkOptions{}, nestedGroups(7, 1)...) })
	s.refusesUndo(selection, "--suspend")
	s.fails(s.runUndo(s.interrupted(ctx, 4), selection), codes.Canceled, "") // after the suspension and both parts
	if s.fails(s.checkError("view"), codes.FailedPrecondition, "suspended"); s.replica.StoreStats().Relationships != 2 {
		t.Fatal("updates remain")
	}
	s.require(s.runUndo(ctx, selection))
	s.require(s.checkError("view"))
}

func TestUndoStagesLargePart(t *testing.T) {
	s := startBannedGroups(t, 10_000)
	selection := s.listed(func() error {
		return s.writeBulk(t.Context(), &pembav1.WriteBulkOptions{}, nestedGroups(4500, 1000)...)
	})
	if s.require(s.runUndo(t.Context(), selection)); s.replica.StoreStats().Relationships != 2 {
		t.Error("the import was not undone")
	}
}

func TestUndoIsJudgedFirst(t *testing.T) {
	s := startStepper(t, 4)
	s.writeSchema(ownedSchema)
	s.write(documents(4)...)
	selection := s.listed(func() error { _, err := s.deleteAll(t.Context()); return err })
	s.writeSchema(strings.Replace(ownedSchema, "viewer: user", "viewer: document", 1))
	s.refusesUndo(selection, "no longer allows")
	s.writeSchema(strings.Replace(ownedSchema, "at_least_one", "at_most_one", 1))
	s.write("document:d03#owner@user:bo")
	s.refusesUndo(selection, "also select the later changes")
}

func TestUndoNamesTheConflictBehindAConstraint(t *testing.T) {
	s := startStepper(t, 4)
	s.writeSchema(ownedSchema)
	s.write(documents(1)...)
	selection := s.listed(func() error { _, err := s.deleteAll(t.Context()); return err })
	s.require(s.writeBulk(t.Context(), &pembav1.WriteBulkOptions{}, "-document:d00#owner@user:ana")) // no list shows it
	s.refusesUndo(selection, fmt.Sprint("conflicts with revision ", s.replica.Head()))
}

func TestUndoFilterSeesReplacedRole(t *testing.T) {
	s, o := startBannedGroups(t, 4), &pembav1.WriteBulkOptions{}
	s.write("document:b#viewer@user:bo")
	selection := s.listed(func() error {
		return s.writeBulk(t.Context(), o, "-document:b#viewer@user:bo", "document:b#owner@user:bo")
	})
	s.require(s.writeBulk(t.Context(), o, "-document:b#owner@user:bo"))
	selection.Filter = &v1.RelationshipFilter{OptionalRelation: "viewer"}
	if s.require(s.runUndo(t.Context(), selection)); s.mayView("document:b", "user:bo") {
		t.Error("the removed owner is a viewer again")
	}
}

// TestUndoRacesTupleDelete lets each call overtake the other just before its commit.
func TestUndoRacesTupleDelete(t *testing.T) {
	for first := range 2 {
		s, ctx := startStepper(t, 4), t.Context()
		client, stores, changes := fga.NewOpenFGAServiceClient(s.conn), pembav1.NewStoreServiceClient(s.conn), pembav1.NewChangeServiceClient(s.conn)
		created, err := client.CreateStore(ctx, &fga.CreateStoreRequest{Name: "docs"})
		s.require(err)
		_, err = client.WriteAuthorizationModel(ctx, &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: []*fga.TypeDefinition{{Type: "user"}, {
			Type: "doc", Relations: map[string]*fga.Userset{"viewer": {Userset: &fga.Userset_This{}}},
			Metadata: &fga.Metadata{Relations: map[string]*fga.RelationMetadata{"viewer": {DirectlyRelatedUserTypes: []*fga.RelationReference{{Type: "user"}}}}},
		}}})
		s.require(err)
		_, err = client.Write(ctx, &fga.WriteRequest{StoreId: created.Id, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{
			{User: "user:bo", Relation: "viewer", Object: "doc:a"}, {User: "user:cy", Relation: "viewer", Object: "doc:a"}, {User: "user:eve", Relation: "viewer", Object: "doc:a"},
		}}})
		s.require(err)
		remove := func(user string) error {
			_, err := stores.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: created.Id, Object: "doc:a", User: user})
			return err
		}
		selection := s.listed(func() error { return remove("") })
		_, err = client.Write(ctx, &fga.WriteRequest{StoreId: created.Id, Deletes: &fga.WriteRequestDeletes{
			OnMissing: "ignore", TupleKeys: []*fga.TupleKeyWithoutCondition{{User: "user:cy", Relation: "viewer", Object: "doc:a"}},
		}})
		s.require(err)
		calls := []func() error{func() error { return remove("user:eve") }, func() error {
			return awaitUndo(changes.Undo(ctx, &pembav1.UndoRequest{StoreId: created.Id, Selection: selection}))
		}}
		s.before(1, func(context.Context) { s.require(calls[1-first]()) })
		s.require(calls[first]())
		if left, err := client.Read(ctx, &fga.ReadRequest{StoreId: created.Id}); len(left.GetTuples()) != 1 || left.Tuples[0].Key.User != "user:bo" {
			t.Errorf("call %d began first: got %v and %v, want only user:bo", first, left, err)
		}
	}
}

package pembaapi_test

import (
	"context"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const cyViewsA = "document:a#viewer@user:cy"

func withChangeID(ctx context.Context, id changeid.ID) context.Context {
	return metadata.AppendToOutgoingContext(ctx, headers.ChangeID, id.String())
}

func findChange(ctx context.Context, s *servertest.Stepper, id changeid.ID) *pembav1.UndoSelection {
	found, err := pembav1.NewChangeServiceClient(s.Conn).FindChange(ctx, &pembav1.FindChangeRequest{ChangeIds: []string{id.String()}, Own: true})
	s.Require(err)
	return &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: found.Runs[len(found.Runs)-1].FirstRevision}}, Whole: true}
}

// Only a label connects the first two calls, and only a change ID the last two.
func TestLabelsAndChangeIDsLeadToEachOther(t *testing.T) {
	eachLargeChange(t, func(t *testing.T, change func(context.Context, *servertest.Stepper) error) {
		s := startLargeChange(t)
		want := storedAtHead(s)
		for i, fromLast := range []bool{false, true} {
			id := changeid.ID(10 * (i + 1))
			listed := listedChanges(s, func() error {
				s.Fails(change(interrupted(withChangeID(t.Context(), id), s, 2), s), codes.Canceled, "")
				s.Require(change(withChangeID(t.Context(), id+1), s))
				return change(withChangeID(t.Context(), id+1), s)
			})
			named := listed.Revisions[len(listed.Revisions)-1]
			if fromLast {
				named = &pembav1.RevisionRange{First: uint64(s.Replica.Head())}
			}
			s.Require(runUndo(t.Context(), s, &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{named}, Whole: true}))
			if got := storedAtHead(s); !slices.Equal(got, want) {
				t.Fatalf("the undo of %v leaves %s, want %s", named, got, want)
			}
		}
	})
}

func TestChangeIDJoinsOnlyOneActor(t *testing.T) {
	callers, withKeys := servertest.TeamKeys(t, "", "")
	o := overlaps{startWithDeleteLimit(t, 100, withKeys), "a"}
	_, err := o.Schemas.WriteSchema(callers[0], &v1.WriteSchemaRequest{Schema: confirmedSchema})
	o.Require(err)
	o.Require(writeBulk(callers[0], o.Stepper, &pembav1.WriteBulkOptions{}, anaViewsA, boViewsA))
	o.Require(writeBulk(withChangeID(callers[0], 7), o.Stepper, &pembav1.WriteBulkOptions{}, "-"+anaViewsA, "-"+boViewsA))
	o.Require(writeBulk(withChangeID(callers[1], 7), o.Stepper, &pembav1.WriteBulkOptions{}, "-"+boViewsA))
	o.Require(writeBulk(withChangeID(callers[1], 7), o.Stepper, &pembav1.WriteBulkOptions{}, cyViewsA))
	o.Require(runUndo(callers[0], o.Stepper, findChange(callers[0], o.Stepper, 7)))
	o.expectLines(anaViewsA, cyViewsA)
}

func TestRepeatedDeploymentIsCanceled(t *testing.T) {
	o := startOverlaps(t)
	o.deploy(anaViewsA)
	earlier := o.deploy(boViewsA)
	for range 2 {
		_, err := replaceWith(withChangeID(t.Context(), 7), o.Harness, replacing("document"), cyViewsA)
		o.Require(err)
	}
	o.undo(findChange(t.Context(), o.Stepper, 7))
	o.expectLines(boViewsA)
	o.undo(earlier)
	o.expectLines(anaViewsA)
}

// The undo of the first run does not cover a run that follows it.
func TestRepetitionAfterItsUndoStands(t *testing.T) {
	o := startOverlaps(t)
	grant := func(ctx context.Context) error {
		return writeBulk(withChangeID(ctx, 7), o.Stepper, &pembav1.WriteBulkOptions{BatchSize: 1}, anaViewsA, boViewsA)
	}
	o.Fails(grant(interrupted(t.Context(), o.Stepper, 2)), codes.Canceled, "")
	cleared := o.write("clear") // so the undo is recorded
	o.undo(findChange(t.Context(), o.Stepper, 7))
	o.Require(grant(t.Context()))
	cleared.Revisions = append(cleared.Revisions, o.write("clear").Revisions...)
	o.undo(cleared)
	o.expectLines(anaViewsA, boViewsA)
}

func TestRepetitionAfterPartialUndo(t *testing.T) {
	eachLargeChange(t, func(t *testing.T, change func(context.Context, *servertest.Stepper) error) {
		for _, filtered := range []bool{false, true} {
			s := startLargeChange(t)
			stored := func() []string { return readState(s, s.Replica.Head()).lines() }
			want := stored()
			first := lastOfChange(listedChanges(s, func() error {
				for stop := 2; slices.Equal(stored(), want); stop++ { // a cascade begins with its journal
					s.Fails(change(interrupted(t.Context(), s, stop), s), codes.Canceled, "")
				}
				return nil
			}))
			first.ExcludedSubjects = []string{"user:a", "user:ana", "user:bo", "user:eve"}
			if filtered { // the undo may be a part, so the change continues
				first.Filter = &v1.RelationshipFilter{ResourceType: "document"}
			}
			s.Require(runUndo(t.Context(), s, first))
			if !filtered {
				want = stored()
			}
			s.Require(runUndo(t.Context(), s, lastOfChange(listedChanges(s, func() error { return change(t.Context(), s) }))))
			if got := stored(); !slices.Equal(got, want) {
				t.Errorf("after the undo of %v, that of the next run leaves %s, want %s", first, got, want)
			}
		}
	})
}

func TestRetryOvertakesItsFirstCall(t *testing.T) {
	o := startOverlaps(t)
	grant := func() error {
		return writeBulk(t.Context(), o.Stepper, &pembav1.WriteBulkOptions{BatchSize: 1}, anaViewsA, boViewsA, cyViewsA)
	}
	retried := make(chan error, 1)
	beforeTransaction(o.Stepper, 2, func(context.Context) { retried <- grant() })
	o.Require(grant())
	o.Require(<-retried)
	o.undo(lastOfChange(o.last()))
	o.expectLines()
}

// A label would let any write pass for an undo.
func TestPartWithMetadataHasNoLabel(t *testing.T) {
	o := startOverlaps(t)
	ctx := metadata.AppendToOutgoingContext(withChangeID(t.Context(), 7), headers.ChangePart, "first viewers")
	undoes, err := structpb.NewStruct(map[string]any{"undoes": "1"})
	o.Require(err)
	for _, request := range []*v1.WriteRelationshipsRequest{
		{Updates: parseUpdates(o.Stepper, anaViewsA), OptionalTransactionMetadata: undoes},
		{Updates: parseUpdates(o.Stepper, boViewsA)},
	} {
		_, err := v1.NewPermissionsServiceClient(o.Conn).WriteRelationships(ctx, request)
		o.Require(err)
	}
	o.undo(lastOfChange(o.last()))
	o.expectLines(anaViewsA)
}

func TestMalformedChangeIDIsRefused(t *testing.T) {
	o := startOverlaps(t)
	for _, ctx := range []context.Context{
		metadata.AppendToOutgoingContext(t.Context(), headers.ChangeID, "deployment-1"),
		withChangeID(withChangeID(t.Context(), 7), 8),
	} {
		o.Fails(deleteWithDigest(ctx, o.Stepper, &v1.RelationshipFilter{ResourceType: "document"}, ""), codes.InvalidArgument, "is not a change ID")
	}
}

package servertest

import (
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// World is a server with a random schema and relationships, and their reference evaluator.
type World struct {
	*Harness
	enginetest.World
	Ref *enginetest.Reference
}

// String is defined in both embedded types, so one must be chosen.
func (w *World) String() string { return w.World.String() }

// ImportAll imports the world's relationships.
func (w *World) ImportAll() error {
	stream, err := w.Permissions.ImportBulkRelationships(context.Background())
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(w.Relationships, 7) {
		m := &v1.ImportBulkRelationshipsRequest{}
		for _, r := range batch {
			m.Relationships = append(m.Relationships, FromRelationship(w.TB, r))
		}
		if err := stream.Send(m); err != nil {
			return fmt.Errorf("importing: %w", err)
		}
	}
	resp, err := stream.CloseAndRecv()
	if err == nil && resp.NumLoaded != uint64(len(w.Relationships)) {
		err = fmt.Errorf("%d of %d relationships were imported", resp.NumLoaded, len(w.Relationships))
	}
	return err
}

// Wipe deletes the world, so that another schema can be written. It deletes
// relationships one by one, because filters do not select expired ones.
func (w *World) Wipe() error {
	for batch := range slices.Chunk(w.Relationships, 1000) {
		r := &v1.WriteRelationshipsRequest{}
		for _, rel := range batch {
			r.Updates = append(r.Updates, &v1.RelationshipUpdate{
				Operation: v1.RelationshipUpdate_OPERATION_DELETE, Relationship: FromRelationship(w.TB, rel),
			})
		}
		if _, err := w.Permissions.WriteRelationships(context.Background(), r); err != nil {
			return err
		}
	}
	return nil
}

// Outcome converts a response or an error to the outcome of the reference
// evaluator.
func Outcome(p v1.CheckPermissionResponse_Permissionship, err error) (enginetest.Outcome, error) {
	switch {
	case status.Code(err) == codes.FailedPrecondition && strings.Contains(err.Error(), "form a cycle"):
		return enginetest.Cycle, nil
	case CaveatFailed(err):
		return enginetest.Failed, nil
	case err != nil:
		return 0, err
	case p == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION:
		return enginetest.Yes, nil
	case p == v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION:
		return enginetest.Conditional, nil
	case p == v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION:
		return enginetest.No, nil
	}
	return 0, fmt.Errorf("permissionship %s", p)
}

// CaveatFailed reports whether a caveat could not be evaluated.
func CaveatFailed(err error) bool {
	return status.Code(err) == codes.InvalidArgument && strings.Contains(err.Error(), "evaluating caveat")
}

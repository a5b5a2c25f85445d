package pembaapi_test

import (
	"fmt"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/servertest"
)

// The first delete stands for one whose last response was lost.
func TestUndoOfRepetitionNamesTheFirstRun(t *testing.T) {
	s := servertest.StartStepper(t, 10)
	s.WriteSchema(confirmedSchema)
	remove := func(id string) uint64 {
		s.Require(deleteWithDigest(t.Context(), s, &v1.RelationshipFilter{ResourceType: "document", OptionalResourceId: id}, ""))
		return uint64(s.Replica.Head())
	}
	plan := func(revisions ...uint64) (*pembav1.PlanUndoResponse, error) {
		selection := &pembav1.UndoSelection{Whole: true}
		for _, r := range revisions {
			selection.Revisions = append(selection.Revisions, &pembav1.RevisionRange{First: r})
		}
		return pembav1.NewChangeServiceClient(s.Conn).PlanUndo(t.Context(), &pembav1.PlanUndoRequest{Selection: selection})
	}
	s.Write("document:a#viewer@user:earlier")
	remove("a")
	s.Write("document:a#viewer@user:ana")
	first := remove("a")
	unrelated := remove("b")
	second := remove("a")
	third := remove("a")

	_, err := plan(unrelated)
	s.Fails(err, codes.FailedPrecondition, "lists revisions")
	_, err = plan(third)
	s.Fails(err, codes.FailedPrecondition, fmt.Sprintf("select %d,%d,%d with --whole", first, second, third))
	r, err := plan(first, second, third)
	s.Require(err)
	if r.Summary.Restored != 1 || r.Summary.Conflicted != 0 {
		t.Errorf("the named selection has the plan %v", r.Summary)
	}
}

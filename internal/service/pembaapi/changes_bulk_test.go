package pembaapi_test

import (
	"context"
	"fmt"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const bannedGroupsSchema = `definition user {}
definition group { relation member: user | group#member }
definition document {
	relation owner: user
	relation viewer: user | group#member
	relation banned: user | group#member
	permission view = viewer - banned // comments survive a suspension
	permission edit = owner
}`

func startBannedGroups(t *testing.T, maxAtomic int) *servertest.Stepper {
	s := servertest.StartStepper(t, maxAtomic)
	s.WriteSchema(bannedGroupsSchema)
	s.Write("document:a#viewer@group:staff#member", "document:a#banned@group:left#member")
	return s
}

// nestedGroups is a change of n+1 entangled updates: a granted and a banned group contain each other.
func nestedGroups(n, idLength int) (lines []string) {
	for i := range n - 1 {
		lines = append(lines, fmt.Sprintf("group:staff#member@user:%0*d", idLength, i))
	}
	return append(lines, "group:left#member@group:staff#member", "group:staff#member@group:left#member")
}

func checkError(s *servertest.Stepper, permission string) error {
	r := servertest.Relationship(s, "document:a#"+permission+"@user:0")
	_, err := s.Permissions.CheckPermission(s.Context(), &v1.CheckPermissionRequest{Consistency: servertest.FullyConsistent, Resource: r.Resource, Permission: r.Relation, Subject: r.Subject})
	return err
}

func TestSuspension(t *testing.T) {
	for _, abandon := range []bool{false, true} {
		s, ctx, o, lines := startBannedGroups(t, 4), t.Context(), &pembav1.WriteBulkOptions{}, nestedGroups(20, 1)
		start := s.Replica.Head()
		s.Fails(writeBulk(ctx, s, o, lines...), codes.FailedPrecondition, "--suspend")
		if s.Replica.Head() != start {
			t.Fatal("the refused import wrote something")
		}
		s.Fails(writeBulk(interrupted(suspending(ctx), s, 3), s, o, lines...), codes.Canceled, "")
		s.Require(writeBulk(suspending(ctx), s, o, "document:b#owner@user:bo"))
		s.Require(writeBulk(suspending(ctx), s, &pembav1.WriteBulkOptions{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{OptionalRelation: "owner"}}}))
		s.Fails(checkError(s, "view"), codes.FailedPrecondition, "document#view is suspended")
		s.Require(checkError(s, "edit"))
		suspended := s.ReadSchema()
		_, err := s.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: bannedGroupsSchema})
		s.Fails(err, codes.FailedPrecondition, "--end-suspension")
		if abandon {
			_, err = s.Schemas.WriteSchema(metadata.AppendToOutgoingContext(ctx, headers.Suspend, "end"), &v1.WriteSchemaRequest{Schema: suspended})
		} else {
			err = writeBulk(ctx, s, o, lines...)
		}
		s.Require(err)
		_, err = s.Schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: suspended})
		s.Fails(err, codes.FailedPrecondition, "read during a suspension")
		if s.MayView("document:a", "user:0") != abandon {
			t.Errorf("abandoned: %t, but the check says otherwise", abandon)
		}
	}
}

// TestAtomicPartExceedsCommand needs staged touches and deletes.
func TestAtomicPartExceedsCommand(t *testing.T) {
	s, lines := startBannedGroups(t, 10_000), nestedGroups(4500, 1000)
	s.Write("group:left#member@user:bo")
	beforeTransaction(s, 2, func(context.Context) { t.Error("the change was split") })
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, append(lines, "-group:left#member@user:bo")...))
	if n := s.Replica.StoreStats().Relationships; n != int64(2+len(lines)) {
		t.Errorf("%d relationships are stored", n)
	}
}

// TestOrderFollowsConcurrentWrites bans the first group while memberships are being imported.
func TestOrderFollowsConcurrentWrites(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(bannedGroupsSchema)
	s.Write("document:a#viewer@group:staff#member")
	beforeTransaction(s, 1, func(context.Context) {
		s.Write("document:a#banned@group:left#member")
		beforeTransaction(s, 2, func(context.Context) { t.Error("the memberships of one user were split") })
	})
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{BatchSize: 1}, "group:staff#member@user:ana", "group:staff#member@user:bo", "group:left#member@user:bo"))
}

// TestPagesFollowConcurrentWrites grants access to a banned user between two pages of a delete.
func TestPagesFollowConcurrentWrites(t *testing.T) {
	s := startBannedGroups(t, 4)
	s.Write("document:a#viewer@user:ana", "document:a#banned@user:bo", "document:a#banned@user:cy", "document:a#banned@user:di")
	request := &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}, OptionalLimit: 1, OptionalAllowPartialDeletions: true}
	for page := 0; s.CountDocuments() > 0; page++ {
		r, err := s.Permissions.DeleteRelationships(t.Context(), request)
		s.Require(err)
		if page == 0 {
			s.Write("document:a#viewer@user:bo")
		}
		if r.RelationshipsDeletedCount != 1 || s.MayView("document:a", "user:bo") {
			t.Fatalf("page %d deleted %d, or lifted the ban", page, r.RelationshipsDeletedCount)
		}
	}
}

func TestWriteBulkRefusesWrongInput(t *testing.T) {
	s, all := startBannedGroups(t, 4), &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}}
	for want, o := range map[string]*pembav1.WriteBulkOptions{
		"must have options":      nil,
		"the options specify":    {Operation: v1.RelationshipUpdate_OPERATION_CREATE},
		"cannot be combined":     {Delete: all, BatchSize: 5},
		"no message may follow":  {Delete: all},
		"progress: operation 0 ": {Progress: &pembav1.DocumentUpdate{}},
	} {
		s.Fails(writeBulk(t.Context(), s, o, "document:b#owner@user:bo"), codes.InvalidArgument, want)
	}
	if s.CountDocuments() != 2 {
		t.Error("a refused stream wrote something")
	}
}

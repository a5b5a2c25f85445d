package server_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/server"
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

func startBannedGroups(t *testing.T, maxAtomic int) *stepper {
	s := startStepper(t, maxAtomic)
	s.writeSchema(bannedGroupsSchema)
	s.write("document:a#viewer@group:staff#member", "document:a#banned@group:left#member")
	return s
}

// nestedGroups is a change that has no safe order.
func nestedGroups(n, idLength int) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf("group:staff#member@user:%0*d", idLength, i))
	}
	return append(lines, "group:left#member@group:staff#member")
}

func (s *stepper) fails(err error, code codes.Code, text string) {
	s.Helper()
	if status.Code(err) != code || !strings.Contains(fmt.Sprint(err), text) {
		s.Fatalf("got %v, want %s with %q", err, code, text)
	}
}

func (s *stepper) checkError(permission string) error {
	r := relationship(s, "document:a#"+permission+"@user:0")
	_, err := s.permissions.CheckPermission(s.Context(), &v1.CheckPermissionRequest{Consistency: fullyConsistent, Resource: r.Resource, Permission: r.Relation, Subject: r.Subject})
	return err
}

func TestSuspension(t *testing.T) {
	for _, abandon := range []bool{false, true} {
		s, ctx, o, lines := startBannedGroups(t, 4), t.Context(), &pembav1.WriteBulkOptions{}, nestedGroups(20, 1)
		start := s.replica.Head()
		if s.fails(s.writeBulk(ctx, o, lines...), codes.FailedPrecondition, "--suspend"); s.replica.Head() != start {
			t.Fatal("the refused import wrote something")
		}
		s.fails(s.writeBulk(s.interrupted(suspending(ctx), 3), o, lines...), codes.Canceled, "")
		s.require(s.writeBulk(suspending(ctx), o, "document:b#owner@user:bo"))
		s.require(s.writeBulk(suspending(ctx), &pembav1.WriteBulkOptions{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{OptionalRelation: "owner"}}}))
		s.fails(s.checkError("view"), codes.FailedPrecondition, "document#view is suspended")
		s.require(s.checkError("edit"))
		suspended := s.readSchema()
		_, err := s.schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: bannedGroupsSchema})
		if s.fails(err, codes.FailedPrecondition, "--end-suspension"); abandon {
			_, err = s.schemas.WriteSchema(metadata.AppendToOutgoingContext(ctx, server.SuspendHeader, "end"), &v1.WriteSchemaRequest{Schema: suspended})
		} else {
			err = s.writeBulk(ctx, o, lines...)
		}
		s.require(err)
		_, err = s.schemas.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: suspended})
		s.fails(err, codes.FailedPrecondition, "read during a suspension")
		if s.mayView("document:a", "user:0") != abandon {
			t.Errorf("abandoned: %t, but the check says otherwise", abandon)
		}
	}
}

// TestAtomicPartExceedsCommand needs staged touches and deletes.
func TestAtomicPartExceedsCommand(t *testing.T) {
	s, lines := startBannedGroups(t, 10_000), nestedGroups(4500, 1000)
	s.write("group:left#member@user:bo")
	s.before(2, func(context.Context) { t.Error("the change was split") })
	s.require(s.writeBulk(t.Context(), &pembav1.WriteBulkOptions{}, append(lines, "-group:left#member@user:bo")...))
	if n := s.replica.StoreStats().Relationships; n != int64(2+len(lines)) {
		t.Errorf("%d relationships are stored", n)
	}
}

// TestOrderFollowsConcurrentWrites bans the first group while memberships are being imported.
func TestOrderFollowsConcurrentWrites(t *testing.T) {
	s := startStepper(t, 4)
	s.writeSchema(bannedGroupsSchema)
	s.write("document:a#viewer@group:staff#member")
	s.before(1, func(context.Context) {
		s.write("document:a#banned@group:left#member")
		s.before(2, func(context.Context) { t.Error("the memberships of one user were split") })
	})
	s.require(s.writeBulk(t.Context(), &pembav1.WriteBulkOptions{BatchSize: 1}, "group:staff#member@user:ana", "group:staff#member@user:bo", "group:left#member@user:bo"))
}

// TestPagesFollowConcurrentWrites grants access to a banned user between two pages of a delete.
func TestPagesFollowConcurrentWrites(t *testing.T) {
	s := startBannedGroups(t, 4)
	s.write("document:a#viewer@user:ana", "document:a#banned@user:bo", "document:a#banned@user:cy", "document:a#banned@user:di")
	request := &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}, OptionalLimit: 1, OptionalAllowPartialDeletions: true}
	for page := 0; s.left() > 0; page++ {
		r, err := s.permissions.DeleteRelationships(t.Context(), request)
		if s.require(err); page == 0 {
			s.write("document:a#viewer@user:bo")
		}
		if r.RelationshipsDeletedCount != 1 || s.mayView("document:a", "user:bo") {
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
		s.fails(s.writeBulk(t.Context(), o, "document:b#owner@user:bo"), codes.InvalidArgument, want)
	}
	if s.left() != 2 {
		t.Error("a refused stream wrote something")
	}
}

package spicedb_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

var acmeDocuments = &v1.RelationshipFilter{ResourceType: "document", OptionalResourceIdPrefix: "acme/"}

func withEncodedIDs(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, headers.EncodedIDs, "true")
}

// startTenant stores bans under plain ids, and the grants that they override under encoded ids.
func startTenant(t *testing.T) *servertest.Stepper {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(`definition user {}
definition document {
	relation parent: document
	relation viewer: user
	relation banned: user
	permission view = viewer - parent->banned
}`)
	for i := range 5 {
		s.Write(fmt.Sprintf("document:acme/%d#banned@user:bo", i),
			fmt.Sprintf("document:=_acme/%d=2epdf#parent@document:acme/%[1]d", i), fmt.Sprintf("document:=_acme/%d=2epdf#viewer@user:bo", i))
	}
	s.Write("document:acme2/a#viewer@user:ana", "document:=_acme2/a=2eb#viewer@user:ana")
	return s
}

func TestReadEncodedIDs(t *testing.T) {
	s := startTenant(t)
	pages := func(ctx context.Context, limit uint32) (all []string) {
		r := &v1.ReadRelationshipsRequest{Consistency: servertest.FullyConsistent, RelationshipFilter: acmeDocuments, OptionalLimit: limit}
		for {
			page, _, err := s.Call(ctx, "ReadRelationships", r)
			s.Require(err)
			if len(page) == 0 {
				return all
			} else if len(page) > int(limit) || len(all) > 15 {
				t.Fatalf("a page of %d after %d, with the limit %d", len(page), len(all), limit)
			}
			for _, m := range page {
				found := m.(*v1.ReadRelationshipsResponse)
				all = append(all, found.Relationship.Resource.ObjectId+"#"+found.Relationship.Relation)
				r.OptionalCursor = found.AfterResultCursor
			}
		}
	}
	if literal := pages(t.Context(), 100); len(literal) != 5 {
		t.Errorf("without the header: %v", literal)
	}
	want := pages(withEncodedIDs(t.Context()), 100)
	for limit := range uint32(7) {
		if got := pages(withEncodedIDs(t.Context()), limit+1); len(got) != 15 || !slices.Equal(got, want) {
			t.Errorf("pages of %d: %v", limit+1, got)
		}
	}
	wrong := metadata.AppendToOutgoingContext(t.Context(), headers.EncodedIDs, "yes")
	_, _, err := s.Call(wrong, "ReadRelationships", &v1.ReadRelationshipsRequest{RelationshipFilter: acmeDocuments})
	s.Fails(err, codes.InvalidArgument, headers.EncodedIDs)
}

// TestEncodedIDsAreConfirmed covers the calls on which the console and the command line rely.
func TestEncodedIDsAreConfirmed(t *testing.T) {
	s := startTenant(t)
	last := s.Replica.Head() - 1 // the last write of the tenant
	undo := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: uint64(last)}}, Filter: acmeDocuments}
	for _, c := range []struct {
		method  string
		request proto.Message
		want    string // in the first response
	}{
		{v1.PermissionsService_ExportBulkRelationships_FullMethodName, &v1.ExportBulkRelationshipsRequest{Consistency: servertest.FullyConsistent, OptionalRelationshipFilter: acmeDocuments}, "=_acme/"},
		{v1.WatchService_Watch_FullMethodName, &v1.WatchRequest{OptionalStartCursor: &v1.ZedToken{Token: s.Replica.Token(last - 1)}, OptionalRelationshipFilters: []*v1.RelationshipFilter{acmeDocuments}}, "=_acme/"},
		{pembav1.ChangeService_ListChanges_FullMethodName, &pembav1.ListChangesRequest{Filter: acmeDocuments, Examples: 3}, "=_acme/"},
		{pembav1.ChangeService_PlanUndo_FullMethodName, &pembav1.PlanUndoRequest{Selection: undo}, "=_acme/"},
		{pembav1.AccessService_CompareAccess_FullMethodName, &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Undo{Undo: undo}}, ""},
		{pembav1.AccessService_CompareAccess_FullMethodName, &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Write{Write: &pembav1.ProposedWrite{Deletes: []*v1.RelationshipFilter{acmeDocuments}}}}, ""},
		{pembav1.ChangeService_Undo_FullMethodName, &pembav1.UndoRequest{Selection: undo}, ""},
	} {
		stream, err := s.Conn.NewStream(withEncodedIDs(t.Context()), &grpc.StreamDesc{ServerStreams: true}, c.method)
		s.Require(err)
		s.Require(stream.SendMsg(c.request))
		s.Require(stream.CloseSend())
		var response emptypb.Empty // keeps the fields as bytes
		s.Require(stream.RecvMsg(&response))
		header, err := stream.Header()
		s.Require(err)
		if len(header.Get(headers.EncodedIDs)) == 0 || !strings.Contains(string(response.ProtoReflect().GetUnknown()), c.want) {
			t.Errorf("%s ignores the header: %v", c.method, header)
		}
	}
}

// TestDeleteEncodedIDs deletes both spellings in several transactions, none of which may lift a ban.
func TestDeleteEncodedIDs(t *testing.T) {
	for _, limit := range []uint32{0, 2} {
		s := startTenant(t)
		first := s.Replica.Head()
		r := &v1.DeleteRelationshipsRequest{RelationshipFilter: acmeDocuments, OptionalLimit: limit, OptionalAllowPartialDeletions: limit > 0}
		var deleted uint64
		for more := true; more; {
			resp, err := s.Permissions.DeleteRelationships(withEncodedIDs(t.Context()), r)
			s.Require(err)
			deleted += resp.RelationshipsDeletedCount
			more = resp.DeletionProgress == v1.DeleteRelationshipsResponse_DELETION_PROGRESS_PARTIAL
		}
		if deleted != 15 || s.CountDocuments() != 2 || s.Replica.Head() < first+2 {
			t.Fatalf("limit %d: %d deleted in %d transactions, and %d left", limit, deleted, s.Replica.Head()-first, s.CountDocuments())
		}
		for rev := first; rev <= s.Replica.Head(); rev++ {
			at := &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: s.Replica.Token(rev)}}}
			found, _, err := s.Call(t.Context(), "LookupResources", &v1.LookupResourcesRequest{
				Consistency: at, ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(t, "user:bo"),
			})
			if err != nil || len(found) > 0 {
				t.Errorf("limit %d: at revision %d, the banned user views %v: %v", limit, rev, found, err)
			}
		}
	}
}

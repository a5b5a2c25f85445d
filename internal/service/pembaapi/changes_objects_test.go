package pembaapi_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const inheritedBansSchema = `definition user {}
definition group { relation member: user | group#member }
definition document {
	relation parent: document
	relation viewer: user | group#member
	relation banned: user | group#member
	permission barred = banned + parent->barred
	permission view = (viewer + parent->view) - barred
}`

// startInheritedBans has a tenant in service, and transactions of at most maxAtomic updates.
func startInheritedBans(t *testing.T, maxAtomic int) *servertest.Stepper {
	s := servertest.StartStepper(t, maxAtomic)
	s.WriteSchema(inheritedBansSchema)
	s.Write("document:old1#parent@document:old0", "document:old0#viewer@group:staff#member", "document:old1#banned@group:left#member",
		"document:old0#viewer@user:ana", "document:old1#banned@user:eve", "group:left#member@user:eve")
	return s
}

// chain returns the links of documents 1 to n, each in the one before. The deepest comes first.
func chain(n int) (lines []string) {
	for i := n; i > 0; i-- {
		lines = append(lines, fmt.Sprintf("document:new%d#parent@document:new%d", i, i-1))
	}
	return lines
}

// deleteInPages runs the delete loop of SpiceDB's clients, and returns the size of each page.
func deleteInPages(ctx context.Context, s *servertest.Stepper, f *v1.RelationshipFilter, limit uint32) (pages []uint64, _ error) {
	for {
		r, err := s.Permissions.DeleteRelationships(ctx, &v1.DeleteRelationshipsRequest{RelationshipFilter: f, OptionalLimit: limit, OptionalAllowPartialDeletions: true})
		pages = append(pages, r.GetRelationshipsDeletedCount())
		if r.GetDeletionProgress() != v1.DeleteRelationshipsResponse_DELETION_PROGRESS_PARTIAL {
			return pages, err
		}
	}
}

func TestTenantIsImportedInService(t *testing.T) {
	s := startInheritedBans(t, 4)
	var observe func(context.Context)
	observe = func(context.Context) {
		if s.MayView("document:new12", "user:eve") || !s.MayView("document:old1", "user:ana") {
			t.Errorf("revision %d grants too much or too little", s.Replica.Head())
		}
		beforeTransaction(s, 1, observe)
	}
	beforeTransaction(s, 1, observe)
	lines := append(chain(12), "document:new6#viewer@user:eve", "document:new0#banned@user:eve", "document:new0#viewer@user:bo")
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{BatchSize: 2}, lines...))
	if !s.MayView("document:new12", "user:bo") {
		t.Error("the new tenant has no access")
	}
}

// SpiceDB's clients take a short page for the last, and expect no refusal.
func TestPagesHaveTheirLimit(t *testing.T) {
	staff := &v1.RelationshipFilter{ResourceType: "group", OptionalResourceId: "staff"}
	for name, c := range map[string]struct {
		banned    bool // the group is both granted and banned
		maxAtomic int
	}{
		"viewers":              {maxAtomic: 4},
		"indivisible":          {banned: true, maxAtomic: 100},
		"without a safe order": {banned: true, maxAtomic: 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := startInheritedBans(t, c.maxAtomic)
			s.Write("group:staff#member@group:field#member")
			for i := range 10 {
				s.Write(fmt.Sprintf("group:staff#member@user:%d", i))
			}
			if c.banned {
				s.Write("document:secret#banned@group:staff#member")
			}
			pages, err := deleteInPages(t.Context(), s, staff, 2)
			s.Require(err)
			if !slices.Equal(pages, []uint64{2, 2, 2, 2, 2, 1}) || s.MayView("document:old0", "user:7") {
				t.Errorf("pages of %v; want full ones before the last, and no access afterwards", pages)
			}
		})
	}
}

// A concurrent write makes one document inherit from two new ones. In the order of the import, the
// one that grants would be written before the one that bans.
func TestUnitsFollowConcurrentLinks(t *testing.T) {
	s := startInheritedBans(t, 4)
	var observe func(context.Context)
	observe = func(context.Context) {
		if s.MayView("document:shared", "user:cy") {
			t.Errorf("revision %d lifts the ban", s.Replica.Head())
		}
		beforeTransaction(s, 1, observe)
	}
	beforeTransaction(s, 1, func(context.Context) {
		s.Write("document:shared#parent@document:grants", "document:shared#parent@document:bans")
		beforeTransaction(s, 1, observe)
	})
	lines := append(chain(8), "document:grants#viewer@user:cy", "document:bans#banned@user:cy")
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{BatchSize: 1}, lines...))
}

// Pemba's clients send a new idempotency key with each page.
func TestKeyedPagesAreRepeatable(t *testing.T) {
	s := startInheritedBans(t, 4)
	s.Write(chain(4)...)
	s.Write(chain(8)[:4]...)
	request := &v1.DeleteRelationshipsRequest{
		RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document", OptionalResourceIdPrefix: "new"}, OptionalLimit: 2, OptionalAllowPartialDeletions: true,
	}
	for page := range 4 {
		ctx := metadata.AppendToOutgoingContext(t.Context(), headers.IdempotencyKey, fmt.Sprint(page))
		before := s.CountDocuments()
		first, err := s.Permissions.DeleteRelationships(ctx, request)
		s.Require(err)
		again, err := s.Permissions.DeleteRelationships(ctx, request)
		s.Require(err)
		same := again.RelationshipsDeletedCount == first.RelationshipsDeletedCount && again.DeletionProgress == first.DeletionProgress
		if !same || first.RelationshipsDeletedCount != 2 || s.CountDocuments() != before-2 {
			t.Fatalf("page %d left %d of %d: %v, and repeated: %v", page, s.CountDocuments(), before, first, again)
		}
	}
}

func TestSuspendedChangeCanBeUndone(t *testing.T) {
	s := startBannedGroups(t, 4)
	start := s.Replica.Head()
	lines := nestedGroups(20, 1)
	slices.Reverse(lines) // so that the part which is written is entangled too
	s.Fails(writeBulk(interrupted(suspending(t.Context()), s, 4), s, &pembav1.WriteBulkOptions{BatchSize: 4}, lines...), codes.Canceled, "")
	undo := func(ctx context.Context) error {
		revisions := []*pembav1.RevisionRange{{First: uint64(start + 2), Last: uint64(s.Replica.Head())}} // after the suspension
		stream, err := pembav1.NewChangeServiceClient(s.Conn).Undo(ctx, &pembav1.UndoRequest{Selection: &pembav1.UndoSelection{Revisions: revisions}})
		s.Require(err)
		_, err = servertest.Drain(stream)
		return err
	}
	s.Fails(undo(t.Context()), codes.FailedPrecondition, "To correct or undo that change, pass --suspend")
	s.Require(undo(suspending(t.Context())))
	s.Fails(checkError(s, "view"), codes.FailedPrecondition, "is suspended")
	if n := s.Replica.StoreStats().Relationships; n != 2 {
		t.Errorf("%d relationships remain", n)
	}
}

func keyed(ctx context.Context, key string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, headers.IdempotencyKey, key)
}

// A concurrent link makes the import plan again. Its repetition must change plans at the same
// point, wherever the first call was interrupted, or it would create a relationship twice.
func TestKeyedImportIsRepeatableAfterNewPlan(t *testing.T) {
	lines := append(chain(16), "document:grants#viewer@user:cy", "document:bans#banned@user:cy")
	for stop := 1; stop <= 5; stop++ {
		s := startInheritedBans(t, 4)
		ctx, cancel := context.WithCancel(keyed(t.Context(), "load"))
		beforeTransaction(s, 2, func(context.Context) {
			s.Write("document:shared#parent@document:grants", "document:shared#parent@document:bans")
			beforeTransaction(s, stop, func(call context.Context) {
				cancel()
				<-call.Done()
			})
		})
		_, err := s.Load(ctx, lines...)
		cancel()
		s.Fails(err, codes.Canceled, "")
		for range 2 {
			loaded, err := s.Load(keyed(t.Context(), "load"), lines...)
			s.Require(err)
			if int(loaded) != len(lines) {
				t.Errorf("stopped at step %d: the repetition reports %d of %d relationships", stop, loaded, len(lines))
			}
		}
	}
}

// A repetition must not continue in an order that relies on a suspension which has been ended.
func TestKeyedImportNeedsItsSuspensionAgain(t *testing.T) {
	s := startBannedGroups(t, 4)
	lines := nestedGroups(20, 1)
	ctx := keyed(t.Context(), "load")
	_, err := s.Load(interrupted(suspending(ctx), s, 4), lines...)
	s.Fails(err, codes.Canceled, "")
	end := metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "end")
	_, err = s.Schemas.WriteSchema(end, &v1.WriteSchemaRequest{Schema: bannedGroupsSchema})
	s.Require(err)
	_, err = s.Load(ctx, lines...)
	s.Fails(err, codes.FailedPrecondition, "--suspend")
	_, err = s.Load(suspending(ctx), lines...)
	s.Require(err)
	s.Require(checkError(s, "view"))
}

// The leader removes an expired relationship after the delete has listed it.
func TestOrderedDeleteCountsBesideExpiry(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(`use expiration
		definition user {}
		definition document {
			relation viewer: user | user with expiration
			relation banned: user
			permission view = viewer - banned
		}`)
	const expired = "document:a#viewer@user:gone[expiration:2020-01-01T00:00:00Z]"
	s.Write(expired, "document:a#viewer@user:ana", "document:a#viewer@user:bo", "document:a#banned@user:cy")
	beforeTransaction(s, 2, func(context.Context) { s.RemoveExpired(t, []string{expired}) })
	r, err := s.Permissions.DeleteRelationships(t.Context(), &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}})
	s.Require(err)
	if r.RelationshipsDeletedCount != 3 {
		t.Errorf("%d relationships are reported as deleted, want 3", r.RelationshipsDeletedCount)
	}
}

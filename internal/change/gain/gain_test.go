package gain_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func with(t *testing.T, header string) context.Context {
	return metadata.AppendToOutgoingContext(t.Context(), header, "true")
}

func ofEve() *v1.RelationshipFilter {
	return &v1.RelationshipFilter{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: "user", OptionalSubjectId: "eve"}}
}

var bannedFromPublic = []string{"folder:public#viewer@user:*", "folder:public#banned@user:eve"}

func TestPersonKeepsOnlyTheBanThatMatters(t *testing.T) {
	others := []string{"folder:private#viewer@user:eve", "folder:private#banned@user:eve"}
	s := startMain(t, nil, slices.Concat(bannedFromPublic, others)...)
	deleted, err := s.deleteObject(t.Context(), "user:eve")
	must(t, err)
	if kept := deleted.KeptBans; deleted.Deleted != 2 || kept.GetCount() != 1 || kept.Examples[0].Resource.ObjectId != "public" {
		t.Errorf("the response is %v", deleted)
	}
	s.expect(bannedFromPublic...)

	var header metadata.MD
	_, err = s.client.WriteTransaction(t.Context(), &pembav1.WriteTransactionRequest{Deletes: []*v1.RelationshipFilter{ofEve()}}, grpc.Header(&header))
	must(t, err)
	if got := header.Get(headers.KeptBans); !slices.Equal(got, []string{"1"}) {
		t.Errorf("the header is %q", got)
	}
	_, err = s.deleteObject(with(t, headers.AllowGain), "user:eve")
	must(t, err)
	s.expect("folder:public#viewer@user:*")
}

func TestFilterThatNamesABanDeletesIt(t *testing.T) {
	s := startMain(t, nil, bannedFromPublic...)
	must(t, s.deleteMatching(t.Context(), &v1.RelationshipFilter{ResourceType: "folder", OptionalRelation: "banned"}))
	s.expect("folder:public#viewer@user:*")
}

func TestSpiceDBsDeleteIsNotReviewed(t *testing.T) {
	stays := []string{"folder:public#viewer@user:*", "folder:public#banned@team:temps#member"}
	for _, f := range []*v1.RelationshipFilter{ofEve(), {ResourceType: "team"}} {
		for _, request := range []*v1.DeleteRelationshipsRequest{{}, {OptionalLimit: 5}, {OptionalLimit: 5, OptionalAllowPartialDeletions: true}} {
			s := startMain(t, nil, append(stays, "team:temps#member@user:eve")...)
			request.RelationshipFilter = f
			_, err := s.Permissions.DeleteRelationships(t.Context(), request)
			must(t, err)
			s.expect(stays...)
		}
	}
}

func TestTeamThatGrantsAndBans(t *testing.T) {
	stays := []string{"team:temps#member@user:eve", "folder:public#viewer@user:*", "folder:public#banned@team:temps#member", "folder:rota#viewer@team:temps#member"}
	all := append([]string{"folder:own#viewer@user:eve"}, stays...)
	s := startMain(t, nil, all...)
	_, err := s.deleteObject(t.Context(), "team:temps")
	fails(t, err, "WOULD_GRANT", "user:eve the permission view on folder:public", "--allow-gain")
	_, err = s.client.WriteTransaction(t.Context(), &pembav1.WriteTransactionRequest{Deletes: []*v1.RelationshipFilter{ofEve()}})
	fails(t, err, "WOULD_GRANT", "nothing was written")
	s.expect(all...)

	_, err = s.deleteObject(t.Context(), "user:eve")
	fails(t, err, "INCOMPLETE", "user:eve the permission view on folder:public", "Ban the subject directly",
		"cause=lifted_ban", "subject=user:eve", "permission=view", "resource=folder:public", "relationships_deleted_count=2")
	s.expect(stays[1:]...)

	s.Write(stays[0], "folder:public#banned@user:eve")
	_, err = s.deleteObject(t.Context(), "user:eve")
	must(t, err)
	s.expect(append(stays[1:], "folder:public#banned@user:eve")...)
}

// The revoked membership has covered the direct ban, which must stay in its place.
func TestRevocationKeepsOtherBans(t *testing.T) {
	stays := []string{
		"folder:a#viewer@user:*", "folder:a#banned@user:eve", "folder:a#banned@team:temps#member",
		"folder:b#viewer@user:*", "folder:b#banned@team:temps#member", "folder:rota#viewer@team:temps#member",
		"folder:c#viewer@user:*", "folder:c#banned@team:spam#member", "team:spam#member@user:eve",
	}
	s := startMain(t, nil, append(stays, "team:temps#member@user:eve")...)
	_, err := s.deleteObject(t.Context(), "user:eve")
	fails(t, err, "INCOMPLETE", "view on folder:b")
	s.expect(stays...)
}

func TestLiftedBanFailsARemovalAndARetry(t *testing.T) {
	const membership = "team:temps#member@user:eve"
	stays := []string{"team:temps#org@org:acme", "folder:public#viewer@user:*", "folder:public#banned@team:temps#member", "folder:rota#viewer@team:temps#member"}
	s := startMain(t, nil, append(stays, membership)...)
	acme := s.cascade("org:acme", tenantRelations...)
	plans, err := s.client.DeleteWithin(t.Context(), &pembav1.DeleteWithinRequest{Membership: &pembav1.Membership{Member: servertest.Object(t, "user:eve"), Within: acme}, DryRun: true})
	must(t, err)
	planned, err := plans.Recv()
	if err != nil || !strings.Contains(planned.GetPlan().GetMember().GetIncomplete(), "view on folder:public") {
		t.Errorf("the dry run returns %v (%v)", planned, err)
	}
	fails(t, s.remove(with(t, headers.AllowRemaining), "user:eve", acme), "INCOMPLETE", "view on folder:public")
	s.expect(stays...)
	s.Write(membership)
	must(t, s.remove(with(t, headers.AllowGain), "user:eve", acme))

	s.Write(membership)
	for range 2 {
		_, err := s.client.DeleteObject(t.Context(), &pembav1.DeleteObjectRequest{Object: servertest.Object(t, "user:eve"), IdempotencyKey: "first"})
		fails(t, err, "INCOMPLETE", "view on folder:public")
		s.expect(stays...)
	}
}

func TestFilterOfOnlyABanIsRefused(t *testing.T) {
	s := startMain(t, nil, append(bannedFromPublic, "folder:public#viewer@user:eve")...)
	pair := ofEve()
	pair.ResourceType = "folder"
	pair.OptionalResourceId = "public"
	must(t, s.deleteMatching(t.Context(), pair)) // it revokes her grant
	fails(t, s.deleteMatching(t.Context(), pair), "WOULD_GRANT", "view on folder:public", "--allow-gain")
	s.expect(bannedFromPublic...)
}

func TestRemovalIgnoresThePlatformsMembers(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(`definition user {}
		definition platform {
			relation member: user
			relation admin: user
		}
		definition org {
			relation platform: platform
			relation member: user
			permission platform_member = platform->member
			permission neighbor = platform->member
			permission delete = platform->admin
		}
		definition project {
			relation org: org
			permission join = org->member & org->neighbor
		}`)
	h.Write("org:acme#platform@platform:main", "project:x#org@org:acme", "org:acme#member@user:eve", "org:acme#member@user:root",
		"platform:main#member@user:eve", "platform:main#admin@user:root")
	s := &mainSchema{h, pembav1.NewTransactionServiceClient(h.Conn)}
	must(t, s.remove(t.Context(), "user:eve", s.cascade("org:acme", "project#org")))
	fails(t, s.remove(t.Context(), "user:root", s.cascade("org:acme", "project#org")), "INCOMPLETE", "delete on org:acme")
}

func TestSharedFolder(t *testing.T) {
	globex := []string{"folder:shared#org@org:globex", "org:globex#member@user:eve", "org:globex#member@user:bo"}
	all := append([]string{"folder:shared#org@org:acme", "org:acme#banned@user:eve"}, globex...)
	s := startMain(t, nil, all...)
	acme := s.cascade("org:acme", tenantRelations...)

	s.Write("org:acme#member@user:bo")
	must(t, s.remove(t.Context(), "user:bo", acme)) // he keeps the folder through his other tenant
	s.expect(all...)

	s.Write("folder:shared#viewer@user:cy")
	fails(t, s.remove(t.Context(), "user:cy", acme), "INCOMPLETE", "view on folder:shared", "--allow-remaining")
	must(t, s.remove(with(t, headers.AllowRemaining), "user:cy", acme))

	fails(t, s.deleteCascade(t.Context(), acme), "WOULD_GRANT", "user:eve the permission view on folder:shared")
	s.expect(append(all, "folder:shared#viewer@user:cy")...)
	must(t, s.deleteCascade(with(t, headers.AllowGain), acme))
	s.expect(append(globex, "folder:shared#viewer@user:cy")...)
}

func TestRemovalFailsForWhatItCannotReach(t *testing.T) {
	s := startMain(t, nil, "org:acme#member@user:eve", "folder:top#org@org:acme", "folder:sub#parent@folder:top", "folder:sub#viewer@user:eve")
	fails(t, s.remove(t.Context(), "user:eve", s.cascade("org:acne", tenantRelations...)), "INCOMPLETE", "spelling")
	fails(t, s.remove(t.Context(), "user:eve", s.cascade("org:acme", "folder#org")), "INCOMPLETE", "--cascade folder#parent")
	must(t, s.remove(t.Context(), "user:eve", s.cascade("org:acme", tenantRelations...)))
	s.Write("folder:loose#viewer@user:eve")
	fails(t, s.remove(t.Context(), "user:eve", s.cascade("org:acme", tenantRelations...)), "INCOMPLETE", "folder:loose", "belong to no tenant")
}

func TestTooLargeComparisonStillDeletesGrants(t *testing.T) {
	stays := []string{"folder:public#viewer@user:*", "folder:public#banned@team:temps#member", "team:temps#member@user:eve"}
	for i := range 50 {
		stays = append(stays, fmt.Sprintf("team:temps#member@team:%d#member", i), fmt.Sprintf("team:%d#member@user:%[1]d", i))
	}
	s := startMain(t, func(c *server.Config) { c.Limits.Engine.Reads = 1 }, append(stays, "folder:own#viewer@user:eve")...)
	_, err := s.deleteObject(t.Context(), "user:eve")
	fails(t, err, "NOT_COMPARED", "--allow-gain")
	s.expect(stays...)
	_, err = s.deleteObject(with(t, headers.AllowGain), "user:eve")
	must(t, err)
	s.expect(without(stays, "team:temps#member@user:eve")...)
}

func TestScopedKeyLearnsNoNames(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "one types=user,one/* writes=one/*")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", `definition user {}
		definition one/team { relation member: user }
		definition marker/doc {
			relation marker_viewer: user:* | one/team#member
			relation marker_banned: one/team#member
			permission marker_view = marker_viewer - marker_banned
		}`))
	s.Change("root", "one/team:temps#member@user:eve", "marker/doc:marker#marker_viewer@user:*", "marker/doc:marker#marker_banned@one/team:temps#member",
		"marker/doc:marker2#marker_viewer@one/team:temps#member")
	for _, c := range [][2]string{
		{``, "WOULD_GRANT"},
		{`optional_subject_filter { subject_type: "user" optional_subject_id: "eve" }`, "INCOMPLETE"},
	} {
		filter, reason := c[0], c[1]
		_, err := s.Ask("one", "TransactionService/DeleteMatching", `delete { relationship_filter { resource_type: "one/team" `+filter+` } }`)
		fails(t, err, reason, "outside the scope of this key")
		if text := servertest.PrintError(t, err); strings.Contains(text, "marker") {
			t.Errorf("the key learns %s", text)
		}
	}
	check := s.Must("root", "PermissionsService/CheckPermission", "consistency { fully_consistent: true } resource `marker/doc:marker2` permission: 'marker_view' subject `user:eve`")
	if got := check[0].(*v1.CheckPermissionResponse).Permissionship; got != v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION {
		t.Errorf("the check returns %s", got)
	}
}

// A retry has the first call's result, although the same delete would now be refused.
func TestRetryIsNotReviewedAgain(t *testing.T) {
	s := startMain(t, nil, "team:temps#member@user:eve")
	request := &pembav1.DeleteObjectRequest{Object: servertest.Object(t, "team:temps"), IdempotencyKey: "first"}
	first, err := s.client.DeleteObject(t.Context(), request)
	must(t, err)
	later := []string{"team:temps#member@user:eve", "folder:public#viewer@user:*", "folder:public#banned@team:temps#member"}
	s.Write(later...)
	second, err := s.client.DeleteObject(t.Context(), request)
	must(t, err)
	if second.DeletedAt.Token != first.DeletedAt.Token {
		t.Errorf("the retry returns %v, and the first call %v", second, first)
	}
	s.expect(later...)
}

// A retry of a delete that has kept a ban deletes neither that nor a later grant.
func TestRetryAfterAKeptBan(t *testing.T) {
	for name, call := range map[string]func(s *mainSchema) error{
		"object": func(s *mainSchema) error {
			_, err := s.client.DeleteObject(s.Context(), &pembav1.DeleteObjectRequest{Object: servertest.Object(s, "user:eve"), IdempotencyKey: "first"})
			return err
		},
		"filter": func(s *mainSchema) error {
			ctx := metadata.AppendToOutgoingContext(s.Context(), headers.IdempotencyKey, "first")
			return s.deleteMatching(ctx, ofEve())
		},
		"transaction": func(s *mainSchema) error {
			_, err := s.client.WriteTransaction(s.Context(), &pembav1.WriteTransactionRequest{Deletes: []*v1.RelationshipFilter{ofEve()}, IdempotencyKey: "first"})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startMain(t, nil, append(bannedFromPublic, "folder:old#viewer@user:eve")...)
			must(t, call(s))
			s.expect(bannedFromPublic...)
			s.Write("folder:new#viewer@user:eve")
			must(t, call(s))
			s.expect(append(bannedFromPublic, "folder:new#viewer@user:eve")...)
		})
	}
}

// A caller that was told of a refusal relies on it: no late copy of the call may delete.
func TestRefusalIsFinalUnderItsKey(t *testing.T) {
	const member = "org:acme#member@user:ana"
	grants := []string{"folder:a#viewer@user:eve", "folder:b#viewer@user:eve"}
	ofOrg := &v1.RelationshipFilter{ResourceType: "org"}
	guard := &pembav1.PermissionGuard{
		Requirement: pembav1.PermissionGuard_REQUIREMENT_MUST_HOLD, Permission: "access",
		Resource: servertest.Object(t, "org:acme"), Subject: &v1.SubjectReference{Object: servertest.Object(t, "user:ana")},
	}
	transact := func(request *pembav1.WriteTransactionRequest) func(*mainSchema, string) error {
		return func(s *mainSchema, key string) error {
			request.Deletes = []*v1.RelationshipFilter{ofEve()}
			request.IdempotencyKey = key
			_, err := s.client.WriteTransaction(s.Context(), request)
			return err
		}
	}
	for name, call := range map[string]func(s *mainSchema, key string) error{
		"precondition": transact(&pembav1.WriteTransactionRequest{Preconditions: []*v1.Precondition{{Operation: v1.Precondition_OPERATION_MUST_MATCH, Filter: ofOrg}}}),
		"guard":        transact(&pembav1.WriteTransactionRequest{Guards: []*pembav1.PermissionGuard{guard}}),
		"limit": func(s *mainSchema, key string) error {
			_, err := s.client.DeleteObject(s.Context(), &pembav1.DeleteObjectRequest{Object: servertest.Object(s, "user:eve"), IdempotencyKey: key})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startMain(t, func(c *server.Config) { c.Limits.Delete = 1 }, grants...)
			refusal := call(s, "first")
			s.Write(member)
			s.drop(grants[1:])
			if err := call(s, "first"); refusal == nil || err == nil || err.Error() != refusal.Error() {
				t.Errorf("the call returns %v, and its copy %v", refusal, err)
			}
			s.expect(grants[0], member)
			must(t, call(s, "second"))
			s.expect(member)
		})
	}
}

func TestRetriedReplacementReportsItsGain(t *testing.T) {
	s := newStore(t, servertest.Start(t, nil))
	s.add([]string{"folder:public#viewer@user:*", "folder:public#banned@team:temps#member", "folder:rota#viewer@team:temps#member", "team:temps#member@user:eve"})
	ctx := metadata.AppendToOutgoingContext(t.Context(), headers.IdempotencyKey, "first")
	request := &pembav1.ReplaceTuplesRequest{StoreId: s.id, Filters: []*pembav1.TupleFilter{{User: new("user:eve")}}, AllowEmpty: true}
	for range 2 {
		_, err := s.client.ReplaceTuples(ctx, request)
		fails(t, err, "INCOMPLETE", "view on folder:public")
	}
}

func TestExportFailsForAForgottenRelation(t *testing.T) {
	s := startMain(t, nil, "folder:top#org@org:acme", "folder:sub#parent@folder:top", "folder:sub#viewer@team:readers#member", "team:readers#member@user:eve")
	export := func(ctx context.Context, c *pembav1.Cascade) (relationships int, _ error) {
		stream, err := s.client.ReadCascade(ctx, &pembav1.ReadCascadeRequest{Cascade: c, Consistency: servertest.FullyConsistent})
		must(t, err)
		pages, err := servertest.Drain(stream)
		for _, page := range pages {
			relationships += len(page.Relationships)
		}
		return relationships, err
	}
	whole := s.cascade("org:acme", "folder#org", "folder#parent")
	for advice, c := range map[string]*pembav1.Cascade{
		"spelling":                s.cascade("org:acne", "folder#org"),
		"--cascade folder#parent": s.cascade("org:acme", "folder#org"),
		"--owns folder#viewer":    whole,
	} {
		n, err := export(t.Context(), c)
		fails(t, err, "INCOMPLETE", advice, "--allow-remaining")
		if n > 0 {
			t.Errorf("%v has sent %d relationships before it failed", c, n)
		}
		_, err = export(with(t, headers.AllowRemaining), c)
		must(t, err)
	}
	s.Write("team:readers#org@org:acme")
	n, err := export(t.Context(), s.cascade("org:acme", tenantRelations...))
	if err != nil || n != len(s.stored()) {
		t.Errorf("the whole export has %d relationships (%v)", n, err)
	}
}

// The check is conditional before and after the delete, but would no longer depend on the ban.
func TestConditionalBanOverAConditionalGrant(t *testing.T) {
	all := []string{"folder:top#banned@user:eve[abroad]", "folder:sub#parent@folder:top", "folder:sub#viewer@user:eve[by_day]"}
	s := startMain(t, nil, all...)
	_, err := s.deleteObject(t.Context(), "folder:top")
	fails(t, err, "WOULD_GRANT", "user:eve the permission view on folder:sub")
	s.expect(all...)
}

// The sizes select each way to find the resources on which a person may gain.
func TestBanAmongManyFolders(t *testing.T) {
	for _, size := range []struct{ hers, elsewhere int }{{3, 2100}, {600, 2100}, {600, 10}} {
		s := startMain(t, nil, "folder:hers2#viewer@user:*", "org:acme#banned@user:eve", "org:acme#member@user:eve", "org:acme#banned@user:bo")
		var others []string
		for i := range size.hers {
			others = append(others, fmt.Sprintf("folder:hers%d#org@org:acme", i))
		}
		for i := range size.elsewhere {
			others = append(others, fmt.Sprintf("folder:elsewhere%d#viewer@user:*", i))
		}
		for part := range slices.Chunk(others, 500) {
			s.Write(part...)
		}
		deleted, err := s.deleteObject(t.Context(), "user:eve")
		if err != nil || deleted.KeptBans.GetCount() != 1 {
			t.Errorf("%v with a public folder: %v (%v)", size, deleted, err)
		}
		_, err = s.Permissions.DeleteRelationships(t.Context(), &v1.DeleteRelationshipsRequest{
			RelationshipFilter: &v1.RelationshipFilter{ResourceType: "folder", OptionalResourceId: "hers2", OptionalRelation: "viewer"},
		})
		must(t, err)
		deleted, err = s.deleteObject(t.Context(), "user:bo")
		if err != nil || deleted.Deleted != 1 {
			t.Errorf("%v without one: %v (%v)", size, deleted, err)
		}
	}
}

package server_test

import (
	"fmt"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestStaleSource(t *testing.T) {
	h := startForTokens(t, time.Minute, nil)
	h.WriteSchema(`definition user {}
definition group { relation member: user }
definition doc {
	relation editor: user
	relation banned: group
	permission view = editor - banned->member
}`)
	h.Write("doc:a#editor@user:ana")
	var version uint64
	round := func(limit time.Duration) {
		version = h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, fmt.Sprintf(
			`"id": "1", "owns": ["group#member@user"], "max_staleness": %d, "position": {"time": %q}`, limit, h.Clock.Now().Format(time.RFC3339))))
	}
	sets := pembav1.NewPermissionSetsServiceClient(h.Conn)
	follow := func(permission string) []*pembav1.FollowedPermission {
		return []*pembav1.FollowedPermission{{ResourceType: "doc", Permission: permission, SubjectType: "user"}}
	}
	list := func(permission string, headers ...string) codes.Code {
		stream, err := sets.ListRows(metadata.AppendToOutgoingContext(t.Context(), headers...), &pembav1.ListRowsRequest{Follow: follow(permission)})
		if err == nil {
			_, err = stream.Recv()
		}
		return status.Code(err)
	}
	expect := func(permission string, stale bool) {
		t.Helper()
		code, setsCode, text := codes.OK, codes.OK, ""
		if stale {
			code, setsCode, text = codes.FailedPrecondition, codes.Unavailable, "is stale"
		}
		set := "resource `doc:a` permission: '" + permission + "' "
		check := set + "subject `user:ana`"
		h.Replies(code, text, "CheckPermission", check)
		h.Replies(code, text, "CheckBulkPermissions", "items {"+check+"}")
		h.Replies(code, text, "ExpandPermissionTree", set)
		h.Replies(code, text, "LookupSubjects", set+"subject_object_type: 'user'")
		h.Replies(code, text, "LookupResources", "resource_object_type: 'doc' permission: '"+permission+"' subject `user:ana`")
		h.Replies(code, text, "LookupResourcesWhere", "resource_object_type: 'doc' permission: 'editor' subject `user:ana` where { relation: '"+permission+"' subject `user:ana` }")
		h.Replies(code, text, "WriteTransaction", "guards { requirement: REQUIREMENT_MUST_HOLD "+check+"} "+updateText(t, "TOUCH", "doc:b#editor@user:bo"))
		if got := list(permission); got != setsCode {
			t.Errorf("rows of %s: got %v, want %v", permission, got, setsCode)
		}
	}

	round(0)
	h.Clock.Set(servertest.StartOfTime.Add(time.Minute))
	expect("view", false)
	for permission, depends := range map[string]bool{"view": true, "editor": false} {
		r, err := sets.ReadFollowed(t.Context(), &pembav1.ReadFollowedRequest{UpstreamOf: follow(permission)})
		if err != nil || r.GetUpstream().GetCurrentAsOf().AsTime().Equal(servertest.StartOfTime) != depends {
			t.Errorf("upstream of %s: %v, %v", permission, r, err)
		}
	}

	round(30 * time.Second)
	expect("view", false)
	h.Clock.Set(servertest.StartOfTime.Add(2 * time.Minute))
	expect("view", true)
	expect("editor", false)
	h.Replies(codes.OK, "ana", "ExportBulkRelationships", "")
	if got := list("view", headers.ImportVerify, "true"); got != codes.OK {
		t.Errorf("rows for sync: %v", got)
	}
	r := servertest.FromRelationship(t, servertest.Viewer("a", "ana"))
	_, err := v1.NewPermissionsServiceClient(h.Conn).CheckPermission(metadata.AppendToOutgoingContext(t.Context(), headers.ImportVerify, "true"),
		&v1.CheckPermissionRequest{Resource: &v1.ObjectReference{ObjectType: "doc", ObjectId: "a"}, Permission: "view", Subject: r.Subject})
	if status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a check with the header of verify: %v", err)
	}

	round(30 * time.Second)
	expect("view", false)
}

func TestSourceLimitCountsFromRevocations(t *testing.T) {
	h := startForTokens(t, time.Minute, nil)
	h.WriteSchema("definition user {}\ndefinition group { relation member: user }")
	h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", 0, fmt.Sprintf(
		`"id": "1", "owns": ["group#member@user"], "max_staleness": %d, "created": "2000-01-01T00:00:00Z", "revoked": %q`,
		time.Minute, h.Clock.Now().Format(time.RFC3339))))
	const check = "resource `group:a` permission: 'member' subject `user:ana`"
	h.Replies(codes.OK, "", "CheckPermission", check)
	h.Clock.Set(servertest.StartOfTime.Add(2 * time.Minute))
	h.Replies(codes.FailedPrecondition, "pemba source follow app", "CheckPermission", check)
}

func TestOnlyDefaultImportLimitLapses(t *testing.T) {
	for origin, afterWrite := range map[string]codes.Code{"default": codes.OK, "chosen": codes.FailedPrecondition} {
		h := startForTokens(t, time.Minute, nil)
		h.WriteSchema("definition user {}\ndefinition group { relation member: user }")
		progress := servertest.SourceRequest(t, "app", 0,
			fmt.Sprintf(`"following": true, "current_as_of": "2000-01-01T00:00:00Z", "max_staleness_seconds": 3600, "max_staleness_origin": %q`, origin))
		progress.DocumentUpdates[0].Key = importstate.Key
		h.Transact(t.Context(), codes.OK, progress)
		const check = "resource `group:a` permission: 'member' subject `user:ana`"
		h.Replies(codes.FailedPrecondition, "--finish", "CheckPermission", check)
		h.Write("group:a#member@user:ana")
		h.Replies(afterWrite, "", "CheckPermission", check)
	}
}

func TestEveryRPCOnAStaleSource(t *testing.T) {
	s := servertest.StartCrossing(t)
	outdate(t, s, false, "is stale", func() {
		s.Transact(servertest.As(s.Ctx, "root"), codes.OK, servertest.SourceRequest(t, "app", 0,
			`"id": "1", "owns": ["one/doc#editor@user"], "max_staleness": 1000000000, "created": "2020-01-01T00:00:00Z"`))
	})
}

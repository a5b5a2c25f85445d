package spicedb_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestWatchPermissions keeps the answers of a random world by the changes that are sent:
// they are those of checks.
func TestWatchPermissions(t *testing.T) {
	for _, permission := range []string{"read", "guarded"} {
		t.Run(permission, func(t *testing.T) { watchPermission(t, permission) })
	}
}

func watchPermission(t *testing.T, permission string) {
	h, w := startSets(t, &pembav1.FollowedPermission{ResourceType: "document", Permission: permission, SubjectType: "user"})
	for range 25 {
		h.Write(w.guard())
	}
	type question struct{ document, user string }
	checked := func(token string) map[question]v1.CheckPermissionResponse_Permissionship {
		all := map[question]v1.CheckPermissionResponse_Permissionship{}
		checkedPairs(h, token, permission, func(document, user string, state v1.CheckPermissionResponse_Permissionship) {
			if state != v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION {
				all[question{document, user}] = state
			}
		})
		return all
	}
	began := h.Write(w.relationship())
	answers := checked(began)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	//lint:ignore SA1019 its clients have not all moved on
	watch, err := materialize.NewWatchPermissionsServiceClient(h.Conn).WatchPermissions(ctx, &materialize.WatchPermissionsRequest{
		Permissions: []*materialize.WatchedPermission{{ResourceType: "document", Permission: permission, SubjectType: "user"}}, OptionalStartingAfter: &v1.ZedToken{Token: began},
	})
	if err != nil {
		t.Fatal(err)
	}
	changes := 0
	for range 60 {
		want := w.change(h)
		for done := false; !done; {
			resp, err := watch.Recv()
			if err != nil {
				t.Fatal(err)
			}
			c := resp.GetChange()
			if c == nil {
				done = h.Revision(resp.GetCompletedRevision().GetToken()) >= h.Revision(want)
				continue
			}
			changes++
			q := question{c.Resource.ObjectId, c.Subject.Object.ObjectId}
			state := map[materialize.PermissionChange_Permissionship]v1.CheckPermissionResponse_Permissionship{
				materialize.PermissionChange_PERMISSIONSHIP_CONDITIONAL_PERMISSION: v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION,
				materialize.PermissionChange_PERMISSIONSHIP_HAS_PERMISSION:         v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION,
			}[c.Permissionship]
			if answers[q] == state {
				t.Fatalf("%v changes nothing", c)
			}
			if delete(answers, q); state != 0 {
				answers[q] = state
			}
		}
		if checks := checked(want); !maps.Equal(checks, answers) {
			t.Fatalf("the answers are %v, those of checks %v", answers, checks)
		}
	}
	if changes == 0 {
		t.Error("nothing has changed")
	}
	h.WriteSchema(strings.Replace(servertest.SetsSchema, "permission "+permission+" = ", "permission "+permission+" = banned + ", 1))
	for err == nil {
		_, err = watch.Recv()
	}
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "repeat all lookups") {
		t.Errorf("after a change of the schema: %v", err)
	}
}

// TestWatchPermissionsWildcards: an answer for everybody comes first, and then its exceptions.
func TestWatchPermissionsWildcards(t *testing.T) {
	h, _ := startSets(t, &pembav1.FollowedPermission{ResourceType: "document", Permission: "view", SubjectType: "user", Wildcards: true})
	h.Write("document:memo#folder@folder:open")
	h.Write("document:plan#folder@folder:open")
	//lint:ignore SA1019 its clients have not all moved on
	watch, err := materialize.NewWatchPermissionsServiceClient(h.Conn).WatchPermissions(t.Context(), &materialize.WatchPermissionsRequest{
		Permissions:           []*materialize.WatchedPermission{{ResourceType: "document", Permission: "view", SubjectType: "user"}},
		OptionalStartingAfter: &v1.ZedToken{Token: h.Write("document:plan#banned@user:bo")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range [][2]string{
		{"folder:open#viewer@user:*", "memo * true, plan * true, plan bo false, "},
		{"document:memo#banned@user:cy", "memo cy false, "},
		{"document:memo#viewer@user:ana", ""},
	} {
		written, got := h.Revision(h.Write(step[0])), ""
		for done := false; !done; {
			resp, err := watch.Recv()
			if err != nil {
				t.Fatal(err)
			}
			if c := resp.GetChange(); c != nil {
				got += fmt.Sprintf("%s %s %t, ", c.Resource.ObjectId, c.Subject.Object.ObjectId, c.Permissionship == materialize.PermissionChange_PERMISSIONSHIP_HAS_PERMISSION)
			} else {
				done = h.Revision(resp.GetCompletedRevision().GetToken()) >= written
			}
		}
		if got != step[1] {
			t.Errorf("after %s: %q, want %q", step[0], got, step[1])
		}
	}
}

// TestWatchPermissionsRefuses watches what cannot be watched.
func TestWatchPermissionsRefuses(t *testing.T) {
	h, _ := startSets(t, servertest.FollowRead)
	h.WriteSchema(strings.Replace(servertest.SetsSchema, "permission read = viewer - banned", "permission read = view", 1))
	for _, c := range []struct {
		permissions []*materialize.WatchedPermission
		code        codes.Code
		says        string
	}{
		{nil, codes.InvalidArgument, "names 0 permissions"},
		{[]*materialize.WatchedPermission{{ResourceType: "folder", Permission: "view", SubjectType: "user"}}, codes.FailedPrecondition, "folder#view@user is not materialized"},
		{[]*materialize.WatchedPermission{{ResourceType: "document", Permission: "read", SubjectType: "user"}}, codes.FailedPrecondition, "can contain a wildcard"},
		{[]*materialize.WatchedPermission{{ResourceType: "document", Permission: "read", SubjectType: "group", OptionalSubjectRelation: "member"}}, codes.InvalidArgument, "specify only the type"},
	} {
		//lint:ignore SA1019 its clients have not all moved on
		watch, err := materialize.NewWatchPermissionsServiceClient(h.Conn).WatchPermissions(t.Context(), &materialize.WatchPermissionsRequest{Permissions: c.permissions})
		if err == nil {
			_, err = watch.Recv()
		}
		if status.Code(err) != c.code || !strings.Contains(status.Convert(err).Message(), c.says) {
			t.Errorf("%v: %v, want %s and %q", c.permissions, err, c.code, c.says)
		}
	}
}

// TestMaterializeTokens gives tokens that are too old, and one that is not here yet.
func TestMaterializeTokens(t *testing.T) {
	h := &servertest.Harness{TB: t}
	h.Clock.Set(servertest.StartOfTime)
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Store: servertest.SmallStore, Logger: slog.New(slog.DiscardHandler), Now: h.Clock.Now, MaxTokenWait: 1})
	if err != nil {
		t.Fatal(err)
	}
	h.Serve(r, func(*server.Config) {})
	h.WriteSchema(servertest.SetsSchema)
	if _, err := pembav1.NewPermissionSetsServiceClient(h.Conn).WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{servertest.FollowRead}}); err != nil {
		t.Fatal(err)
	}
	client := materialize.NewWatchPermissionSetsServiceClient(h.Conn)
	old := h.Write("document:plan#viewer@user:ana")
	floor := h.Revision(h.Write("document:plan#viewer@user:bo"))
	if _, err := r.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Floor: store.Revision(floor)}}); err != nil {
		t.Fatal(err)
	}
	future := &v1.ZedToken{Token: r.Token(r.Head() + 1000)}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch, err := client.WatchPermissionSets(ctx, &materialize.WatchPermissionSetsRequest{OptionalStartingAfter: &v1.ZedToken{Token: old}})
	if err != nil {
		t.Fatal(err)
	}
	resp, err := watch.Recv()
	if err != nil || h.Revision(resp.GetLookupPermissionSetsRequired().GetRequiredLookupAt().GetToken()) < floor {
		t.Errorf("a watch from a token that is too old begins with %v, %v", resp, err)
	}
	h.Write("document:plan#viewer@user:cy")
	for err == nil && resp.GetChange() == nil {
		resp, err = watch.Recv()
	}
	if err != nil || resp.GetChange().GetChildMember().GetObjectId() != "cy" {
		t.Errorf("then it goes on with %v, %v", resp, err)
	}

	lookup := func(token string) error {
		stream, err := client.LookupPermissionSets(t.Context(), &materialize.LookupPermissionSetsRequest{Limit: 1, OptionalAtRevision: &v1.ZedToken{Token: token}})
		if err == nil {
			_, err = stream.Recv()
		}
		return err
	}
	ahead, err := client.WatchPermissionSets(t.Context(), &materialize.WatchPermissionSetsRequest{OptionalStartingAfter: future})
	if err == nil {
		_, err = ahead.Recv()
	}
	for _, c := range []struct {
		name string
		err  error
		code codes.Code
	}{
		{"a listing that is too old", lookup(old), codes.Aborted},
		{"a listing that is not here yet", lookup(future.Token), codes.FailedPrecondition},
		{"a watch that is not here yet", err, codes.FailedPrecondition},
	} {
		if status.Code(c.err) != c.code {
			t.Errorf("%s: %v, want %s", c.name, c.err, c.code)
		}
	}
}

// TestMaterializeWildcards follows a permission that can hold everybody but some. The API
// cannot say who is excepted, so the join may miss somebody there, and never lets
// anybody in who may not.
func TestMaterializeWildcards(t *testing.T) {
	h, w := startSets(t, &pembav1.FollowedPermission{ResourceType: "document", Permission: "view", SubjectType: "user", Wildcards: true})
	client := materialize.NewWatchPermissionSetsServiceClient(h.Conn)
	d, cursor := listPairs(t, client, func() {})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch, err := client.WatchPermissionSets(ctx, &materialize.WatchPermissionSetsRequest{OptionalStartingAfter: cursor.Token})
	if err != nil {
		t.Fatal(err)
	}
	everybody := 0
	for i := range 60 {
		want := w.change(h)
		if i%10 == 0 {
			want = h.Write("folder:f2#viewer@user:*")
		}
		for done := false; !done; {
			resp, err := watch.Recv()
			if err != nil {
				t.Fatal(err)
			}
			if c := resp.GetChange(); c != nil {
				d.apply(t, c)
			} else {
				done = h.Revision(resp.GetCompletedRevision().GetToken()) >= h.Revision(want)
			}
		}
		checkedPairs(h, want, "view", func(document, user string, state v1.CheckPermissionResponse_Permissionship) {
			set, may := "document:"+document+"#view", state == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION
			if d.may(set, "user:*") {
				everybody++
			}
			if joined := d.may(set, "user:"+user) || d.may(set, "user:*"); joined != may && (joined || !banned(h, document, want)) {
				t.Fatalf("%s in %s: the join says %t, the check %s", user, document, joined, state)
			}
		})
	}
	if everybody == 0 {
		t.Error("nothing was open to everybody")
	}
}

// banned reports whether anybody is banned from a document.
func banned(h *servertest.Harness, document, token string) bool {
	h.Helper()
	stream, err := h.Permissions.ReadRelationships(h.Context(), &v1.ReadRelationshipsRequest{
		Consistency:        &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: token}}},
		RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document", OptionalResourceId: document, OptionalRelation: "banned"},
	})
	if err != nil {
		h.Fatal(err)
	}
	found, err := servertest.Drain(stream)
	if err != nil && !errors.Is(err, context.Canceled) {
		h.Fatal(err)
	}
	return len(found) > 0
}

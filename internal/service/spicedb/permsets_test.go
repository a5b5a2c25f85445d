package spicedb_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// setsWorld makes random relationships of SetsSchema.
type setsWorld struct{ *rand.Rand }

func (w setsWorld) relationship() string {
	switch w.IntN(9) {
	case 0, 1:
		return fmt.Sprintf("group:g%d#member@user:u%d", w.IntN(5), w.IntN(9))
	case 2:
		return fmt.Sprintf("group:g%d#member@group:g%d#member", w.IntN(5), w.IntN(5))
	case 3:
		return fmt.Sprintf("folder:f%d#viewer@group:g%d#member", w.IntN(4), w.IntN(5))
	case 4:
		return fmt.Sprintf("folder:f%d#parent@folder:f%d", w.IntN(4), w.IntN(4))
	case 5:
		return fmt.Sprintf("document:d%d#folder@folder:f%d", w.IntN(9), w.IntN(4))
	case 6:
		return fmt.Sprintf("document:d%d#viewer@user:u%d[limit]", w.IntN(9), w.IntN(9))
	case 7:
		if w.IntN(4) == 0 {
			return fmt.Sprintf("folder:f%d#viewer@user:*", w.IntN(4))
		}
	}
	return fmt.Sprintf("document:d%d#%s@user:u%d", w.IntN(9), []string{"viewer", "banned"}[w.IntN(2)], w.IntN(9))
}

// change writes or deletes something, and returns the token.
func (w setsWorld) change(h *servertest.Harness) string {
	h.Helper()
	if w.IntN(3) > 0 {
		return h.Write(w.relationship())
	}
	ctx := metadata.AppendToOutgoingContext(h.TB.Context(), headers.AllowGain, "true") // a lifted ban is a change too
	resp, err := h.Permissions.DeleteRelationships(ctx, &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{
		ResourceType: []string{"group", "folder", "document"}[w.IntN(3)], OptionalResourceId: []string{"g1", "f1", "d1", "g2"}[w.IntN(4)],
	}})
	if err != nil {
		h.Fatal(err)
	}
	return resp.DeletedAt.Token
}

// startSets starts a server that follows permissions of a random world.
func startSets(t *testing.T, follow ...*pembav1.FollowedPermission) (*servertest.Harness, setsWorld) {
	t.Helper()
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	h.WriteSchema(servertest.SetsSchema)
	w := setsWorld{rand.New(rand.NewPCG(8, 9))}
	for range 60 {
		h.Write(w.relationship())
	}
	if _, err := pembav1.NewPermissionSetsServiceClient(h.Conn).WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{Follow: follow}); err != nil {
		t.Fatal(err)
	}
	return h, w
}

// checkedPairs asks for every pair of document and user at a revision.
func checkedPairs(h *servertest.Harness, token, permission string, each func(document, user string, state v1.CheckPermissionResponse_Permissionship)) {
	h.Helper()
	r := &v1.CheckBulkPermissionsRequest{Consistency: &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: token}}}}
	for d := range 9 {
		for u := range 10 { // the last one is named nowhere
			r.Items = append(r.Items, &v1.CheckBulkPermissionsRequestItem{
				Resource:   &v1.ObjectReference{ObjectType: "document", ObjectId: fmt.Sprintf("d%d", d)},
				Permission: permission, Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: fmt.Sprintf("u%d", u)}},
			})
		}
	}
	resp, err := h.Permissions.CheckBulkPermissions(h.TB.Context(), r)
	if err != nil {
		h.Fatal(err)
	}
	for i, p := range resp.Pairs {
		if p.GetItem() == nil {
			h.Fatal(p.GetError())
		}
		each(r.Items[i].Resource.ObjectId, r.Items[i].Subject.Object.ObjectId, p.GetItem().Permissionship)
	}
}

// pairs is a database as clients of authzed.api.materialize.v0 keep it: what is in what.
type pairs map[[2]string]bool

func (d pairs) apply(t *testing.T, c *materialize.PermissionSetChange) {
	t.Helper()
	p, child := c.ParentSet, c.GetChildMember().GetObjectType()+":"+c.GetChildMember().GetObjectId()
	if s := c.GetChildSet(); s != nil {
		child = s.ObjectType + ":" + s.ObjectId + "#" + s.PermissionOrRelation
	}
	key := [2]string{p.ObjectType + ":" + p.ObjectId + "#" + p.PermissionOrRelation, child}
	added := c.Operation == materialize.PermissionSetChange_SET_OPERATION_ADDED
	if d[key] == added {
		t.Fatalf("%v changes nothing", c)
	}
	if delete(d, key); added {
		d[key] = true
	}
}

func (d pairs) may(set, user string) bool {
	for row := range d {
		if row[0] == set && (row[1] == user || d[[2]string{row[1], user}]) {
			return true
		}
	}
	return false
}

// listPairs calls until nothing comes, while others write.
func listPairs(t *testing.T, client materialize.WatchPermissionSetsServiceClient, between func()) (pairs, *materialize.Cursor) {
	t.Helper()
	d, cursor := pairs{}, (*materialize.Cursor)(nil)
	for {
		stream, err := client.LookupPermissionSets(t.Context(), &materialize.LookupPermissionSetsRequest{Limit: 7, OptionalStartingAfterCursor: cursor})
		if err != nil {
			t.Fatal(err)
		}
		got := 0
		for ; ; got++ {
			resp, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			d.apply(t, resp.Change)
			cursor = resp.Cursor
		}
		if got == 0 {
			return d, cursor
		}
		between()
	}
}

// TestMaterializeClient does what clients of AuthZed Materialize do: it lists all rows,
// watches from there on, and joins them. The answers are those of checks.
func TestMaterializeClient(t *testing.T) {
	h, w := startSets(t, &pembav1.FollowedPermission{ResourceType: "document", Permission: "read", SubjectType: "user"})
	client := materialize.NewWatchPermissionSetsServiceClient(h.Conn)
	d, cursor := listPairs(t, client, func() { w.change(h) })
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch, err := client.WatchPermissionSets(ctx, &materialize.WatchPermissionSetsRequest{OptionalStartingAfter: cursor.Token})
	if err != nil {
		t.Fatal(err)
	}
	compare := func(token string) {
		t.Helper()
		checkedPairs(h, token, "read", func(document, user string, state v1.CheckPermissionResponse_Permissionship) {
			if got := d.may("document:"+document+"#read", "user:"+user); got != (state == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION) {
				t.Fatalf("%s in %s: the join says %t, the check %s", user, document, got, state)
			}
		})
	}
	for range 60 {
		want := w.change(h)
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
		compare(want)
	}

	h.WriteSchema(h.ReadSchema() + "\ndefinition more {}") // concerns nothing that is followed
	next := h.WriteSchema(servertest.SetsSchema + "\n// changed\ndefinition team {}\n")
	h.WriteSchema(strings.Replace(servertest.SetsSchema, "permission read = viewer - banned", "permission read = viewer", 1))
	for _, want := range []string{"breaking_schema_change", "lookup_permission_sets_required"} {
		resp, err := watch.Recv()
		for err == nil && resp.GetCompletedRevision() != nil {
			resp, err = watch.Recv()
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := resp.ProtoReflect().WhichOneof(resp.ProtoReflect().Descriptor().Oneofs().Get(0)).Name(); string(got) != want {
			t.Fatalf("%s, want %s", got, want)
		}
		if at := resp.GetLookupPermissionSetsRequired().GetRequiredLookupAt(); at != nil && h.Revision(at.Token) <= h.Revision(next) {
			t.Error("the lookup is required before the change")
		}
	}
	d, cursor = listPairs(t, client, func() {})
	compare(cursor.Token.Token)
}

// rows is a database as clients of pemba.v1.PermissionSetsService keep it.
type rows map[[2]string]pembav1.RowState

func (d rows) apply(all []*pembav1.PermissionSetRow) {
	name := func(s *v1.SubjectReference) string {
		if s.OptionalRelation == "" {
			return s.Object.ObjectType + ":" + s.Object.ObjectId
		}
		return s.Object.ObjectType + ":" + s.Object.ObjectId + "#" + s.OptionalRelation
	}
	for _, r := range all {
		key := [2]string{name(r.Set), name(r.Subject)}
		if delete(d, key); r.State != pembav1.RowState_ROW_STATE_GONE {
			d[key] = r.State
		}
	}
}

func (d rows) state(set, user string) pembav1.RowState {
	member := func(set string) pembav1.RowState {
		if state, ok := d[[2]string{set, user}]; ok {
			return state
		}
		return max(d[[2]string{set, "user:*"}], pembav1.RowState_ROW_STATE_NO)
	}
	best := member(set)
	for row, state := range d {
		if row[0] == set {
			best = max(best, min(state, member(row[1])))
		}
	}
	return best
}

// TestPermissionSetRows joins rows that have states and wildcards, while time passes.
func TestPermissionSetRows(t *testing.T) {
	follow := &pembav1.FollowedPermission{ResourceType: "document", Permission: "view", SubjectType: "user", Wildcards: true}
	h, w := startSets(t, follow)
	h.Write("folder:f0#viewer@user:u8[expiration:2026-01-02T04:00:00Z]")
	client := pembav1.NewPermissionSetsServiceClient(h.Conn)
	d := rows{}
	list, err := client.ListRows(t.Context(), &pembav1.ListRowsRequest{Consistency: servertest.FullyConsistent})
	if err != nil {
		t.Fatal(err)
	}
	resp := &pembav1.ListRowsResponse{}
	for !resp.Complete {
		if resp, err = list.Recv(); err != nil {
			t.Fatal(err)
		}
		d.apply(resp.Rows)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch, err := client.WatchRows(ctx, &pembav1.WatchRowsRequest{After: resp.ReadAt, Follow: []*pembav1.FollowedPermission{follow}})
	if err != nil {
		t.Fatal(err)
	}
	until := func(reached func(*pembav1.WatchRowsResponse) bool) string {
		t.Helper()
		for {
			resp, err := watch.Recv()
			if err != nil {
				t.Fatal(err)
			}
			if resp.Rebuild != "" {
				t.Fatalf("rebuild: %s", resp.Rebuild)
			}
			d.apply(resp.Rows)
			if resp.Complete && reached(resp) {
				return resp.ChangesThrough.Token
			}
		}
	}
	want := map[v1.CheckPermissionResponse_Permissionship]pembav1.RowState{
		v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION:          pembav1.RowState_ROW_STATE_NO,
		v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION: pembav1.RowState_ROW_STATE_CONDITIONAL,
		v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION:         pembav1.RowState_ROW_STATE_YES,
	}
	seen := map[pembav1.RowState]int{}
	compare := func(token string) {
		t.Helper()
		checkedPairs(h, token, "view", func(document, user string, state v1.CheckPermissionResponse_Permissionship) {
			seen[want[state]]++
			if got := d.state("document:"+document+"#view", "user:"+user); got != want[state] {
				t.Fatalf("%s in %s: the join says %s, the check %s", user, document, got, state)
			}
		})
	}
	for range 40 {
		written := h.Revision(w.change(h))
		compare(until(func(r *pembav1.WatchRowsResponse) bool { return r.Revision >= written }))
	}
	if len(seen) < 3 {
		t.Errorf("the world has the answers %v alone", seen)
	}
	passed := servertest.StartOfTime.Add(2 * time.Hour)
	h.Clock.Set(passed) // nobody writes: the watch sees to it that there is a revision
	compare(until(func(r *pembav1.WatchRowsResponse) bool { return !r.Time.AsTime().Before(passed) }))
}

// TestFollowRefuses tries lists that cannot be followed.
func TestFollowRefuses(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.SetsSchema)
	client := pembav1.NewPermissionSetsServiceClient(h.Conn)
	read := &pembav1.FollowedPermission{ResourceType: "document", Permission: "read", SubjectType: "user"}
	for _, c := range []struct {
		name    string
		request *pembav1.WriteFollowedRequest
		code    codes.Code
		says    string
	}{
		{"nothing", &pembav1.WriteFollowedRequest{}, codes.InvalidArgument, "names no permission"},
		{"half a name", &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{{ResourceType: "document"}}}, codes.InvalidArgument, "document#view@user"},
		{"an unknown permission", &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{{ResourceType: "document", Permission: "reed", SubjectType: "user"}}}, codes.FailedPrecondition, "reed"},
		{"a type that cannot be there", &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{{ResourceType: "group", Permission: "member", SubjectType: "folder"}}}, codes.FailedPrecondition, "can never contain a folder"},
		{"a wildcard", &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{{ResourceType: "document", Permission: "view", SubjectType: "user"}}}, codes.FailedPrecondition, "folder#viewer allows user:*"},
		{"what is not followed", &pembav1.WriteFollowedRequest{Unfollow: []*pembav1.FollowedPermission{read}}, codes.NotFound, "document#read@user is not materialized"},
	} {
		_, err := client.WriteFollowed(t.Context(), c.request)
		if status.Code(err) != c.code || !strings.Contains(status.Convert(err).Message(), c.says) {
			t.Errorf("%s: %v, want %s and %q", c.name, err, c.code, c.says)
		}
	}
	list, err := materialize.NewWatchPermissionSetsServiceClient(h.Conn).LookupPermissionSets(t.Context(), &materialize.LookupPermissionSetsRequest{Limit: 1})
	if err == nil {
		_, err = list.Recv()
	}
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(status.Convert(err).Message(), "pemba sets follow") {
		t.Errorf("listing without a list: %v", err)
	}
	if _, err := client.WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{read, read}}); err != nil {
		t.Fatal(err)
	}
	resp, err := client.ReadFollowed(t.Context(), &pembav1.ReadFollowedRequest{Consistency: servertest.FullyConsistent})
	if err != nil || len(resp.Followed) != 1 || !slices.Equal(resp.Followed[0].Resolved, []string{"document#read"}) {
		t.Errorf("followed is %v, %v", resp, err)
	}
}

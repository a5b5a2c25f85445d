package spicedb_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// exportSchema is SetsSchema with a declaration in document, and further definitions.
func exportSchema(declaration, definitions string) string {
	return strings.Replace(servertest.SetsSchema, "permission read =", declaration+"\npermission read =", 1) + definitions
}

const robotsAndReports = "definition robot {}\ndefinition report { relation reader: user | robot }"

// TestSetsAcrossSchemaChanges follows several permissions while schema changes take the rows of
// some away, and bring them back. No stream fails, and the others stay exact.
func TestSetsAcrossSchemaChanges(t *testing.T) {
	h, w := startSets(t, servertest.FollowRead)
	w.Rand = rand.New(rand.NewPCG(testenv.Seed(t), 5))
	client := pembav1.NewPermissionSetsServiceClient(h.Conn)
	original := exportSchema("permission export = viewer", robotsAndReports)
	h.WriteSchema(original)
	h.Write("document:kept#viewer@user:u0", "folder:public#viewer@user:*", "document:kept#folder@folder:public")
	export := &pembav1.FollowedPermission{ResourceType: "document", Permission: "export", SubjectType: "user"}
	_, err := client.WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{
		export, {ResourceType: "report", Permission: "reader", SubjectType: "robot"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	c := &setsConsumer{permission: "read", materialize: true}
	c.load(t, h)
	changes := []struct {
		schema  string
		exports bool // the join is exact for export
	}{
		{exportSchema("permission export = nil", robotsAndReports), true},
		{exportSchema("permission export = folder", robotsAndReports), true},
		{exportSchema("relation export: robot", robotsAndReports), true},
		{exportSchema("relation export: user", robotsAndReports), true},
		{exportSchema("permission download = viewer", robotsAndReports), false},
		{exportSchema("permission export = folder->view", robotsAndReports), false},
		{exportSchema("permission export = viewer", "definition robot {}"), true},
		{exportSchema("permission export = viewer", "definition report { relation reader: user }"), true},
	}
	receive := watchPastSchemaChanges(t, h, c)
	for step, i := range w.Perm(2 * len(changes)) {
		change := changes[i/2]
		for _, text := range []string{change.schema, original} {
			h.WriteSchema(text)
			w.change(h)
			written := h.Write(fmt.Sprintf("folder:f%d#viewer@user:*", w.IntN(4)))
			if step%2 == 0 {
				receive = watchPastSchemaChanges(t, h, c)
			}
			for h.Revision(c.token.Token) < h.Revision(written) {
				receive()
			}
			c.compare(t, h)
			if change.exports || text == original {
				(&setsConsumer{permission: "export", pairs: c.pairs, token: c.token}).compare(t, h)
			}
			for row := range c.pairs {
				removed := strings.HasSuffix(row[0], "#export") && !strings.Contains(text, "export")
				if removed || row[1] == "user:*" {
					t.Fatalf("the row %v is kept with\n%s", row, text)
				}
			}
		}
	}
}

// openSetsWatch returns a function that receives the next message after a token.
func openSetsWatch(t *testing.T, h *servertest.Harness, after *v1.ZedToken) func() *materialize.WatchPermissionSetsResponse {
	stream, err := materialize.NewWatchPermissionSetsServiceClient(h.Conn).WatchPermissionSets(t.Context(),
		&materialize.WatchPermissionSetsRequest{OptionalStartingAfter: after})
	if err != nil {
		t.Fatal(err)
	}
	return func() *materialize.WatchPermissionSetsResponse {
		resp, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
}

// watchPastSchemaChanges is setsConsumer.watchMaterialize for a client that opens a new watch
// after each reload.
func watchPastSchemaChanges(t *testing.T, h *servertest.Harness, c *setsConsumer) (receive func()) {
	next := openSetsWatch(t, h, c.token)
	return func() {
		switch resp := next(); {
		case resp.GetChange() != nil:
			c.pairs.apply(t, resp.GetChange())
		case resp.GetLookupPermissionSetsRequired() != nil:
			c.load(t, h)
			next = openSetsWatch(t, h, c.token)
		case resp.GetCompletedRevision() != nil:
			c.token = resp.GetCompletedRevision()
		}
	}
}

// TestWildcardThatAppears keeps one watch open while a followed permission gains a wildcard,
// which is sent only once the list confirms it.
func TestWildcardThatAppears(t *testing.T) {
	h, _ := startSets(t, servertest.FollowRead)
	h.Write("document:kept#folder@folder:public", "folder:public#viewer@user:u0")
	c := &setsConsumer{permission: "read", materialize: true}
	c.load(t, h)
	receive := watchPastSchemaChanges(t, h, c)
	sameStream := openSetsWatch(t, h, c.token)
	h.WriteSchema(strings.Replace(servertest.SetsSchema, "read = viewer - banned", "read = folder->view", 1))
	for sameStream().GetLookupPermissionSetsRequired() == nil {
	}
	written := h.Revision(h.Write("folder:public#viewer@user:*"))
	for done := false; !done; {
		resp := sameStream()
		if resp.GetChange().GetChildMember().GetObjectId() == "*" {
			t.Fatalf("an unconfirmed wildcard is sent: %v", resp)
		}
		done = resp.GetCompletedRevision() != nil && h.Revision(resp.GetCompletedRevision().Token) >= written
	}
	confirmed := &pembav1.FollowedPermission{ResourceType: "document", Permission: "read", SubjectType: "user", Wildcards: true}
	resp, err := pembav1.NewPermissionSetsServiceClient(h.Conn).WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{Follow: []*pembav1.FollowedPermission{confirmed}})
	if err != nil {
		t.Fatal(err)
	}
	for h.Revision(c.token.Token) < h.Revision(resp.WrittenAt.Token) {
		receive()
	}
	if !c.pairs.may("document:kept#read", "user:*") {
		t.Errorf("the confirmed wildcard is not sent: %v", c.pairs)
	}
}

// TestEmptyPermissionIsRefusedOnlyAtFirst serves a permission that nobody can have any more, also
// in the list of a request, as `pemba sync` of 0.5.0 and 0.6.0 sends it.
func TestEmptyPermissionIsRefusedOnlyAtFirst(t *testing.T) {
	h, _ := startSets(t, servertest.FollowRead)
	client := pembav1.NewPermissionSetsServiceClient(h.Conn)
	c := &setsConsumer{permission: "read", derivedSets: true}
	c.load(t, h)
	receive := c.watch(t, h)
	for _, read := range []string{"nil", "viewer - banned", "folder"} {
		written := h.WriteSchema(strings.Replace(servertest.SetsSchema, "read = viewer - banned", "read = "+read, 1))
		for h.Revision(c.token.Token) < h.Revision(written) {
			receive()
		}
		c.compare(t, h)
	}
	resp, err := client.ReadFollowed(t.Context(), &pembav1.ReadFollowedRequest{Consistency: &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: c.token}}})
	if err != nil || !strings.Contains(resp.Followed[0].Fault, "can never contain a user") {
		t.Errorf("followed is %v, %v", resp, err)
	}
	//lint:ignore SA1019 its clients have not all moved on
	answers, err := materialize.NewWatchPermissionsServiceClient(h.Conn).WatchPermissions(t.Context(), &materialize.WatchPermissionsRequest{
		Permissions: []*materialize.WatchedPermission{{ResourceType: "document", Permission: "read", SubjectType: "user"}}, OptionalStartingAfter: c.token,
	})
	if err == nil {
		h.Write("document:d1#viewer@user:u1")
		_, err = answers.Recv()
	}
	if err != nil {
		t.Errorf("WatchPermissions: %v", err)
	}
	for i, step := range []struct {
		request *pembav1.WriteFollowedRequest
		want    codes.Code
	}{
		{&pembav1.WriteFollowedRequest{Follow: c.follow()}, codes.OK},
		{&pembav1.WriteFollowedRequest{Unfollow: c.follow()}, codes.OK},
		{&pembav1.WriteFollowedRequest{Follow: c.follow()}, codes.FailedPrecondition},
	} {
		if _, err := client.WriteFollowed(t.Context(), step.request); status.Code(err) != step.want {
			t.Errorf("step %d: %v, want %s", i, err, step.want)
		}
	}
}

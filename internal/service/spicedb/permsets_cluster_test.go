package spicedb_test

import (
	"math/rand/v2"
	"testing"
	"time"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestMaterializeNodeLost stops the node that a client watches, while another one takes
// writes. The client goes on at a third node after the last revision that it had whole,
// and no change is missing or comes twice.
func TestMaterializeNodeLost(t *testing.T) {
	all := servertest.StartCluster(t, 3, func(c *server.Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	writer := all[1]
	writer.WriteSchema(servertest.SetsSchema)
	w := setsWorld{rand.New(rand.NewPCG(5, 6))}
	for range 30 {
		writer.Write(w.relationship())
	}
	follow := []*pembav1.FollowedPermission{{ResourceType: "document", Permission: "read", SubjectType: "user"}}
	if _, err := pembav1.NewPermissionSetsServiceClient(writer.Conn).WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{Follow: follow}); err != nil {
		t.Fatal(err)
	}
	d, cursor := listPairs(t, materialize.NewWatchPermissionSetsServiceClient(all[0].Conn), func() { w.change(writer) })
	after := cursor.Token
	for _, watched := range []*servertest.Harness{all[0], all[2]} {
		watch, err := materialize.NewWatchPermissionSetsServiceClient(watched.Conn).WatchPermissionSets(t.Context(),
			&materialize.WatchPermissionSetsRequest{OptionalStartingAfter: after})
		if err != nil {
			t.Fatal(err)
		}
		var changes []*materialize.PermissionSetChange // of a revision that is not complete
		until := func(written string) {
			t.Helper()
			for writer.Revision(after.Token) < writer.Revision(written) {
				resp, err := watch.Recv()
				if err != nil {
					t.Fatal(err)
				}
				if c := resp.GetChange(); c != nil {
					changes = append(changes, c)
					continue
				}
				for _, c := range changes {
					d.apply(t, c)
				}
				changes, after = nil, resp.GetCompletedRevision()
			}
		}
		for range 15 {
			until(w.change(writer))
		}
		checkedPairs(writer, after.Token, "read", func(document, user string, state v1.CheckPermissionResponse_Permissionship) {
			if got := d.may("document:"+document+"#read", "user:"+user); got != (state == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION) {
				t.Errorf("%s in %s: the join says %t, the check %s", user, document, got, state)
			}
		})
		if watched == all[0] {
			for range 5 {
				w.change(writer) // perhaps on its way to the client
			}
			watched.Stop()
			for err == nil {
				_, err = watch.Recv()
			}
			writer.HasLeader()
		}
	}
}

package spicedb_test

import (
	"fmt"
	"testing"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// guard returns a relationship that matters to the guarded permissions of SetsSchema.
func (w setsWorld) guard() string {
	group := fmt.Sprintf("group:g%d#member", w.IntN(5))
	switch w.IntN(4) {
	case 0:
		return fmt.Sprintf("folder:f%d#banned@user:u%d", w.IntN(4), w.IntN(9))
	case 1:
		return fmt.Sprintf("folder:f%d#member@%s", w.IntN(4), group)
	case 2:
		return fmt.Sprintf("document:d%d#folder@folder:f%d", w.IntN(9), w.IntN(4))
	}
	return fmt.Sprintf("document:d%d#viewer@%s", w.IntN(9), group)
}

// setsConsumer keeps a copy of one permission through one of the services.
type setsConsumer struct {
	permission  string
	materialize bool
	derivedSets bool

	rows  rows
	pairs pairs
	token *v1.ZedToken
	loads int
}

func (c *setsConsumer) follow() []*pembav1.FollowedPermission {
	return []*pembav1.FollowedPermission{{ResourceType: "document", Permission: c.permission, SubjectType: "user", Wildcards: true}}
}

func (c *setsConsumer) load(t *testing.T, h *servertest.Harness) {
	c.loads++
	if c.materialize {
		listed, cursor := listPairs(t, materialize.NewWatchPermissionSetsServiceClient(h.Conn), func() {})
		c.pairs = listed
		c.token = cursor.Token
		return
	}
	list, err := pembav1.NewPermissionSetsServiceClient(h.Conn).ListRows(t.Context(),
		&pembav1.ListRowsRequest{Consistency: servertest.FullyConsistent, Follow: c.follow(), DerivedSets: c.derivedSets})
	if err != nil {
		t.Fatal(err)
	}
	c.rows = rows{}
	for resp := (&pembav1.ListRowsResponse{}); !resp.Complete; {
		resp, err = list.Recv()
		if err != nil {
			t.Fatal(err)
		}
		c.rows.apply(resp.Rows)
		c.token = resp.ReadAt
	}
}

// watch resumes after the stored token, and returns a function that handles one message.
func (c *setsConsumer) watch(t *testing.T, h *servertest.Harness) (receive func()) {
	if c.materialize {
		return c.watchMaterialize(t, h)
	}
	watch, err := pembav1.NewPermissionSetsServiceClient(h.Conn).WatchRows(t.Context(),
		&pembav1.WatchRowsRequest{After: c.token, Follow: c.follow(), DerivedSets: c.derivedSets})
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		resp, err := watch.Recv()
		if err != nil {
			t.Fatal(err)
		}
		c.rows.apply(resp.Rows)
		if resp.Rebuild != "" {
			c.load(t, h)
		} else if resp.Complete {
			c.token = resp.ChangesThrough
		}
	}
}

func (c *setsConsumer) watchMaterialize(t *testing.T, h *servertest.Harness) (receive func()) {
	watch, err := materialize.NewWatchPermissionSetsServiceClient(h.Conn).WatchPermissionSets(t.Context(),
		&materialize.WatchPermissionSetsRequest{OptionalStartingAfter: c.token})
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		resp, err := watch.Recv()
		switch {
		case err != nil:
			t.Fatal(err)
		case resp.GetChange() != nil:
			c.pairs.apply(t, resp.GetChange())
		case resp.GetLookupPermissionSetsRequired() != nil:
			c.load(t, h)
		default:
			c.token = resp.GetCompletedRevision()
		}
	}
}

// compare requires that the join grants what checks grant.
func (c *setsConsumer) compare(t *testing.T, h *servertest.Harness) {
	checkedPairs(h, c.token.Token, c.permission, func(document, user string, state v1.CheckPermissionResponse_Permissionship) {
		set := "document:" + document + "#" + c.permission
		got := c.pairs.may(set, "user:"+user) || c.rows.state(set, "user:"+user) == pembav1.RowState_ROW_STATE_YES
		if got != (state == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION) {
			t.Fatalf("%s in %s: the join says %t, the check %s\n%+v", user, set, got, state, c)
		}
	})
}

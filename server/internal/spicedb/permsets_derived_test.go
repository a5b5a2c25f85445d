package spicedb_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/servertest"
	"github.com/pemba-authz/pemba/server/replica"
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

// serveAtVersion starts a node on a directory, and waits until it has the cluster version.
func serveAtVersion(t *testing.T, dir string, version int) *servertest.Harness {
	h := &servertest.Harness{TB: t}
	h.Clock.Set(servertest.StartOfTime)
	config := replica.Config{Dir: dir, MaxVersion: version, MaxClockSkew: -1, Store: servertest.SmallStore, Logger: slog.New(slog.DiscardHandler), Now: h.Clock.Now}
	config.Store.MinFree = 1
	r, err := replica.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	h.Serve(r, func(c *server.Config) { c.Limits.Heartbeat = 10 * time.Millisecond })
	testenv.Eventually(t, "the version rises", func() bool { return r.RequireVersion(t.Context(), version) == nil })
	return h
}

// TestDerivedSetsAcrossUpgrade follows guarded permissions through upgrades and restarts. Only
// consumers whose rows change reload, and only once for each version.
func TestDerivedSetsAcrossUpgrade(t *testing.T) {
	switches := map[*setsConsumer][]int{
		{permission: "guarded"}:                      nil, // as `pemba sync` of 0.5.0, which would discard derived sets
		{permission: "read", derivedSets: true}:      nil,
		{permission: "guarded", derivedSets: true}:   {9},
		{permission: "unblocked", derivedSets: true}: {9},
		{permission: "guarded", materialize: true}:   {9},
		{permission: "inside", derivedSets: true}:    {9, 10},
	}
	dir := t.TempDir()
	w := setsWorld{rand.New(rand.NewPCG(testenv.Seed(t), 4))}
	h := serveAtVersion(t, dir, 8)
	h.WriteSchema(servertest.SetsSchema)
	h.Write("document:kept#folder@folder:kept", "document:kept#viewer@group:kept#member", "group:kept#member@user:u0",
		"folder:kept#member@user:u0", "folder:kept#banned@user:u1", "folder:kept#parent@folder:top")
	for range 20 {
		h.Write(w.relationship())
		h.Write(w.guard())
	}
	follow := (&setsConsumer{permission: "guarded"}).follow()
	if _, err := pembav1.NewPermissionSetsServiceClient(h.Conn).WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{Follow: follow}); err != nil {
		t.Fatal(err)
	}
	for c := range switches {
		c.load(t, h)
	}
	for _, version := range []int{8, 9, 9, 10, 10} {
		h.Stop()
		h = serveAtVersion(t, dir, version)
		watches := map[*setsConsumer]func(){}
		for c := range switches {
			watches[c] = c.watch(t, h)
		}
		w.changeWhileWatched(t, h, watches)
		for c, versions := range switches {
			reloads, _ := slices.BinarySearch(versions, version+1)
			derived := strings.Contains(fmt.Sprint(c.rows, c.pairs), "#member__")
			if derived != (reloads > 0) || c.loads != 1+reloads {
				t.Fatalf("version %d: derived sets: %t, want %d reloads\n%+v", version, derived, reloads, c)
			}
		}
		listed, cursor := listPairs(t, materialize.NewWatchPermissionSetsServiceClient(h.Conn), func() {})
		(&setsConsumer{permission: "guarded", pairs: listed, token: cursor.Token}).compare(t, h)
		if strings.Contains(cursor.StartingKey, "@") != (version >= 10) { // an older member would skip rows
			t.Errorf("version %d: the cursor has the key %s", version, cursor.StartingKey)
		}
	}
}

func (w setsWorld) changeWhileWatched(t *testing.T, h *servertest.Harness, watches map[*setsConsumer]func()) {
	for step := range 18 {
		var written string
		if step%3 == 0 {
			written = h.Write(w.guard())
		} else {
			written = w.change(h)
		}
		for c, receive := range watches {
			for h.Revision(c.token.Token) < h.Revision(written) {
				receive()
			}
			c.compare(t, h)
		}
	}
}

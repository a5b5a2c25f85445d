package server_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// applyStall holds one member's state machine where it asks for disk space.
type applyStall struct {
	member  atomic.Pointer[string]
	resumed chan struct{}
}

func (s *applyStall) configure(t *testing.T) func(*replica.Config) {
	return func(c *replica.Config) {
		c.InMemory = false
		c.Dir = t.TempDir()
		name := c.Name
		c.Store.Disk = func(string) (free, total uint64, _ error) {
			if m := s.member.Load(); m != nil && *m == name && bytes.Contains(debug.Stack(), []byte(").awaitSpace(")) {
				<-s.resumed
			}
			return 1 << 40, 1 << 40, nil
		}
	}
}

// TestDefaultReadsPassUnacknowledgedWrite asks every API while the leader has yet to apply a write
// that its follower has applied.
func TestDefaultReadsPassUnacknowledgedWrite(t *testing.T) {
	t.Parallel()
	stall := &applyStall{resumed: make(chan struct{})}
	all := servertest.StartCluster(t, 2, nil, stall.configure(t))
	leader, follower, leaderName := all[0], all[1], "0"
	if !leader.Replica.Leading() {
		leader, follower, leaderName = all[1], all[0], "1"
	}
	leader.WriteSchema("definition user {\n\trelation boss: user\n\tpermission manage = boss\n}")
	stores := fga.NewOpenFGAServiceClient(follower.Conn)
	created, err := stores.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	m := transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\n relations\n  define boss: [user]")
	model, err := stores.WriteAuthorizationModel(t.Context(), &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions})
	if err != nil {
		t.Fatal(err)
	}
	leader.Write("user:al#boss@user:jo")
	follower.HasLeader()

	var running sync.WaitGroup
	defer running.Wait()
	defer close(stall.resumed)
	before := follower.Replica.Head()
	stall.member.Store(&leaderName)
	running.Go(func() { leader.Write("user:bo#boss@user:jo") })
	if _, err := follower.Replica.WaitFor(t.Context(), before+1); err != nil {
		t.Fatal(err)
	}

	const resource = `"resource":{"objectType":"user","objectId":"al"},"permission":"manage"`
	const check = resource + `,"subject":{"object":{"objectType":"user","objectId":"jo"}}`
	const key = `"tuple_key":{"object":"user:al","relation":"boss","user":"user:jo"}`
	const evaluation = `"subject":{"type":"user","id":"jo"},"action":{"name":"boss"},"resource":{"type":"user","id":"al"}`
	const full = `"consistency":{"fullyConsistent":true},`
	const higher = `"consistency":"HIGHER_CONSISTENCY",`
	store := "/stores/" + created.Id
	for _, h := range all {
		side, err := h.Server.NewHTTP(server.HTTPConfig{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = side.Close() })
		for _, c := range []struct {
			method, path, fields, prefer string
			waits                        bool
		}{
			{method: "POST", path: "/v1/permissions/check", fields: check},
			{method: "POST", path: "/v1/permissions/subjects", fields: resource + `,"subjectObjectType":"user"`},
			{method: "POST", path: "/v1/schema/read"},
			{method: "POST", path: "/pemba/v1/contextual/explain", fields: check},
			{method: "POST", path: "/access/v1/evaluation", fields: evaluation},
			{method: "POST", path: store + "/access/v1/evaluation", fields: evaluation},
			{method: "POST", path: store + "/check", fields: key},
			{method: "POST", path: store + "/read", fields: key},
			{method: "GET", path: "/stores"},
			{method: "GET", path: store},
			{method: "GET", path: store + "/changes"},
			{method: "GET", path: store + "/authorization-models"},
			{method: "GET", path: store + "/assertions/" + model.AuthorizationModelId},
			{method: "POST", path: "/v1/permissions/check", fields: full + check, prefer: "pemba-acknowledged"},
			{method: "POST", path: store + "/check", fields: higher + key, prefer: "pemba-acknowledged"},
			{method: "POST", path: "/v1/permissions/check", fields: full + check, waits: true},
			{method: "POST", path: store + "/check", fields: higher + key, waits: true},
		} {
			limit := time.Minute
			if c.waits {
				limit = 100 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			r := httptest.NewRequestWithContext(ctx, c.method, "http://127.0.0.1"+c.path, nil)
			if c.method == "POST" {
				r = httptest.NewRequestWithContext(ctx, c.method, "http://127.0.0.1"+c.path, strings.NewReader("{"+c.fields+"}"))
			}
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("Prefer", c.prefer)
			w := httptest.NewRecorder()
			side.ServeHTTP(w, r)
			cancel()
			if (w.Code != http.StatusOK) != c.waits {
				t.Errorf("%+v: %d %s", c, w.Code, w.Body)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, _, err = client.New(h.Conn).Load(ctx, client.Filter{ResourceType: "user"})
		cancel()
		if err != nil {
			t.Errorf("the Go client: %v", err)
		}
	}
}

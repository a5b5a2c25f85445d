package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestClockDispute gives two voters different clocks, so that neither has a majority.
func TestClockDispute(t *testing.T) {
	permanent, first, err := server.NewKey("permanent", server.RoleAdmin)
	if err != nil {
		t.Fatal(err)
	}
	temporary, second, err := server.NewKey("temporary", server.RoleAdmin)
	if err != nil {
		t.Fatal(err)
	}
	keys, soon := filepath.Join(t.TempDir(), "keys"), time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	if err := os.WriteFile(keys, []byte(first+"\n"+second+" until="+soon+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var skew atomic.Int64
	var now func() time.Time // of the member that is starting
	members := servertest.StartCluster(t, 2, func(c *server.Config) {
		c.Now, c.Auth = now, servertest.MustAuth(t, server.AuthConfig{KeyFile: keys, Now: now, Logger: c.Logger})
	}, func(c *replica.Config) {
		if now = time.Now; c.Name == "0" {
			now = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
		}
		c.Now, c.MaxClockSkew = now, 0
	})
	expect := func(refused bool, key, method, request string) {
		t.Helper()
		m := (&pembav1.ListRowsRequest{}).ProtoReflect().Descriptor().ParentFile().Services().Get(0).Methods().ByName("ListRows")
		if method != "ListRows" {
			m = servertest.FindMethod(t, method)
		}
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+key)
		for i, h := range members {
			message := servertest.NewMessage(h, m.Input())
			if err := protojson.Unmarshal([]byte(request), message); err != nil {
				t.Fatal(err)
			}
			_, _, err := h.Invoke(ctx, m, message)
			if refused != (err != nil) || refused && (status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "depend on time")) {
				t.Errorf("member %d, %s %s: %v; want refused = %v", i, method, request, err, refused)
			}
		}
	}
	const (
		doc  = `"resource": {"objectType": "doc", "objectId": "plan"}`
		anne = `"subject": {"object": {"objectType": "user", "objectId": "anne"}}`
	)
	expect(false, permanent, "WriteSchema", `{"schema": "use expiration\ndefinition user {}\ndefinition doc {\nrelation owner: user\nrelation banned: user with expiration\npermission view = owner - banned\n}"}`)
	skew.Store(int64(2 * time.Hour))
	for _, h := range members {
		testenv.Eventually(t, "the clock is disputed", func() bool { return h.Replica.ClockFault() != nil })
		testenv.Eventually(t, "the member is ready", func() bool { return h.Server.Ready() == nil })
	}
	expect(false, permanent, "WriteRelationships", `{"updates": [{"operation": "OPERATION_TOUCH", "relationship": {`+doc+`, "relation": "banned", `+anne+`, "optionalExpiresAt": "`+soon+`"}}]}`)
	for _, c := range []struct{ method, request, timed string }{
		{"CheckPermission", `{` + doc + `, "permission": %q, ` + anne + `}`, "view"},
		{"LookupResources", `{"resourceObjectType": "doc", "permission": %q, ` + anne + `}`, "view"},
		{"LookupSubjects", `{` + doc + `, "permission": %q, "subjectObjectType": "user"}`, "view"},
		{"ExpandPermissionTree", `{` + doc + `, "permission": %q}`, "view"},
		{"ListRows", `{"follow": [{"resourceType": "doc", "permission": %q, "subjectType": "user"}]}`, "view"},
		{"ReadRelationships", `{"relationshipFilter": {"resourceType": "doc", "optionalRelation": %q}}`, "banned"},
		{"DeleteRelationships", `{"relationshipFilter": {"resourceType": "doc", "optionalRelation": %q}}`, "banned"},
	} {
		expect(false, permanent, c.method, fmt.Sprintf(c.request, "owner"))
		expect(true, permanent, c.method, fmt.Sprintf(c.request, c.timed))
	}
	expect(true, permanent, "ExperimentalCountRelationships", `{"name": "bans"}`)
	expect(false, permanent, "ReadSchema", `{}`)
	expect(true, temporary, "ReadSchema", `{}`)
}

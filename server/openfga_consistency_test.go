package server_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestDefaultConsistency asks a node without a quorum, which can answer only local reads.
func TestDefaultConsistency(t *testing.T) {
	for _, local := range []bool{false, true} {
		t.Run(fmt.Sprint("local=", local), func(t *testing.T) {
			t.Parallel()
			all := servertest.StartCluster(t, 2, func(c *server.Config) { c.LocalReads = local })
			h, client := all[0], fga.NewOpenFGAServiceClient(all[0].Conn)
			created, err := client.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
			if err != nil {
				t.Fatal(err)
			}
			m := transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\n relations\n  define boss: [user]")
			if _, err := client.WriteAuthorizationModel(t.Context(), &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions}); err != nil {
				t.Fatal(err)
			}
			token := h.WriteSchema("definition user {\n\trelation boss: user\n\tpermission manage = boss\n}")
			side, err := h.Server.NewHTTP(server.HTTPConfig{})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = side.Close() }()
			all[1].Stop()

			var running sync.WaitGroup
			defer running.Wait()
			ask := func(path, body, atLeast string, answers bool) {
				running.Go(func() {
					w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://127.0.0.1"+path, strings.NewReader(body))
					r.Header = http.Header{"Content-Type": {"application/json"}, "Pemba-At-Least": {atLeast}}
					if side.ServeHTTP(w, r); answers && w.Code != http.StatusOK || !answers && w.Code < 500 {
						t.Errorf("%s %s, at least %s: %d %s", path, body, cmp.Or(atLeast, "none"), w.Code, w.Body)
					}
				})
			}
			const key = `"tuple_key":{"object":"user:al","relation":"boss","user":"user:jo"}`
			store := "/stores/" + created.Id
			for path, fields := range map[string]string{
				"/check": key, "/read": key, "/batch-check": `"checks":[{"correlation_id":"1",` + key + `}]`,
				"/expand":                `"tuple_key":{"object":"user:al","relation":"boss"}`,
				"/list-objects":          `"type":"user","relation":"boss","user":"user:jo"`,
				"/streamed-list-objects": `"type":"user","relation":"boss","user":"user:jo"`,
				"/list-users":            `"object":{"type":"user","id":"al"},"relation":"boss","user_filters":[{"type":"user"}]`,
			} {
				ask(store+path, `{`+fields+`}`, "", local)
				ask(store+path, `{`+fields+`}`, token, true)
				ask(store+path, `{"consistency":"MINIMIZE_LATENCY",`+fields+`}`, "", true)
				ask(store+path, `{"consistency":"HIGHER_CONSISTENCY",`+fields+`}`, "", false)
			}
			running.Go(func() {
				_, err := pembav1.NewPermissionSetsServiceClient(h.Conn).ReadFollowed(t.Context(), &pembav1.ReadFollowedRequest{StoreId: created.Id})
				if (err == nil) != local {
					t.Errorf("ReadFollowed: %v", err)
				}
			})
			for _, path := range []string{"evaluation", "search/subject", "search/resource", "search/action"} {
				const body = `{"subject":{"type":"user","id":"jo"},"action":{"name":"boss"},"resource":{"type":"user","id":"al"}}`
				ask("/access/v1/"+path, body, "", local)
				ask(store+"/access/v1/"+path, body, "", local)
			}
		})
	}
}

// TestConsistentReads also asks a node without a quorum.
func TestConsistentReads(t *testing.T) {
	for _, consistent := range []bool{false, true} {
		t.Run(fmt.Sprint("consistent=", consistent), func(t *testing.T) {
			t.Parallel()
			all := servertest.StartCluster(t, 2, func(c *server.Config) {
				c.StaleReads = !consistent
				c.LocalReads = true
			})
			all[0].WriteSchema("definition user {\n\trelation boss: user\n\tpermission manage = boss\n}")
			side, err := all[0].Server.NewHTTP(server.HTTPConfig{})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = side.Close() }()
			all[1].Stop()

			var running sync.WaitGroup
			defer running.Wait()
			ask := func(path, body string, answers bool) {
				running.Go(func() {
					w := httptest.NewRecorder()
					r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1"+path, strings.NewReader(body))
					r.Header.Set("Content-Type", "application/json")
					side.ServeHTTP(w, r)
					if (answers && w.Code != http.StatusOK) || (!answers && w.Code < 500) {
						t.Errorf("%s %s: %d %s", path, body, w.Code, w.Body)
					}
				})
			}
			const resource = `"resource":{"objectType":"user","objectId":"al"},"permission":"manage"`
			const subject = `"subject":{"object":{"objectType":"user","objectId":"jo"}}`
			for path, fields := range map[string]string{
				"/v1/permissions/check":        resource + "," + subject,
				"/v1/permissions/checkbulk":    `"items":[{` + resource + "," + subject + `}]`,
				"/v1/permissions/expand":       resource,
				"/v1/permissions/resources":    `"resourceObjectType":"user","permission":"manage",` + subject,
				"/v1/permissions/subjects":     resource + `,"subjectObjectType":"user"`,
				"/v1/relationships/read":       `"relationshipFilter":{"resourceType":"user"}`,
				"/v1/relationships/exportbulk": `"optionalLimit":1`,
				"/pemba/v1/documents/list":     `"prefix":"app/"`,
				"/pemba/v1/contextual/explain": resource + "," + subject,
			} {
				ask(path, "{"+fields+"}", !consistent)
				ask(path, `{"consistency":{"minimizeLatency":true},`+fields+"}", true)
			}
			for _, path := range []string{"evaluation", "search/subject", "search/resource", "search/action"} { // --local-reads decides
				ask("/access/v1/"+path, `{"subject":{"type":"user","id":"jo"},"action":{"name":"boss"},"resource":{"type":"user","id":"al"}}`, true)
			}
		})
	}
}

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/server"
)

// TestLaterPagesAreCached uses lookups so small that they are cached only if the engine is told
// the size of a page.
func TestLaterPagesAreCached(t *testing.T) {
	const search = `{"subject":{"type":"user","id":"0"},"action":{"name":"reader"},"resource":{"type":"page","id":"0"},"page":{"limit":3,"token":"NEXT"}}`
	var tuples []string
	var updates []*v1.RelationshipUpdate
	for i := 1; i <= 11; i++ {
		for _, ids := range [][2]string{{"0", fmt.Sprint(i)}, {fmt.Sprint(i), "0"}} {
			tuples = append(tuples, "page:"+ids[0]+"#reader@user:"+ids[1])
			updates = append(updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: &v1.Relationship{
				Resource: &v1.ObjectReference{ObjectType: "page", ObjectId: ids[0]}, Relation: "reader",
				Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: ids[1]}},
			}})
		}
	}
	n := start(t, server.Config{})
	_, err := v1.NewSchemaServiceClient(n.conn).WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: "definition user {}\ndefinition page { relation reader: user }"})
	must(t, err)
	_, err = v1.NewPermissionsServiceClient(n.conn).WriteRelationships(t.Context(), &v1.WriteRelationshipsRequest{Updates: updates})
	must(t, err)
	listed, searched := "/stores/"+n.newStore(t, pages, tuples...), "/stores/"+n.newStore(t, pages, tuples...)
	for path, body := range map[string]string{
		listed + "/list-objects":                `{"type":"page","relation":"reader","user":"user:0"}`,
		listed + "/list-users":                  `{"object":{"type":"page","id":"0"},"relation":"reader","user_filters":[{"type":"user"}]}`,
		searched + "/access/v1/search/resource": search,
		searched + "/access/v1/search/subject":  search,
		"/access/v1/search/resource":            search,
		"/access/v1/search/subject":             search,
	} {
		before, requests := n.replica.StoreStats().Cache.Answers, 0
		for next := ""; next != "" || requests == 0; requests++ {
			resp, text := n.request(t, http.MethodPost, path, strings.Replace(body, "NEXT", next, 1), "Content-Type", "application/json", "Pemba-Limit", "3", "Pemba-Next", next)
			var answer struct {
				Page struct {
					Next string `json:"next_token"`
				}
			}
			if err := json.Unmarshal([]byte(text), &answer); err != nil || resp.StatusCode != http.StatusOK {
				t.Fatalf("%s: %s", path, text)
			}
			next = cmp.Or(answer.Page.Next, resp.Header.Get("Pemba-Next"))
		}
		after := n.replica.StoreStats().Cache.Answers
		if hits, misses := after.Hits-before.Hits, after.Misses-before.Misses; requests != 4 || hits != 3 || misses != 1 {
			t.Errorf("%s: %d pages with %d hits and %d misses, want 4, 3 and 1", path, requests, hits, misses)
		}
	}
}

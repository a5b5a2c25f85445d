package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestAuthZENInStore(t *testing.T) {
	const text = `type user
type Doc
 relations
  define banned: [user]
  define can-read: [user, user:*, user with office] but not banned
condition office(inside: bool) {
  inside
}`
	n := start(t, server.Config{})
	id := n.newStore(t, text, "Doc:a.txt#can-read@user:jo@x.org", "Doc:b#can-read@user:*", "Doc:b#banned@user:al", "Doc:c#can-read@user:jo@x.org?office")
	body := func(user, action, doc, more string) string {
		return fmt.Sprintf(`{"subject":{"type":"user","id":%q},"action":{"name":%q},"resource":{"type":"Doc","id":%q}%s}`, user, action, doc, more)
	}
	expect := func(path, body string, code int, want string, headers ...string) string {
		t.Helper()
		resp, got := n.request(t, "POST", "/stores/"+id+"/access/v1/"+path, body, append(headers, "Content-Type", "application/json")...)
		if resp.StatusCode != code || !strings.Contains(got, want) {
			t.Errorf("%s %s: %d %s, want %d %s", path, body, resp.StatusCode, got, code, want)
		}
		return got
	}
	jo := func(doc, more string) string { return body("jo@x.org", "can-read", doc, more) }
	expect("evaluation", jo("a.txt", ""), 200, `{"decision":true}`)
	expect("evaluation", body("al", "can-read", "b", ""), 200, `{"decision":false}`)
	expect("evaluation", body("al", "can-read:", "b", ""), 200, `"status":404`)
	expect("evaluation", body("*", "can-read", "b", ""), 200, `"status":400`)
	expect("evaluation", body("al#x", "can-read", "b", ""), 200, `"status":400`)
	expect("evaluation", jo("c", ""), 200, `"missing_context":["inside"]`)
	expect("evaluation", jo("c", `,"context":{"inside":true}`), 200, `{"decision":true}`)
	expect("evaluations", jo("b", `,"evaluations":[{},{"action":{"name":"banned"}}]`), 200, `[{"decision":true},{"decision":false}]`)
	expect("search/subject", jo("b", ""), 200, `"everyone":{"except":["al"]}`)
	expect("search/subject", jo("a.txt", ""), 200, `[{"type":"user","id":"jo@x.org"}]`)
	for _, path := range []string{"search/subject", "search/action"} {
		expect(path, jo("c", ""), 200, `"context":{"missing_context":["inside"]},"results":[]`)
	}
	expect("search/resource", jo("", ""), 200, `"context":{"missing_context":["inside"]},"results":[{"type":"Doc","id":"a.txt"},{"type":"Doc","id":"b"}]`)
	search := fmt.Sprintf(`{"storeId":%q,"query":{"objectType":"Doc","relation":"can-read","userType":"user","userId":"jo@x.org"}}`, id)
	if _, got := n.request(t, "POST", "/pemba/v1/stores/search", search); !strings.Contains(got, `"b"`) || strings.Contains(got, `"c"`) {
		t.Errorf("a search without with_conditional: %s", got)
	}
	expect("search/action", jo("b", ""), 200, `[{"name":"can-read"}]`)
	expect("search/resource", body("al", "nope", "", ""), 200, `"results":[]`)

	var first struct{ Page map[string]any }
	must(t, json.Unmarshal([]byte(expect("search/resource", jo("", `,"page":{"limit":1}`), 200, `"id":"a.txt"}]`)), &first))
	next := jo("", fmt.Sprintf(`,"page":{"token":%q}`, first.Page["next_token"]))
	expect("search/resource", next, 200, `[{"type":"Doc","id":"b"}]`)
	old, err := n.DescribeStore(t.Context(), &pembav1.DescribeStoreRequest{StoreId: id})
	must(t, err)
	_, err = n.writeModel(t.Context(), id, parseModel(t, strings.Replace(text, "user:*, ", "", 1)))
	must(t, err)
	expect("search/resource", next, 200, `"results":[]`)
	expect("evaluation", jo("b", ""), 200, `{"decision":false}`)
	expect("evaluation", jo("b", ""), 200, `{"decision":true}`, "Openfga-Authorization-Model-Id", old.ModelId)

	for _, path := range []string{"/", "/stores/"} {
		if _, got := n.request(t, "GET", "/.well-known/authzen-configuration"+path+id, ""); !strings.Contains(got, "/stores/"+id+"/access/v1/evaluation") {
			t.Errorf("discovery: %s", got)
		}
	}
	closed := func(code int, want string) {
		expect("search/resource", next, code, want)
		for _, path := range []string{"evaluation", "evaluations", "search/subject", "search/resource", "search/action"} {
			expect(path, jo("a.txt", ""), code, want)
		}
	}
	_, err = n.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: id, State: &pembav1.ImportState{Suspended: "copying"}})
	must(t, err)
	closed(503, "suspended")
	_, err = n.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: id})
	must(t, err)
	closed(404, "not found")

	id = n.newStore(t, text)
	expect("evaluation", jo("a.txt", ""), 200, `{"decision":false}`)
	expect("search/resource", next, 400, "another request")
}

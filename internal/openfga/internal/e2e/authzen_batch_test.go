package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/server"
)

// listOf joins count items with commas.
func listOf(count int, item func(int) string) string {
	items := make([]string, count)
	for i := range items {
		items[i] = item(i)
	}
	return strings.Join(items, ",")
}

// allocatedBy returns the MiB that the process allocates during f.
func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

// startWithTeams returns a node and the prefixes of AuthZEN for its main schema and a store. In both,
// jo reads page 1 if the page's team is the subject's first group.
func startWithTeams(t *testing.T) (*node, []string) {
	n := start(t, server.Config{})
	n.wantHTTP(t, 200, "", "/v1/schema/write", `{"schema":"caveat team(subject_groups list<string>, resource_team string) { resource_team == subject_groups[0] }\n`+
		`definition user {}\ndefinition page {\nrelation reader: user with team\n}"}`)
	n.wantHTTP(t, 200, "", "/v1/relationships/write", `{"updates":[{"operation":"OPERATION_TOUCH","relationship":{"resource":{"objectType":"page","objectId":"1"},`+
		`"relation":"reader","subject":{"object":{"objectType":"user","objectId":"jo"}},"optionalCaveat":{"caveatName":"team"}}}]}`)
	id := n.newStore(t, "type user\ntype page\n relations\n  define reader: [user with team]\n"+
		"condition team(subject_groups: list<string>, resource_team: string) {\n  resource_team == subject_groups[0]\n}", "page:1#reader@user:jo?team")
	return n, []string{"/access/v1/", "/stores/" + id + "/access/v1/"}
}

func TestAuthZENBatchSharesValues(t *testing.T) {
	group := func(i int) string { return fmt.Sprintf(`"%036d"`, i) }
	subject := func(groups int) string {
		return `"subject":{"type":"user","id":"jo","properties":{"groups":[` + listOf(groups, group) + `]}}`
	}
	plain := func(i int) string { return fmt.Sprintf(`{"resource":{"type":"page","id":"%d"}}`, i) }
	owned := func(i int) string {
		return fmt.Sprintf(`{"resource":{"type":"page","id":"%d","properties":{"team":%s}}}`, i, group(i-1))
	}
	flags := `"context":{` + listOf(900, func(i int) string { return fmt.Sprintf(`"flag%d":true`, i) }) + `}`
	for name, c := range map[string]struct {
		shared, items string
		code          int
		want          string
	}{
		"120 groups":     {subject(120) + `,"context":{"resource_team":` + group(0) + `}`, listOf(1000, plain), 200, `[{"decision":false},{"decision":true},{"decision":false},`},
		"1,000 groups":   {subject(1000), listOf(10000, plain), 200, `"missing_context":["resource_team"]`},
		"own properties": {subject(1000), listOf(10000, owned), 200, `[{"decision":false},{"decision":true},{"decision":false},`},
		"shared flags":   {subject(1) + "," + flags, listOf(8000, plain), 200, `"missing_context":["resource_team"]`},
		"merged flags":   {subject(1) + "," + flags, listOf(8000, owned), 413, "--max-message-bytes"},
		"a long id":      {`"subject":{"type":"user","id":"` + strings.Repeat("x", 50000) + `"}`, listOf(10000, plain), 413, "--max-message-bytes"},
		"too many":       {subject(1), listOf(10001, func(int) string { return "{}" }), 400, "at most 10000"},
	} {
		body := `{"action":{"name":"reader"},` + c.shared + `,"evaluations":[` + c.items + `]}`
		n, prefixes := startWithTeams(t) // a new node, because a repeated check encodes its context for the result cache
		for _, prefix := range prefixes {
			used := allocatedBy(func() { n.wantHTTP(t, c.code, c.want, prefix+"evaluations", body, "Content-Type", "application/json") })
			if used > 120 {
				t.Errorf("%s, %s: %d MiB were allocated", prefix, name, used)
			}
		}
	}
}

// TestAuthZENBatchEqualsEvaluations tries each way to inherit, replace and override values.
func TestAuthZENBatchEqualsEvaluations(t *testing.T) {
	n, prefixes := startWithTeams(t)
	choices := []struct {
		field  string
		values []string // the first is beside the evaluations
	}{
		{"subject", []string{`{"type":"user","id":"jo","properties":{"groups":["a"]}}`, `{"type":"user","id":"jo"}`, `{"type":"user","id":"jo","properties":{"groups":["b"]}}`}},
		{"resource", []string{`{"type":"page","id":"1","properties":{"team":"a"}}`, `{"type":"page","id":"1"}`, `{"type":"page","id":"1","properties":{"team":"b"}}`}},
		{"context", []string{`{"resource_team":"b"}`, `{}`, `{"subject_groups":["a","b"]}`}},
	}
	const action = `"action":{"name":"reader"}`
	for _, prefix := range prefixes {
		var items, singles, shared []string
		for _, c := range choices {
			shared = append(shared, fmt.Sprintf("%q:%s", c.field, c.values[0]))
		}
		for combination := range 2 * 27 { // the second round finds what the first has kept
			var own, all []string
			for _, c := range choices {
				field := fmt.Sprintf("%q:%s", c.field, c.values[combination%3])
				all = append(all, field)
				if combination%3 > 0 {
					own = append(own, field)
				}
				combination /= 3
			}
			items = append(items, "{"+strings.Join(own, ",")+"}")
			_, text := n.request(t, "POST", prefix+"evaluation", "{"+action+","+strings.Join(all, ",")+"}", "Content-Type", "application/json")
			singles = append(singles, strings.TrimSpace(text))
		}
		body := "{" + action + "," + strings.Join(shared, ",") + `,"evaluations":[` + strings.Join(items, ",") + "]}"
		_, text := n.request(t, "POST", prefix+"evaluations", body, "Content-Type", "application/json")
		var got struct{ Evaluations []json.RawMessage }
		must(t, json.Unmarshal([]byte(text), &got))
		if len(got.Evaluations) != len(items) || !strings.Contains(text, "true") {
			t.Fatalf("%s: %s", prefix, text)
		}
		for i, answer := range got.Evaluations {
			if string(answer) != singles[i] {
				t.Errorf("%s %s: %s in the batch, %s alone", prefix, items[i], answer, singles[i])
			}
		}
	}
}

func TestBulkCheckLimitsEachContext(t *testing.T) {
	n, prefixes := startWithTeams(t)
	half := strings.Repeat("x", 33000)
	body := `{"subject":{"type":"user","id":"jo"},"action":{"name":"reader"},"resource":{"type":"page","id":"1"},` +
		`"context":{"a":"` + half + `","b":"` + half + `"},"evaluations":[{},{}]}`
	n.wantHTTP(t, 400, "--max-caveat-context-size", prefixes[0]+"evaluations", body, "Content-Type", "application/json")
}

// TestStrangersBodyIsNotDecoded sends bodies that take about 50 times their size when decoded.
func TestStrangersBodyIsNotDecoded(t *testing.T) {
	n := start(t, withKeys(t, "admin"))
	const store = "/stores/01ARZ3NDEKTSV4RRFFQ69G5FAV"
	large := `{"context":{"a":[` + strings.Repeat("1,", 1<<20) + `1]}}`
	// This one is small, but its items would be merged with the context until they reach the size limit.
	merging := `{"subject":{"type":"user","id":"jo"},"resource":{"type":"page","id":"1"},"context":{` + listOf(2000, func(i int) string { return fmt.Sprintf(`"%d":1`, i) }) +
		`},"evaluations":[` + listOf(800, func(int) string { return `{"action":{"name":"read","properties":{"a":1}}}` }) + `]}`
	for i, c := range []struct{ path, body, want string }{
		{"/access/v1/evaluations", merging, ""},
		{"/access/v1/evaluation", large, ""},
		{"/access/v1/search/action", large, ""},
		{store + "/access/v1/evaluations", large, ""},
		{"/v1/permissions/check", large, `"code":16`},
		{"/v1/permissions/check?any=query", large, `"code":16`},
		{"/v1/permissions/resources", large, `"code":16`},
		{store + "/check", large, `"unauthenticated"`},
		{store + "/streamed-list-objects", large, `"unauthenticated"`},
	} {
		used := allocatedBy(func() {
			n.wantHTTP(t, http.StatusUnauthorized, c.want, c.path, c.body, "Content-Type", "application/json", "Authorization", "Bearer wrong")
		})
		if used > 10 {
			t.Errorf("%s: %d MiB were allocated", c.path, used)
		}
		if got := n.metric(t, `pemba_auth_failures_total\{reason="[a-z_]*(?:invalid|wrong|unknown)[a-z_]*"\}`); got != float64(i+1) {
			t.Errorf("%s: %v failures after %d requests", c.path, got, i+1)
		}
	}
	const started = `grpc_server_started_total{grpc_method="CheckBulkPermissions",grpc_service="authzed.api.v1.PermissionsService",grpc_type="unary"}`
	n.wantHTTP(t, 413, "", "/access/v1/evaluations", merging+strings.Repeat(" ", 100000), "Content-Type", "application/json", "Authorization", "Bearer key-of-admin")
	if got := n.metric(t, regexp.QuoteMeta(started)); got != 4 {
		t.Errorf("4 requests were counted as %v", got)
	}
}

package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestMistakenRequests sends writes that would do more, or less, than was meant.
func TestMistakenRequests(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema(recheckSchema)
	w.Write("document:a#viewer@team:hr#member[open]")
	const write, remove, transact = "POST /v1/relationships/write", "POST /v1/relationships/delete", "POST /pemba/v1/transactions/write"
	filter := func(more string) string { return `{"relationshipFilter":{"resourceType":"document",` + more + `}}` }
	deletion := func(subjectType, id, more string) string {
		return fmt.Sprintf(`{"updates":[{"operation":"OPERATION_DELETE","relationship":{"resource":{"objectType":"document","objectId":"b"},`+
			`"relation":"viewer","subject":{"object":{"objectType":%q,"objectId":%q}%s}}}]}`, subjectType, id, more)
	}
	contextual := func(more string) string {
		const ends = `"resource":{"objectType":"document","objectId":"b"},"subject":{"object":{"objectType":"user","objectId":"ana"}}`
		return `{` + ends + `,"permission":"viewer","contextualRelationships":[{` + ends + `,"relation":"viewer",` + more + `}]}`
	}
	teamItself := func(id string) string {
		return `{"resourceType":"document","optionalSubjectFilter":{"subjectType":"team","optionalSubjectId":"` + id + `","optionalRelation":{}}}`
	}
	for _, c := range []struct{ route, body, refusal string }{
		{remove, filter(`"resourceId":"b"`), `"relationshipFilter.resourceId": did you mean "optionalResourceId"`},
		{remove, filter(`"resource_ids":["b"]`), `mean "optionalResourceId"`},
		{remove, filter(`"OptionalResourceID":"b"`), `mean "optionalResourceId"`},
		{remove, filter(`"optinalRelation":"viewer"`), `mean "optionalRelation"`},
		{remove, filter(`"optionalResourceId":"b","note":""`), ""},
		{remove, `{"relationshipFilter":{"resourceType":"document"}},"optionalLimit":1}`, "text follows the request"},
		{transact, `{"guard":[]}`, `mean "guards"`},
		{transact, `{"gaurds":[]}`, `mean "guards"`},
		{write, `{"precondition":[]}`, `mean "optionalPreconditions"`},
		{write, `{"optionalTransactionMetadata":{"field":1}}`, ""},
		{"POST /v1/relationships/importbulk", `{"relationships":[{"expiresAt":"2100-01-01T00:00:00Z"}]}`, `mean "optionalExpiresAt"`},
		{"POST /stores/01ARZ3NDEKTSV4RRFFQ69G5FAV/write", `{"writes":{"tuple_keys":[{"conditions":{}}]}}`, `mean "condition"`},
		{"DELETE /portal/v1/administrators/a?userID=b", "", `mean "userId"`},
		{"POST /v1/relationships/read", filter(`"resourceId":"b"`), ""},
		{"POST /v1/permissions/check", `{"contextualRelationships":[{}]}`, "only the requests of /pemba/v1/contextual/"},
		{"POST /pemba/v1/contextual/check", `{"contextualTuples":[{}]}`, `mean "contextualRelationships"`},
		{"POST /pemba/v1/contextual/check", contextual(`"expiresAt":"2001-01-01T00:00:00Z"`), `"contextualRelationships[0].expiresAt": did you mean "optionalExpiresAt"`},
		{"POST /pemba/v1/contextual/check", contextual(`"caveat":{"caveatName":"open"}`), `mean "optionalCaveat"`},
		{"POST /pemba/v1/contextual/check", contextual(`"optionalCaveat":{"caveatName":"open","contexts":{}}`), `mean "context"`},
		{"POST /pemba/v1/contextual/check", contextual(`"expiration":"2001-01-01T00:00:00Z"`), `mean "optionalExpiresAt"`},
		{"POST /v1/relationships/importbulk", `{"relationships":[{"condition":{}}]}`, `mean "optionalCaveat"`},
		{"POST /pemba/v1/contextual/check", contextual(`"note":"mine"`), ""},
		{"POST /stores/01ARZ3NDEKTSV4RRFFQ69G5FAV/check", `{"contextual_tuples":{"tuple_keys":[{"conditions":{}}]}}`, `mean "condition"`},

		{write, deletion("team", "hr", ""), "INVALID_SUBJECT_TYPE"},
		{transact, deletion("user", "*", ""), "INVALID_SUBJECT_TYPE"},
		{write, deletion("team", "hr", `,"optionalRelation":"member"`), ""},
		{remove, `{"relationshipFilter":` + teamItself("hr") + `}`, ""},
		{transact, `{"deletes":[` + teamItself("hr") + `]}`, "would leave document:a#viewer@team:hr#member"},
		{transact, `{"deletes":[` + teamItself("it") + `]}`, ""},
	} {
		method, path, _ := strings.Cut(c.route, " ")
		want := http.StatusBadRequest
		if c.refusal == "" {
			want = http.StatusOK
		}
		if resp, text := w.Do(t, method, path, c.body, nil); resp.StatusCode != want || !strings.Contains(strings.ReplaceAll(text, `\`, ""), c.refusal) {
			t.Errorf("%s %s: %s %s; want %d %s", c.route, c.body, resp.Status, text, want, c.refusal)
		}
	}
	if _, text := w.Do(t, "POST", "/v1/relationships/read", filter(`"optionalResourceId":"a"`), nil); !strings.Contains(text, `"hr"`) {
		t.Errorf("the relationship is gone: %s", text)
	}
	if !w.Logs.Has("field=relationshipFilter.note") {
		t.Errorf("the ignored field is not in the log:\n%s", w.Logs.Text())
	}
}

func TestMistakenTupleDeletes(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	post := func(path, body string, want int) string {
		t.Helper()
		resp, text := w.Do(t, http.MethodPost, path, body, nil)
		if resp.StatusCode != want || want == http.StatusBadRequest && !strings.Contains(text, "specify the user as 'team:hr#member'") {
			t.Fatalf("%s %s: %s %s", path, body, resp.Status, text)
		}
		return text
	}
	id := strings.Split(post("/stores", `{"name":"docs"}`, http.StatusCreated), `"`)[3]
	post("/stores/"+id+"/authorization-models", `{"schema_version":"1.1","type_definitions":[{"type":"user"},{"type":"team","relations":{"member":{"this":{}}},
		"metadata":{"relations":{"member":{"directly_related_user_types":[{"type":"user"},{"type":"team","relation":"member"}]}}}}]}`, http.StatusCreated)
	const right, wrong = `{"user":"team:hr#member","relation":"member","object":"team:all"}`, `{"user":"team:hr","relation":"member","object":"team:all"}`
	write, filter := "/stores/"+id+"/write", `{"storeId":"`+id+`","user":"team:hr"}`
	post(write, `{"writes":{"tuple_keys":[`+right+`]}}`, http.StatusOK)
	post(write, `{"deletes":{"on_missing":"ignore","tuple_keys":[`+wrong+`]}}`, http.StatusOK) // as in OpenFGA
	post("/pemba/v1/stores/delete-tuples", filter, http.StatusBadRequest)
	post(write, `{"deletes":{"on_missing":"ignore","tuple_keys":[`+wrong+","+right+`]}}`, http.StatusOK)
	post("/pemba/v1/stores/delete-tuples", filter, http.StatusOK)
}

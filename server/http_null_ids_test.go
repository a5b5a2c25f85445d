package server_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

func TestNullIDsDeleteNothing(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema("definition user {}\ndefinition document { relation viewer: user }")
	const remove, matching, transact = "/v1/relationships/delete", "/pemba/v1/transactions/delete-matching", "/pemba/v1/transactions/write"
	const nullUser = `"optionalSubjectFilter":{"subjectType":"user","optionalSubjectId":null,"optionalRelation":null}`
	for _, c := range []struct{ path, body, refusal string }{
		{remove, `{"relationshipFilter":{"resourceType":"document","optionalResourceId":null}}`, "relationshipFilter.optionalResourceId is null"},
		{remove, `{"relationship_filter":{"resource_type":"document","optional_resource_id_prefix":null}}`, "optional_resource_id_prefix is null"},
		{remove, `{"relationshipFilter":{"resourceType":"document",` + nullUser + `},"optionalLimit":9}`, "optionalSubjectFilter.optionalSubjectId is null"},
		{matching, `{"delete":{"relationshipFilter":{"resourceType":"document","optionalResourceId":null}}}`, "delete.relationshipFilter.optionalResourceId is null"},
		{transact, `{"deletes":[{"optionalResourceId":"a"},{"resourceType":"document","optionalResourceId":null}]}`, "deletes[1].optionalResourceId is null"},
		{"/pemba/v1/stores/delete-tuples", `{"object":null,"relation":"viewer"}`, "object is null"},
		{"/pemba/v1/stores/stream-delete-tuples", `{"object":"document:","user":null}`, "user is null"},

		{remove, `{"relationshipFilter":{"optionalResourceId":"a","optionalResourceIdPrefix":null,"optionalRelation":null,"optionalSubjectFilter":null}}`, ""},
		{remove, `{"relationshipFilter":{"optionalResourceId":"a",` + nullUser + `}}`, ""},
		{remove, `{"relationshipFilter":{"optionalResourceId":null,"optionalResourceIdPrefix":"a"}}`, ""},
		{remove, `{"relationshipFilter":{"resourceType":"document","optionalSubjectFilter":null},"optionalLimit":null}`, ""},
		{transact, `{"deletes":[{"optionalResourceId":null,"optionalSubjectFilter":{"subjectType":"user","optionalSubjectId":"ana"}}]}`, ""},
	} {
		w.Write("document:a#viewer@user:ana")
		want := http.StatusBadRequest
		remaining := 1
		if c.refusal == "" {
			want = http.StatusOK
			remaining = 0
		}
		resp, text := w.Do(t, http.MethodPost, c.path, c.body, nil)
		if resp.StatusCode != want || !strings.Contains(text, c.refusal) || w.CountDocuments() != remaining {
			t.Errorf("%s %s: status %d, and %d relationships remain: %s", c.path, c.body, resp.StatusCode, w.CountDocuments(), text)
		}
	}
}

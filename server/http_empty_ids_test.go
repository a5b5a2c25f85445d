package server_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

func TestEmptyIDsDeleteNothing(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema("definition user {}\ndefinition document { relation viewer: user }")
	const remove, matching, transact = "/v1/relationships/delete", "/pemba/v1/transactions/delete-matching", "/pemba/v1/transactions/write"
	const users = `{"resourceType":"document","optionalSubjectFilter":{"subjectType":"user"}}`
	for _, c := range []struct{ path, body, refusal string }{
		{remove, `{"relationshipFilter":{"resourceType":"document","optionalResourceId":""}}`, "relationshipFilter.optionalResourceId is empty"},
		{remove, `{"relationship_filter":{"resource_type":"document","optional_resource_id_prefix":""},"note":1}`, "optional_resource_id_prefix is empty"},
		{remove, `{"relationshipFilter":{"optionalResourceId":"","optionalResourceIdPrefix":"a"}}`, "optionalResourceId is empty"},
		{remove, `{"relationshipFilter":{"optionalResourceId":"a","optionalSubjectFilter":{"subjectType":"user","optionalSubjectId":""}},"optionalLimit":9}`, "optionalSubjectId is empty"},
		{remove + "?trace=1", `{"relationshipFilter":{"resourceType":"document","optionalResourceId":""}}`, "is empty"},
		{matching, `{"delete":{"relationshipFilter":{"resourceType":"document","optionalResourceId":""}}}`, "delete.relationshipFilter.optionalResourceId is empty"},
		{transact, `{"deletes":[{"optionalResourceId":"a"},{"resourceType":"document","optional_resource_id":""}]}`, "deletes[1].optional_resource_id is empty"},
		{"/pemba/v1/stores/delete-tuples", `{"object":"document:a","user":""}`, "user is empty"},
		{"/pemba/v1/stores/stream-delete-tuples", `{"object":"","user":"user:ana"}`, "object is empty"},

		{remove, `{"relationshipFilter":` + users + `}`, "set optional_limit"},
		{matching, `{"delete":{"relationshipFilter":` + users + `}}`, "expected_digest"},
		{transact, `{"deletes":[` + users + `]}`, "call DeleteRelationships with optional_limit"},

		{remove, `{"relationshipFilter":` + users + `,"optionalLimit":9}`, ""},
		{remove, `{"relationshipFilter":{"resourceType":"document"}}`, ""},
		{remove, `{"relationshipFilter":{"resourceType":"document","optionalRelation":"viewer"}}`, ""},
		{remove, `{"relationshipFilter":{"optionalResourceIdPrefix":"a","optionalSubjectFilter":{"subjectType":"user"}}}`, ""},
		{remove, `{"relationshipFilter":{"optionalResourceId":"a","optionalResourceIdPrefix":"","optionalRelation":""}}`, ""},
		{transact, `{"deletes":[{"optionalSubjectFilter":{"subjectType":"user","optionalSubjectId":"ana","optionalRelation":{"relation":""}}}]}`, ""},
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

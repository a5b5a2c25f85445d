package server_test

import (
	"net/http"
	"strconv"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestStalenessIsTold checks that the answers of every API have their staleness.
func TestStalenessIsTold(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	if _, err := w.Schemas.WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: "definition user {}\ndefinition document {\n\trelation viewer: user\n}"}); err != nil {
		t.Fatal(err)
	}
	const key = "pemba-staleness-ms"
	told := func(what string, values []string, want bool) {
		t.Helper()
		if !want && len(values) == 0 {
			return
		}
		if len(values) != 1 || !want {
			t.Errorf("%s: %q", what, values)
			return
		}
		if ms, err := strconv.Atoi(values[0]); err != nil || ms < 0 || ms > 10_000 {
			t.Errorf("%s: %q", what, values)
		}
	}
	check := &v1.CheckPermissionRequest{
		Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "a"}, Permission: "viewer",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "anne"}},
	}
	var trailer metadata.MD
	answer, err := w.Permissions.CheckPermission(t.Context(), check, grpc.Trailer(&trailer))
	if err != nil {
		t.Fatal(err)
	}
	told("a check", trailer.Get(key), true)
	check.Consistency = &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: answer.CheckedAt}}
	if _, err := w.Permissions.CheckPermission(t.Context(), check, grpc.Trailer(&trailer)); err != nil {
		t.Fatal(err)
	}
	told("a check at a revision that it names", trailer.Get(key), false)
	stream, err := w.Permissions.LookupResources(t.Context(), &v1.LookupResourcesRequest{ResourceObjectType: "document", Permission: "viewer", Subject: check.Subject})
	if err != nil {
		t.Fatal(err)
	}
	header, err := stream.Header()
	if err != nil {
		t.Fatal(err)
	}
	told("a lookup", header.Get(key), true)

	const anne = `"subject":{"type":"user","id":"anne"}`
	const ours = `{"resource":{"objectType":"document","objectId":"a"},"permission":"viewer","subject":{"object":{"objectType":"user","objectId":"anne"}}}`
	for path, body := range map[string]string{
		"/v1/permissions/check":      ours,
		"/v1/permissions/resources":  `{"resourceObjectType":"document","permission":"viewer","subject":{"object":{"objectType":"user","objectId":"anne"}}}`,
		"/v1/schema/read":            `{}`,
		"/access/v1/evaluation":      `{` + anne + `,"action":{"name":"viewer"},"resource":{"type":"document","id":"a"}}`,
		"/access/v1/search/resource": `{` + anne + `,"action":{"name":"viewer"},"resource":{"type":"document"}}`,
	} {
		resp, text := w.Do(t, http.MethodPost, path, body, http.Header{"Content-Type": {"application/json"}})
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %d %s", path, resp.StatusCode, text)
		}
		told(path, resp.Header.Values(key), true)
	}
}

package checkjson

import (
	"bytes"
	"encoding/json"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// compareWriters requires the same text as protojson's, apart from white space, unless m is declined.
func compareWriters(t *testing.T, m proto.Message) (written bool) {
	t.Helper()
	text, written := Marshal(m)
	if !written {
		return false
	}
	reference, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(m)
	var got, want bytes.Buffer
	if err != nil || json.Compact(&got, text) != nil || json.Compact(&want, reference) != nil || got.String() != want.String() {
		t.Fatalf(" got %s\nwant %s, error %v", text, reference, err)
	}
	return true
}

// compareEchoes compares the responses that repeat the text of a request.
func compareEchoes(t *testing.T, items []*v1.CheckBulkPermissionsRequestItem) {
	t.Helper()
	if len(items) == 0 {
		return
	}
	bulk := &v1.CheckBulkPermissionsResponse{CheckedAt: &v1.ZedToken{Token: "t"}}
	batch := &fga.BatchCheckResponse{Result: map[string]*fga.BatchCheckSingleResult{}}
	for i, item := range items {
		answer := &v1.CheckBulkPermissionsResponseItem{Permissionship: v1.CheckPermissionResponse_Permissionship(1 + i%2)}
		bulk.Pairs = append(bulk.Pairs, &v1.CheckBulkPermissionsPair{Request: item, Response: &v1.CheckBulkPermissionsPair_Item{Item: answer}})
		batch.Result[item.Permission] = &fga.BatchCheckSingleResult{CheckResult: &fga.BatchCheckSingleResult_Allowed{Allowed: i%2 == 0}}
	}
	if !compareWriters(t, bulk) || !compareWriters(t, batch) {
		t.Fatalf("declined a response to %v", items)
	}
}

func TestMarshalAgreesWithProtojson(t *testing.T) {
	const pair = `{"checkedAt":{},"pairs":[{"request":{` + sampleQuestion + `},`
	for _, c := range []struct {
		message proto.Message
		text    string
		written bool
	}{
		{&v1.CheckPermissionResponse{}, `{"checkedAt":{"token":"t"},"permissionship":2}`, true},
		{&v1.CheckPermissionResponse{}, `{}`, false},
		{&v1.CheckPermissionResponse{}, `{"checkedAt":{},"permissionship":9}`, false},
		{&v1.CheckPermissionResponse{}, `{"checkedAt":{},"partialCaveatInfo":{}}`, false},
		{&v1.CheckPermissionResponse{}, `{"checkedAt":{},"debugTrace":{}}`, false},
		{&v1.CheckPermissionResponse{}, `{"checkedAt":{},"optionalExpiresAt":"2030-01-01T00:00:00Z"}`, false},
		{&v1.CheckBulkPermissionsResponse{}, `{}`, false},
		{&v1.CheckBulkPermissionsResponse{}, `{"checkedAt":{}}`, true},
		{&v1.CheckBulkPermissionsResponse{}, pair + `"error":{"code":3}}]}`, true},
		{&v1.CheckBulkPermissionsResponse{}, pair + `"item":{"partialCaveatInfo":{}}}]}`, true},
		{&v1.CheckBulkPermissionsResponse{}, pair + `"item":{"debugTrace":{}}}]}`, true},
		{&fga.CheckResponse{}, `{}`, true},
		{&fga.CheckResponse{}, `{"allowed":true,"resolution":"\""}`, true},
		{&fga.BatchCheckResponse{}, `{"result":{"b":{"error":{"message":"m"}},"a":{}}}`, true},
		{&fga.ListObjectsResponse{}, `{}`, true},
		{&fga.ListObjectsResponse{}, `{"objects":["doc:1","doc:<é\"\n>"]}`, true},
		{&fga.ListUsersResponse{}, `{}`, true},
		{&fga.ListUsersResponse{}, `{"users":[{"object":{"type":"user","id":"<é\">"}},{"object":{}},{},{"wildcard":{"type":"user"}},{"userset":{"id":"a"}}]}`, true},
	} {
		if err := protojson.Unmarshal([]byte(c.text), c.message); err != nil {
			t.Fatal(err)
		}
		if written := compareWriters(t, c.message); written != c.written {
			t.Errorf("%s: written is %t", c.text, written)
		}
	}
	compareWriters(t, &fga.CheckResponse{Resolution: "\xff"})
}

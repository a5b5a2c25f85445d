package e2e

import (
	"regexp"
	"testing"

	"github.com/pemba-authz/pemba/server"
)

// TestRejectedChecksAreCounted checks the series of the alert PembaChecksRejected on every API, for a
// permission that does not exist.
func TestRejectedChecksAreCounted(t *testing.T) {
	n := start(t, server.Config{})
	n.wantHTTP(t, 200, "", "/v1/schema/write", `{"schema":"definition user {}\ndefinition page {\nrelation reader: user\n}"}`)
	store := "/stores/" + n.newStore(t, pages)
	const (
		item       = `"resource":{"objectType":"page","objectId":"1"},"permission":"renamed","subject":{"object":{"objectType":"user","objectId":"jo"}}`
		key        = `"tuple_key":{"object":"page:1","relation":"renamed","user":"user:jo"}`
		evaluation = `{"subject":{"type":"user","id":"jo"},"action":{"name":"renamed"},"resource":{"type":"page","id":"1"}}`
	)
	for path, body := range map[string]string{
		"/v1/permissions/check":                            "{" + item + "}",
		"/v1/permissions/checkbulk":                        `{"items":[{` + item + `}]}`,
		"/v1/experimental/permissions/bulkcheckpermission": `{"items":[{` + item + `}]}`,
		"/access/v1/evaluation":                            evaluation,
		store + "/check":                                   "{" + key + "}",
		store + "/batch-check":                             `{"checks":[{"correlation_id":"1",` + key + `},{"correlation_id":"2",` + checkBody[1:] + `]}`,
		store + "/access/v1/evaluation":                    evaluation,
	} {
		n.request(t, "POST", path, body, "Content-Type", "application/json")
	}
	for series, want := range map[string]float64{
		`grpc_server_handled_total{grpc_code="FailedPrecondition",grpc_method="CheckPermission",grpc_service="authzed.api.v1.PermissionsService",grpc_type="unary"}`: 1,
		`grpc_server_handled_total{grpc_code="InvalidArgument",grpc_method="Check",grpc_service="openfga.v1.OpenFGAService",grpc_type="unary"}`:                      1,

		`pemba_batch_check_errors_total{grpc_method="CheckBulkPermissions"}`: 3,
		`pemba_batch_check_errors_total{grpc_method="BatchCheck"}`:           1,
		`pemba_batch_checks_total{grpc_method="BatchCheck"}`:                 2,
		`pemba_batch_check_errors_total{grpc_method="Evaluate"}`:             1,
	} {
		if got := n.metric(t, regexp.QuoteMeta(series)); got != want {
			t.Errorf("%s is %v, want %v", series, got, want)
		}
	}
}

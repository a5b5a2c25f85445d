package embedded_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// The manual promises each of these.
var promisedServices = []string{
	"authzed.api.materialize.v0.RelationshipsService",
	"authzed.api.materialize.v0.RoaringLookupResourcesService",
	"authzed.api.materialize.v0.WatchPermissionSetsService",
	"authzed.api.materialize.v0.WatchPermissionsService",
	"authzed.api.v1.ExperimentalService",
	"authzed.api.v1.PermissionsService",
	"authzed.api.v1.SchemaService",
	"authzed.api.v1.WatchService",
	"grpc.reflection.v1.ServerReflection",
	"grpc.reflection.v1alpha.ServerReflection",
	"openfga.v1.OpenFGAService",
	"pemba.console.v1.AssertionService",
	"pemba.console.v1.BackupService",
	"pemba.console.v1.HistoryService",
	"pemba.console.v1.ModelToolsService",
	"pemba.console.v1.NodeService",
	"pemba.console.v1.SandboxService",
	"pemba.console.v1.SchemaToolsService",
	"pemba.v1.AccessService",
	"pemba.v1.BackupService",
	"pemba.v1.ChangeService",
	"pemba.v1.ClusterService",
	"pemba.v1.DocumentService",
	"pemba.v1.ExplainService",
	"pemba.v1.LookupService",
	"pemba.v1.MoveService",
	"pemba.v1.PermissionSetsService",
	"pemba.v1.RevisionService",
	"pemba.v1.SchemaService",
	"pemba.v1.StoreQueryService",
	"pemba.v1.StoreService",
	"pemba.v1.SuspensionService",
	"pemba.v1.TransactionService",
}

func TestHealth(t *testing.T) {
	ctx := t.Context()
	db := open(t, t.TempDir())
	health := healthv1.NewHealthClient(db.Conn())

	list, err := health.List(ctx, &healthv1.HealthListRequest{})
	must(t, err)
	for _, service := range promisedServices {
		if got := list.Statuses[service].GetStatus(); got != healthv1.HealthCheckResponse_SERVING {
			t.Errorf("%s is %v", service, got)
		}
	}
	if got, err := health.Check(ctx, &healthv1.HealthCheckRequest{Service: "unknown"}); status.Code(err) != codes.NotFound {
		t.Errorf("an unknown service: %v, %v", got, err)
	}

	watch, err := health.Watch(ctx, &healthv1.HealthCheckRequest{})
	must(t, err)
	first, err := watch.Recv()
	expect(t, "SERVING", nil)(first.GetStatus(), err)
	must(t, db.Close())
	if _, err := watch.Recv(); err == nil {
		t.Error("a health watch survived Close")
	}
}

func TestHealthFollowsTheNode(t *testing.T) {
	db := open(t, t.TempDir())
	_, err := pembav1.NewClusterServiceClient(db.Conn()).Drain(t.Context(), &pembav1.DrainRequest{})
	must(t, err)
	got, err := healthv1.NewHealthClient(db.Conn()).Check(t.Context(), &healthv1.HealthCheckRequest{})
	expect(t, "NOT_SERVING", nil)(got.GetStatus(), err)
}

func TestConsoleListsTheAPIs(t *testing.T) {
	db := open(t, t.TempDir())
	settings, err := consolev1.NewNodeServiceClient(db.Conn()).ReadSettings(t.Context(), &consolev1.ReadSettingsRequest{})
	must(t, err)
	on := map[string]bool{}
	for _, surface := range settings.Surface {
		on[surface.Name] = surface.On
	}
	if !on["openfga.v1"] || on["authentication"] || on["pemba.portal.v1"] {
		t.Errorf("want OpenFGA's API, and neither authentication nor the portal: %v", on)
	}
}

func TestStoredAssertions(t *testing.T) {
	ctx := t.Context()
	db := open(t, t.TempDir())
	must(t, db.Write(ctx, "doc:a#viewer@user:ana"))
	assertions := consolev1.NewAssertionServiceClient(db.Conn())
	set := &consolev1.AssertionSet{Name: "viewers", Assertions: []*consolev1.Assertion{
		{Text: "doc:a#view@user:ana", Expected: consolev1.Answer_ANSWER_YES},
		{Text: "doc:a#view@user:bo", Expected: consolev1.Answer_ANSWER_YES},
	}}
	_, err := assertions.SaveAssertions(ctx, &consolev1.SaveAssertionsRequest{Set: set})
	must(t, err)
	run, err := assertions.RunAssertions(ctx, &consolev1.RunAssertionsRequest{})
	must(t, err)
	if run.Passed != 1 || run.Failed != 1 {
		t.Errorf("want one passed and one failed assertion: %v", run)
	}
}

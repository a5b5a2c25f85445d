package portal

import (
	"slices"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestHeldRoles names every way by which somebody has access to a model.
func TestHeldRoles(t *testing.T) {
	t.Parallel()
	f := customers(t)
	f.further()
	f.by("model_owner", "WorkspaceService/ChangeAccess", `{"id": "$model:sales", "changes": [{"member": {"group": "$group:further1"}, "role": "contributor", "presentRole": "editor"}]}`)
	f.by("modeler_service_owner", "SubscriptionService/IncludeUsers", `{"id": "$subscription:modeler", "members": [{"user": "$user:by_group"}], "role": "viewer"}`)
	find := func(search string) (*portalv1.ListAccessToResponse, error) {
		return (&auditService{Portal: f.portal}).ListAccessTo(f.as("model_owner"), &portalv1.ListAccessToRequest{Resource: "model:" + f.ids["model:sales"], Permission: "read", Search: search})
	}
	got, err := find(" BY_group")
	done(t, err)
	if len(got.Holders) != 1 {
		t.Fatalf("the search finds %v", got.Holders)
	}
	var roles []string
	for _, r := range got.Holders[0].Roles {
		roles = append(roles, r.On+"#"+r.Role+"@"+r.Through.GetName())
	}
	if want := []string{"model#contributor@further1", "subscription#viewer@"}; !slices.Equal(roles, want) {
		t.Errorf("roles %q, want %q", roles, want)
	}
	if may := slices.Sorted(slices.Values(got.Holders[0].Permissions)); !slices.Equal(may, []string{"comment", "read"}) || !slices.Contains(got.Permissions, "share") {
		t.Errorf("permissions %q of %q", may, got.Permissions)
	}
	if _, err := find(strings.Repeat("a", maxSearch+1)); err == nil {
		t.Error("a search that is too long is answered")
	}
}

func TestLookupOverMemoryBudget(t *testing.T) {
	t.Parallel()
	f := customers(t)
	f.portal.LimitMemory(1, "--memory-limit")
	defer f.portal.LimitMemory(0, "")
	r := &portalv1.ListAccessToRequest{Resource: "model:" + f.ids["model:sales"], Permission: "read"}
	if _, err := (&auditService{Portal: f.portal}).ListAccessTo(f.as("model_owner"), r); err == nil || !strings.Contains(err.Error(), "--memory-limit") {
		t.Errorf("a lookup over the budget: %v", err)
	}
}

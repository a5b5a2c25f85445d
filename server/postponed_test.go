package server_test

import (
	"fmt"
	"testing"

	"github.com/authzed/authzed-go/pkg/responsemeta"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// TestChecksGetLists checks that single checks, which leave member lists to the background,
// end up being answered from one.
func TestChecksGetLists(t *testing.T) {
	h := start(t, nil)
	h.writeSchema(`definition user {}
		definition group { relation member: user | group#member }
		definition doc {
			relation viewer: group#member
			permission view = viewer
		}`)
	h.write("doc:a#viewer@group:g#member", "group:g#member@group:k#member", "group:k#member@user:ann")
	reads := func(user string, want v1.CheckPermissionResponse_Permissionship) string {
		var trailer metadata.MD
		resp, err := h.permissions.CheckPermission(t.Context(), &v1.CheckPermissionRequest{
			Consistency: fullyConsistent, Resource: object(t, "doc:a"), Permission: "view", Subject: subject(t, user),
		}, grpc.Trailer(&trailer))
		if err != nil || resp.Permissionship != want {
			t.Fatalf("%s: %v, %v", user, resp, err)
		}
		return trailer.Get(string(responsemeta.DispatchedOperationsCount))[0]
	}
	for i := 0; reads(fmt.Sprint("user:stranger", i), v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION) != "0"; i++ {
		if i == 20 {
			t.Fatal("new questions still read after 20 checks")
		}
		h.server.AwaitPostponed(t)
	}
	if n := reads("user:ann", v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION); n != "0" {
		t.Errorf("%s reads for a member", n)
	}
}

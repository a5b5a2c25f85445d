package pembaapi_test

import (
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestImportUpdatesReportsRefusals(t *testing.T) {
	s := startBannedGroups(t, 4)
	client := pembav1.NewTransactionServiceClient(s.Conn)
	r := &pembav1.ImportUpdatesRequest{Updates: parseUpdates(s, "group:x#member@user:a", "group:x#unknown@user:a", "group:x#member@user:a")}
	for _, u := range r.Updates {
		u.Operation = v1.RelationshipUpdate_OPERATION_CREATE
	}
	for _, want := range [][]uint64{{1, 2}, {0, 1, 2}} {
		planned, err := pembav1.NewAccessServiceClient(s.Conn).PlanWrite(t.Context(), &pembav1.PlanWriteRequest{Write: &pembav1.ProposedWrite{Updates: r.Updates}, SkipRefused: true})
		s.Require(err)
		resp, err := client.ImportUpdates(t.Context(), r)
		s.Require(err)
		if planned.Plan.Added != resp.Written || len(planned.Refused) != len(resp.Refused) || (resp.Revision != 0) != (resp.Written > 0) {
			t.Errorf("%v was planned as %v", resp, planned)
		}
		if int(resp.Written) != 3-len(want) || !slices.EqualFunc(resp.Refused, want, func(item *pembav1.RefusedItem, i uint64) bool { return item.Index == i }) {
			t.Errorf("got %v, want the refusals %v", resp, want)
		}
	}
	r.Updates = parseUpdates(s, "-group:x#member@user:a")
	if _, err := client.ImportUpdates(t.Context(), r); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a delete: %v", err)
	}
}

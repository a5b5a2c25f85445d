package bootstrap

import (
	"testing"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// TestEntrance checks that a node asks the leader of a cluster to let it join, no
// matter which other members answer.
func TestEntrance(t *testing.T) {
	alone := &peerv1.StateResponse{Id: "a"}
	removed := &peerv1.StateResponse{Id: "b", Cluster: 7}
	follows := &peerv1.StateResponse{Id: "c", Cluster: 7, Leader: "d"}
	for _, test := range []struct {
		want   *peerv1.StateResponse
		others []*peerv1.StateResponse
	}{
		{nil, nil},
		{nil, []*peerv1.StateResponse{alone}},
		{removed, []*peerv1.StateResponse{alone, removed}},
		{follows, []*peerv1.StateResponse{alone, removed, follows}},
		{follows, []*peerv1.StateResponse{follows, removed}},
	} {
		if got := MemberToAsk(test.others); got != test.want {
			t.Errorf("of %v it asks %v, not %v", test.others, got, test.want)
		}
	}
}

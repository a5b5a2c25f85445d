package bootstrap

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// MemberToAsk returns the member to ask for admission, nil if there is none. It
// prefers one that knows the leader to one that may be cut off or removed.
// It does not choose between rival timelines.
func MemberToAsk(others []*peerv1.StateResponse) *peerv1.StateResponse {
	var best *peerv1.StateResponse
	for _, o := range others {
		superseded := slices.ContainsFunc(others, func(by *peerv1.StateResponse) bool { return timeline.Of(by).Replaces(timeline.Of(o)) })
		switch {
		case o.GetCluster() == 0 || o.GetStopped() != "" || o.GetStanding().GetUnused() || superseded:
		case best == nil || (best.GetLeader() == "" && o.GetLeader() != ""):
			best = o
		case o.GetLeader() != "" && o.GetCluster() == best.GetCluster() && timeline.Of(o) != timeline.Of(best):
			return nil
		}
	}
	return best
}

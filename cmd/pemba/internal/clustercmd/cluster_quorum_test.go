package clustercmd

import (
	"fmt"
	"strings"
	"testing"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestQuorumText holds what is said of the quorum to what is so, for every number of
// voters that there may be, with so many of them gone, and read replicas beside.
func TestQuorumText(t *testing.T) {
	for voters := 1; voters <= 7; voters++ {
		for gone := 0; gone <= voters; gone++ {
			for replicas := range 3 {
				for _, led := range []bool{true, false} {
					quorum := voters/2 + 1
					up := voters - gone
					if led && up < quorum {
						continue // nobody can lead
					}
					s := &pembav1.StatusResponse{Cluster: "c1", Quorum: uint32(quorum)}
					for i := range voters {
						s.Members = append(s.Members, &pembav1.Member{Id: fmt.Sprint(i), Voter: true, Reachable: i < up, Healthy: led && i < up})
					}
					for i := range replicas {
						s.Members = append(s.Members, &pembav1.Member{Id: fmt.Sprint("r", i), Reachable: true, Healthy: led})
					}
					if led {
						s.Leader, s.FailureTolerance = "0", uint32(up-quorum)
					}
					text := quorumText(s)
					want := "NO MORE MAY BE LOST"
					switch {
					case up < quorum:
						want = "IT IS LOST"
					case !led:
						want = "NO LEADER"
					case voters+replicas == 1:
						want = "single-node cluster"
					case up > quorum:
						want = fmt.Sprintf("%d more may be lost", up-quorum)
					}
					if !strings.HasPrefix(text, fmt.Sprintf("%d of %d voter", quorum, voters)) || !strings.Contains(text, want) {
						t.Errorf("%d voters, %d gone, %d read replicas, led %v: %q; want %q", voters, gone, replicas, led, text, want)
					}
					if lost := statusData(s).QuorumLost; lost != (up < quorum) {
						t.Errorf("%d voters, %d gone: as data, the quorum is lost: %v", voters, gone, lost)
					}
				}
			}
		}
	}
}

package clustercmd

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/replica"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Of diverged logs, the newest may be the one that lacks a revocation.
func TestConflictRecoveryAdvice(t *testing.T) {
	for _, rival := range []uint64{0, 1} {
		text := recoverWarning("data", &replica.Inspection{Cluster: 1, Epoch: 1, Rival: rival})
		if strings.Contains(text, "recover the newest") != (rival == 0) || strings.Contains(text, "compare exports") != (rival > 0) {
			t.Errorf("rival epoch %d: wrong advice:\n%s", rival, text)
		}
	}
}

func TestQuorumOfStoppedVoters(t *testing.T) {
	stopped := &pembav1.Member{Voter: true, Reachable: true, Stopped: true}
	text := quorumText(&pembav1.StatusResponse{Quorum: 2, Members: []*pembav1.Member{stopped, stopped, stopped}})
	if !strings.Contains(text, "IT IS LOST: 0 in service") {
		t.Errorf("voters that answer but have stopped: %q", text)
	}
}

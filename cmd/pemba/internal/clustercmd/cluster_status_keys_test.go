package clustercmd

import (
	"strings"
	"testing"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestDifferentKeysFailStatus(t *testing.T) {
	m := &pembav1.Member{Id: "1", Name: "one", Voter: true, Leader: true, Reachable: true, Healthy: true}
	s := &pembav1.StatusResponse{Node: "1", Cluster: "c", Leader: "1", Quorum: 1, Members: []*pembav1.Member{m}, Notes: []string{"No backup."}}
	if !wellStatus(s) {
		t.Error("a note fails the status")
	}
	m.KeysWarning = "its keys differ from those of two"
	if text := statusText(s); wellStatus(s) || memberHealth(m) != "keys differ" || !strings.Contains(text, "(one): "+m.KeysWarning) {
		t.Errorf("well is %v with this status:\n%s", wellStatus(s), text)
	}
}

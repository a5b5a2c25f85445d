package clustercmd

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestStatusWarnings(t *testing.T) {
	s := &pembav1.StatusResponse{Node: "a", Cluster: "c", Leader: "a", Version: 6, Members: []*pembav1.Member{{
		Id: "a", Voter: true, Reachable: true, Healthy: true, VersionLimit: 5,
		CertificateExpiries: map[string]*timestamppb.Timestamp{"peer_ca": {Seconds: 1}},
	}, {Id: "b", Reachable: true, Healthy: true}}}
	for _, want := range []string{"DO NOT RESTART ANY MEMBER", "certificate expired", "(--peer-ca) expired at 1970-01-01T00:00:01Z", "already has version 6"} {
		if text := statusText(s); !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
	if wellStatus(s) {
		t.Error("--exit-status ignores an expired certificate")
	}
}

func TestStatusLowOnMemory(t *testing.T) {
	m := &pembav1.Member{Id: "a", Reachable: true, Healthy: true, LowOnMemory: true}
	s := &pembav1.StatusResponse{Cluster: "c", Leader: "a", Members: []*pembav1.Member{m}}
	if memberHealth(m) != "low on memory" || wellStatus(s) {
		t.Errorf("--exit-status passes: %t\n%s", wellStatus(s), statusText(s))
	}
}

func TestStatusWithoutGraph(t *testing.T) {
	s := &pembav1.StatusResponse{Node: "a", Cluster: "c", Leader: "a", Quorum: 1, Members: []*pembav1.Member{
		{Id: "a", Voter: true, Reachable: true, Healthy: true},
		{Id: "b", Reachable: true, Healthy: true, GraphWarning: "the disk is full"},
	}}
	if text := statusText(s); strings.Count(text, "without its graph") != 1 || !strings.Contains(text, "the disk is full") {
		t.Errorf("want one warning with its reason in:\n%s", text)
	}
	if !wellStatus(s) {
		t.Error("--exit-status fails for a missing graph")
	}
}

func TestStatusLowOnDiskSpace(t *testing.T) {
	m := &pembav1.Member{Id: "a", Reachable: true, Healthy: true, DiskWarning: "a compaction waits"}
	s := &pembav1.StatusResponse{Cluster: "c", Leader: "a", Members: []*pembav1.Member{m}}
	if text := statusText(s); !strings.Contains(text, m.DiskWarning) || memberData(s, m).DiskWarning != m.DiskWarning || !wellStatus(s) {
		t.Errorf("--exit-status passes: %t\n%s", wellStatus(s), text)
	}
}

// TestStatusAllowsNextStop checks that --exit-status passes only if another node may be stopped.
func TestStatusAllowsNextStop(t *testing.T) {
	voter := &pembav1.Member{Id: "a", Voter: true, Reachable: true, Healthy: true}
	readReplica := &pembav1.Member{Id: "b", Reachable: true, Healthy: true}
	joining := &pembav1.Member{Id: "c", Reachable: true, Healthy: true, AwaitsVote: true}
	full := &pembav1.Member{Id: "d", Reachable: true, Healthy: true, AwaitsVote: true, NearlyFull: true}
	for _, c := range []struct {
		name      string
		members   []*pembav1.Member
		tolerance uint32
		well      bool
		text      string
	}{
		{"one node", []*pembav1.Member{voter}, 0, true, "single-node"},
		{"one voter and a read replica", []*pembav1.Member{voter, readReplica}, 0, true, "read replica"},
		{"three voters and a read replica", []*pembav1.Member{voter, voter, voter, readReplica}, 1, true, "1 more may be lost"},
		{"growth from one node", []*pembav1.Member{voter, joining}, 0, false, "c has no vote yet"},
		{"a voter is not replaced yet", []*pembav1.Member{voter, voter}, 0, false, "NO MORE MAY BE LOST"},
		{"a promotion is withheld", []*pembav1.Member{voter, voter, full}, 0, false, "once its disk has enough free space"},
	} {
		s := &pembav1.StatusResponse{Node: "a", Cluster: "c", Leader: "a", Members: c.members, FailureTolerance: c.tolerance}
		if text := statusText(s); wellStatus(s) != c.well || !strings.Contains(text, c.text) {
			t.Errorf("%s: --exit-status passes: %t, want %t and %q in:\n%s", c.name, wellStatus(s), c.well, c.text, text)
		}
	}
}

func TestStatusOfSplit(t *testing.T) {
	for _, other := range []*pembav1.Stranger{
		{Cluster: "d"},
		{Cluster: "c", History: "h"},
		{Cluster: "c", Superseded: true, Stopped: true},
	} {
		s := &pembav1.StatusResponse{Cluster: "c", Leader: "a", Strangers: []*pembav1.Stranger{other}}
		if well := wellStatus(s); well != other.GetStopped() {
			t.Errorf("beside %v, --exit-status passes: %v", other, well)
		}
	}
}

func TestStatusOfStaleCopiesAndDrainedMembers(t *testing.T) {
	m := &pembav1.Member{Id: "a", Reachable: true, Healthy: true}
	s := &pembav1.StatusResponse{Cluster: "c", Leader: "a", Members: []*pembav1.Member{m}, Notes: []string{"A source lags."}}
	if !wellStatus(s) {
		t.Error("--exit-status fails for a note")
	}
	s.StaleCopies = []string{"A source is stale."}
	if text := statusText(s); !strings.Contains(text, "warning  A source is stale.") || len(statusData(s).StaleCopies) != 1 || wellStatus(s) {
		t.Errorf("--exit-status passes: %t\n%s", wellStatus(s), text)
	}
	s.StaleCopies = nil
	m.Draining = true
	if wellStatus(s) || memberData(s, m).Healthy {
		t.Error("a drained member counts as healthy")
	}
}

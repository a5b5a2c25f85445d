package replica

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/clocks"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// The defaults of Autopilot.
const (
	defaultMaxTrailing    = 250
	defaultMaxLastContact = 2 * time.Second
	defaultStabilization  = 10 * time.Second
	defaultMinQuorum      = 3
)

// withDefaults sets the defaults.
func (a Autopilot) withDefaults() Autopilot {
	a.MinQuorum = cmp.Or(a.MinQuorum, defaultMinQuorum)
	a.Stabilization = cmp.Or(a.Stabilization, defaultStabilization)
	a.MaxTrailing = cmp.Or(a.MaxTrailing, defaultMaxTrailing)
	a.MaxLastContact = cmp.Or(a.MaxLastContact, defaultMaxLastContact)
	return a
}

// survey asks the members for their state, and assesses their health. It changes no membership. It calls
// nothing while it holds namesMu.
type survey struct {
	config   *Config
	life     *lifecycle
	local    *localMember
	node     *node
	peers    *peers
	wall     *clocks.Wall
	settings func() settings
	ownState func() *peerv1.StateResponse

	health atomic.Pointer[memberHealth] // only on the leader; the autopilot sets it
	keys   keyComparison

	namesMu sync.Mutex
	names   map[string]string // last known, by id
}

// memberHealth is the state of all members when the leader last asked.
type memberHealth struct {
	at      time.Time
	cluster *Cluster
}

// maxHealthAge is the age at which the leader's knowledge of the other members is too old.
const maxHealthAge = 5 * time.Second

// recent returns the members as the leader last saw them; none on another node.
func (sv *survey) recent() []Member {
	seen := sv.health.Load()
	if seen == nil || time.Since(seen.at) > maxHealthAge {
		return nil
	}
	return seen.cluster.Members
}

// nameMembers remembers the names of members, for when they do not answer.
func (sv *survey) nameMembers(members []Member) {
	sv.namesMu.Lock()
	defer sv.namesMu.Unlock()
	old := sv.names
	sv.names = make(map[string]string, len(members))
	for i := range members {
		m := &members[i]
		if !m.Reachable {
			m.Name = old[m.ID]
		}
		sv.names[m.ID] = m.Name
	}
}

// sortedNames returns the known names, and this node's own.
func (sv *survey) sortedNames(own string) []string {
	sv.namesMu.Lock()
	defer sv.namesMu.Unlock()
	names := slices.AppendSeq([]string{own}, maps.Values(sv.names))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

// cluster is askMembers for a request. It returns ErrClosed or the error of ctx.
func (sv *survey) cluster(ctx context.Context) (*Cluster, error) {
	if isClosed(sv.life.stop) {
		return nil, ErrClosed
	}
	return sv.askMembers(ctx, nil), ctx.Err()
}

// askMembers asks every member for its state.
func (sv *survey) askMembers(ctx context.Context, beat *peerv1.Beat) *Cluster {
	h := sv.local.timeline.Load()
	leader, _ := sv.node.leader()
	c := &Cluster{ID: h.Cluster, Epoch: h.Epoch, Timeline: h.ID, Version: sv.local.version(), Leader: leader, Autopilot: sv.settings().autopilot.withDefaults()}
	servers := sv.node.servers()
	if len(servers) == 0 { // this node has no cluster yet
		servers = []raft.Server{{ID: sv.local.id, Address: raft.ServerAddress(sv.config.Network.Address()), Suffrage: raft.Nonvoter}}
	}
	c.Members = make([]Member, len(servers))
	faults := make([]string, len(servers))
	var asked sync.WaitGroup
	for i, s := range servers {
		asked.Go(func() { c.Members[i], faults[i] = sv.askMember(ctx, s, beat) })
	}
	asked.Wait()
	sv.nameMembers(c.Members)
	sv.keys.observe(c.Members, time.Now())
	markDifferentKeys(c.Members)
	if c.Leader == "" {
		c.Leader = leaderByOthers(c.Members)
	}
	var last uint64
	for i := range c.Members {
		m := &c.Members[i]
		m.Leader = m.ID == c.Leader
		if m.Leader {
			last = m.LastIndex
		}
	}
	voters, healthy := 0, 0
	for i := range c.Members {
		m := &c.Members[i]
		m.Lag = max(last, m.LastIndex) - m.LastIndex
		m.Reason = cmp.Or(faults[i], m.whyUnhealthy(c))
		m.Healthy = m.Reason == ""
		if m.Voter {
			voters++
			if m.Healthy {
				healthy++
			}
		}
	}
	if voters > 0 {
		c.Quorum = voters/2 + 1
		c.FailureTolerance = max(0, healthy-c.Quorum)
		sv.markAwaitedVotes(c.Members)
	}
	slices.SortFunc(c.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return c
}

// leaderByOthers returns the leader that other members name, in the newest term. A
// node that was removed, or that the leader cannot reach, can only learn it this
// way.
func leaderByOthers(members []Member) string {
	var leader string
	var term uint64
	for i := range members {
		if m := &members[i]; !m.Self && m.hears != "" && m.Term >= term {
			leader = m.hears
			term = m.Term
		}
	}
	return leader
}

// askMember asks one member for its state. fault says why there is no valid answer.
func (sv *survey) askMember(ctx context.Context, s raft.Server, beat *peerv1.Beat) (m Member, fault string) {
	m = Member{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter, Self: s.ID == sv.local.id, LastContact: -1}
	began := time.Now()
	asked := sv.config.Now()
	var answer *peerv1.StateResponse
	var err error
	if m.Self {
		answer = sv.ownState()
	} else {
		answer, err = sv.peers.askOne(ctx, sv.node.addressOf(s), beat)
	}
	m.RoundTrip = time.Since(began)
	ours := sv.local.timeline.Load()
	switch {
	case err != nil:
		return m, err.Error()
	case answer.GetId() != m.ID:
		return m, fmt.Sprintf("its address is in use by node %s", answer.GetId())
	case answer.GetCluster() != 0 && timeline.Of(answer) != *ours:
		return m, fmt.Sprintf("it belongs to %v", timeline.Of(answer))
	}
	m.fillFrom(answer)
	if !m.Self {
		m.ClockSkew = time.UnixMilli(answer.GetNowUnixMs()).Sub(asked.Add(m.RoundTrip / 2))
	}
	return m, ""
}

// fillFrom copies what a member says about itself.
func (m *Member) fillFrom(s *peerv1.StateResponse) {
	m.Reachable = true
	m.Name = s.GetName()
	m.Roster = s.GetRoster()
	m.Build = s.GetBuild()
	m.MinFormat = int(s.GetMinFormat())
	m.MaxFormat = int(s.GetMaxFormat())
	m.VersionLimit = int(s.GetVersionLimit())
	m.Certificates = s.GetCertificateExpiries()
	m.Since = time.UnixMilli(s.GetSinceUnixMs())
	m.Head = store.Revision(s.GetHead())
	m.Floor = store.Revision(s.GetFloor())
	m.Applied = s.GetApplied()
	m.LastIndex = s.GetLastIndex()
	m.Snapshot = s.GetSnapshot()
	m.LastContact = time.Duration(s.GetLastContactMs()) * time.Millisecond
	m.LogWrite = time.Duration(s.GetLogWriteUs()) * time.Microsecond
	m.CheckP50 = time.Duration(s.GetCheckP50Us()) * time.Microsecond
	m.CheckP99 = time.Duration(s.GetCheckP99Us()) * time.Microsecond
	m.DiskStall = time.Duration(s.GetDiskStallMs()) * time.Millisecond
	m.FreeBytes = s.GetFreeBytes()
	m.TotalBytes = s.GetTotalBytes()
	m.NearlyFull = s.GetNearlyFull()
	m.veryFull = s.GetVeryFull()
	m.fewInodes = s.GetFewInodes()
	m.clockFault = s.GetClockFault()
	m.ClockWarning = s.GetClockWarning()
	m.GraphWarning = s.GetGraphWarning()
	m.unready = s.GetUnready()
	m.BackupWarning = s.GetBackupWarning()
	m.ReloadWarning = s.GetReloadWarning()
	m.DiskWarning = s.GetDiskWarning()
	m.Lacks = Lacks{Backup: s.GetLacksBackup(), Mail: s.GetLacksMail()}
	m.keys = memberKeys{group: s.GetKeyGroup(), digest: string(s.GetKeysDigest()), differFor: time.Duration(s.GetKeysDifferMs()) * time.Millisecond}
	m.LowOnMemory = s.GetLowOnMemory()
	m.Draining = s.GetDraining()
	m.nonVoter = s.GetNonVoter()
	m.Stopped = s.GetStopped() != ""
	m.stoppedBy = s.GetStopped()
	m.hears = s.GetLeader()
	m.Term = s.GetTerm()
	for _, server := range s.GetServers() {
		if server.GetVoter() {
			m.voters = append(m.voters, server.GetId())
		}
	}
}

// whyUnhealthy returns why a member that answers is not healthy, "" if it is.
func (m *Member) whyUnhealthy(c *Cluster) string {
	switch {
	case m.Stopped:
		return "it stopped: " + m.stoppedBy
	case m.clockFault != "":
		return m.clockFault
	case m.DiskStall > 0:
		return fmt.Sprintf("its disk is stalled: a write has been pending for %v", m.DiskStall.Round(time.Second))
	case c.Leader == "" && c.ID != 0:
		return "the cluster has no leader"
	case !m.Leader && (m.LastContact < 0 || m.LastContact > c.Autopilot.MaxLastContact):
		return "it has no contact with the leader"
	case m.Lag > c.Autopilot.MaxTrailing:
		return fmt.Sprintf("it is %d entries behind the leader", m.Lag)
	}
	return m.unready
}

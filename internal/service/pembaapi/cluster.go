package pembaapi

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// clusterService is pemba.v1.ClusterService.
type clusterService struct {
	pembav1.UnimplementedClusterServiceServer
	*backend.Backend
	drain func()
}

// Status implements pemba.v1.
func (s *clusterService) Status(ctx context.Context, _ *pembav1.StatusRequest) (*pembav1.StatusResponse, error) {
	c, err := s.Replica.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pembav1.StatusResponse{
		Node: s.Replica.Status().ID, Cluster: apiconv.ClusterName(c.ID), Epoch: c.Epoch, History: apiconv.ClusterName(c.Timeline), Version: uint32(c.Version), Leader: c.Leader,
		Quorum: uint32(c.Quorum), FailureTolerance: uint32(c.FailureTolerance), Autopilot: autopilotMessage(c.Autopilot),
	}
	for i := range c.Members {
		resp.Members = append(resp.Members, memberMessage(&c.Members[i]))
	}
	for _, o := range c.Strangers {
		resp.Strangers = append(resp.Strangers, &pembav1.Stranger{
			Id: o.ID, Name: o.Name, Address: o.Address, Cluster: apiconv.ClusterName(o.Cluster), Epoch: o.Epoch, Leader: o.Leader, Stopped: o.Stopped,
			History: apiconv.ClusterName(o.Timeline), Superseded: o.Superseded,
		})
	}
	kept := backup.RetentionOf(s.Replica.Retention())
	if kept.Age > 0 {
		resp.Retention = durationpb.New(kept.Age)
	}
	resp.RetentionRevisions = kept.Revisions
	resp.Notes = append(s.nodeNotes(), memberNotes(c.Members)...)
	if err := s.Replica.Serving(); err != nil {
		resp.NotServing = err.Error()
		return resp, nil
	}
	// The status must also describe a node that cannot read its data.
	if all, err := s.Suspensions(ctx); err == nil {
		resp.Suspensions, resp.OmittedSuspensions = firstSuspensions(all)
	}
	if copies, err := s.CopyStatus(ctx); err == nil {
		resp.StaleCopies = firstSentences(copies.Stale, "Further stale sources and imports")
		resp.Notes = append(firstSentences(copies.Behind, "Further sources and imports that lag"), resp.Notes...)
	}
	return resp, nil
}

func memberMessage(m *replica.Member) *pembav1.Member {
	to := &pembav1.Member{
		Id: m.ID, Name: m.Name, Address: m.Address, Serves: m.Roster,
		Voter: m.Voter, Leader: m.Leader, Reachable: m.Reachable, Healthy: m.Healthy, Reason: m.Reason,
		Draining: m.Draining, Stopped: m.Stopped, NearlyFull: m.NearlyFull, LowOnMemory: m.LowOnMemory, AwaitsVote: m.AwaitsVote,
		Head: uint64(m.Head), Floor: uint64(m.Floor), Applied: m.Applied, LastIndex: m.LastIndex, Lag: m.Lag, Snapshot: m.Snapshot, Term: m.Term,
		FreeBytes: m.FreeBytes, TotalBytes: m.TotalBytes,
		Build: m.Build, MinVersion: uint32(m.MinFormat), MaxVersion: uint32(m.MaxFormat),
	}
	if !m.Reachable {
		return to
	}
	to.VersionLimit = uint32(m.VersionLimit)
	to.CertificateExpiries = map[string]*timestamppb.Timestamp{}
	for kind, seconds := range m.Certificates {
		to.CertificateExpiries[kind] = &timestamppb.Timestamp{Seconds: seconds}
	}
	if m.LastContact >= 0 {
		to.LastContact = durationpb.New(m.LastContact)
	}
	to.ClockSkew = durationpb.New(m.ClockSkew)
	to.RoundTrip = durationpb.New(m.RoundTrip)
	to.ClockWarning = m.ClockWarning
	to.GraphWarning = m.GraphWarning
	to.BackupWarning = m.BackupWarning
	to.ReloadWarning = m.ReloadWarning
	to.KeysWarning = m.KeysWarning
	to.DiskWarning = m.DiskWarning
	if m.LogWrite > 0 {
		to.LogWrite = durationpb.New(m.LogWrite)
	}
	if m.CheckP99 > 0 {
		to.CheckP50 = durationpb.New(m.CheckP50)
		to.CheckP99 = durationpb.New(m.CheckP99)
	}
	if !m.Since.IsZero() {
		to.Since = timestamppb.New(m.Since)
	}
	return to
}

// MemberID returns an error if id cannot be the id of a member.
func MemberID(id string) error {
	switch {
	case id == "":
		return apiconv.Invalid("the request has no member id: specify the id that Status shows")
	case len(id) > maxMemberID:
		return apiconv.Invalid("a member id may have at most %d characters, but this one has %d", maxMemberID, len(id))
	}
	return nil
}

const maxMemberID = 64

// changed logs a change of the cluster. Such changes are rare, and people look for
// them later.
func (s *clusterService) changed(ctx context.Context, what, member string) {
	s.Log.LogAttrs(ctx, slog.LevelInfo, "the cluster was changed", slog.String("change", what), slog.String("member", member),
		slog.String("caller", backend.CallerName(ctx)), slog.String("request_id", backend.RequestID(ctx)))
}

// Remove implements pemba.v1.
func (s *clusterService) Remove(ctx context.Context, req *pembav1.RemoveRequest) (*pembav1.RemoveResponse, error) {
	if err := s.change(ctx, "remove", req.GetId(), func() error { return s.Replica.Remove(ctx, req.GetId(), req.GetForce()) }); err != nil {
		return nil, err
	}
	return &pembav1.RemoveResponse{}, nil
}

// Promote implements pemba.v1.
func (s *clusterService) Promote(ctx context.Context, req *pembav1.PromoteRequest) (*pembav1.PromoteResponse, error) {
	if err := s.change(ctx, "promote", req.GetId(), func() error { return s.Replica.Promote(ctx, req.GetId()) }); err != nil {
		return nil, err
	}
	return &pembav1.PromoteResponse{}, nil
}

// Demote implements pemba.v1.
func (s *clusterService) Demote(ctx context.Context, req *pembav1.DemoteRequest) (*pembav1.DemoteResponse, error) {
	if err := s.change(ctx, "demote", req.GetId(), func() error { return s.Replica.Demote(ctx, req.GetId()) }); err != nil {
		return nil, err
	}
	return &pembav1.DemoteResponse{}, nil
}

// change runs an operation on a member, after checking its id, and logs it.
func (s *clusterService) change(ctx context.Context, what, id string, do func() error) error {
	if err := MemberID(id); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	s.changed(ctx, what, id)
	return nil
}

// TransferLeader implements pemba.v1.
func (s *clusterService) TransferLeader(ctx context.Context, req *pembav1.TransferLeaderRequest) (*pembav1.TransferLeaderResponse, error) {
	to := req.GetOptionalId()
	if to != "" {
		if err := MemberID(to); err != nil {
			return nil, err
		}
	}
	leader, err := s.Replica.TransferLeader(ctx, to)
	if err != nil {
		return nil, err
	}
	s.changed(ctx, "transfer-leader", leader)
	return &pembav1.TransferLeaderResponse{Leader: leader}, nil
}

// Drain implements pemba.v1.
func (s *clusterService) Drain(ctx context.Context, req *pembav1.DrainRequest) (*pembav1.DrainResponse, error) {
	self := s.Replica.Status().ID
	if want := req.GetOptionalId(); want != "" && want != self {
		return nil, &replica.ClusterError{Fault: replica.ClusterState,
			Msg: fmt.Sprintf("this is node %s, but the request is to drain node %s: send it to that node", self, want)}
	}
	s.drain()
	if err := s.Replica.Drain(ctx); err != nil {
		return nil, err
	}
	s.changed(ctx, "drain", self)
	return &pembav1.DrainResponse{Id: self}, nil
}

// Limits of Join.
const (
	maxJoinAddresses = 64
	maxJoinAddress   = 300 // bytes
)

// Join implements pemba.v1.
func (s *clusterService) Join(ctx context.Context, req *pembav1.JoinRequest) (*pembav1.JoinResponse, error) {
	addresses := req.GetAddresses()
	if n := len(addresses); n == 0 || n > maxJoinAddresses {
		return nil, apiconv.Invalid("the request has %d addresses: specify the addresses of 1 to %d members of the cluster", n, maxJoinAddresses)
	}
	for _, a := range addresses {
		if err := CheckJoin(a); err != nil {
			return nil, apiconv.Invalid("address %.300q: %w", a, err)
		}
	}
	if err := s.Replica.Join(ctx, addresses); err != nil {
		return nil, err
	}
	cluster := s.joined(ctx)
	s.changed(ctx, "join", cluster)
	return &pembav1.JoinResponse{Cluster: cluster}, nil
}

// A node that was added to a cluster learns its id from the first entries of the
// log. These are how long to wait for it, and how often to look.
const (
	joinedWait  = 5 * time.Second
	joinedEvery = 20 * time.Millisecond
)

// joined returns the name of the cluster that this node was added to, or "" if the
// node does not learn it in time.
func (s *clusterService) joined(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, joinedWait)
	defer cancel()
	tick := time.NewTicker(joinedEvery)
	defer tick.Stop()
	for {
		if id := s.Replica.Status().Cluster; id != 0 {
			return apiconv.ClusterName(id)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ""
		}
	}
}

// CheckJoin returns an error if address is not one at which to join: HOST:PORT, or
// dns:///NAME:PORT.
func CheckJoin(address string) error {
	plain := strings.TrimPrefix(address, "dns:///")
	host, port, err := net.SplitHostPort(plain)
	if err != nil || host == "" || strings.Contains(host, "/") || len(address) > maxJoinAddress {
		return fmt.Errorf("it must be HOST:PORT, such as node-2.example.com:7000, or dns:///NAME:PORT for all addresses of a name")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("the port must be a number from 1 to 65535")
	}
	return nil
}

// GetAutopilot implements pemba.v1.
func (s *clusterService) GetAutopilot(ctx context.Context, _ *pembav1.GetAutopilotRequest) (*pembav1.GetAutopilotResponse, error) {
	c, err := s.Replica.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return &pembav1.GetAutopilotResponse{Autopilot: autopilotMessage(c.Autopilot)}, nil
}

// SetAutopilot implements pemba.v1.
func (s *clusterService) SetAutopilot(ctx context.Context, req *pembav1.SetAutopilotRequest) (*pembav1.SetAutopilotResponse, error) {
	if req.GetAutopilot() == nil {
		return nil, apiconv.Invalid("the request has no autopilot settings: specify all of them, as GetAutopilot shows them")
	}
	a, err := autopilotOf(req.GetAutopilot())
	if err != nil {
		return nil, err
	}
	if err := s.Replica.SetAutopilot(ctx, a); err != nil {
		return nil, err
	}
	s.changed(ctx, "autopilot", "")
	return &pembav1.SetAutopilotResponse{Autopilot: autopilotMessage(a.WithDefaults())}, nil
}

func autopilotMessage(a replica.Autopilot) *pembav1.Autopilot {
	return &pembav1.Autopilot{
		CleanupDeadAfter: durationpb.New(a.CleanupDeadAfter), MinQuorum: uint32(a.MinQuorum),
		Stabilization: durationpb.New(a.Stabilization), MaxTrailing: a.MaxTrailing, MaxLastContact: durationpb.New(a.MaxLastContact),
	}
}

// leastCleanup is the shortest allowed time after which a member that does not
// answer is removed. A restart can take minutes: the member finishes its calls, its
// volume may be moved, and it reads its log.
const leastCleanup = 5 * time.Minute

// autopilotOf converts the settings, and returns an error for those that make no
// sense.
func autopilotOf(m *pembav1.Autopilot) (replica.Autopilot, error) {
	a := replica.Autopilot{MaxTrailing: m.GetMaxTrailing()}
	for _, d := range []struct {
		name string
		from *durationpb.Duration
		to   *time.Duration
	}{
		{"cleanup_dead_after", m.GetCleanupDeadAfter(), &a.CleanupDeadAfter},
		{"stabilization", m.GetStabilization(), &a.Stabilization},
		{"max_last_contact", m.GetMaxLastContact(), &a.MaxLastContact},
	} {
		if d.from == nil {
			continue
		}
		*d.to = d.from.AsDuration()
		if d.from.CheckValid() != nil || *d.to < 0 || *d.to == math.MaxInt64 {
			return a, apiconv.Invalid("%s must be a duration of 0 or more", d.name)
		}
	}
	if after := a.CleanupDeadAfter; after > 0 && after < leastCleanup {
		return a, apiconv.Invalid("cleanup_dead_after is %v; it must be 0, for never, or at least %v: a member that restarts can be unreachable for minutes, and would be removed", after, leastCleanup)
	}
	const most = 1 << 10
	if m.GetMinQuorum() > most {
		return a, apiconv.Invalid("min_quorum is %d; at most %d is allowed", m.GetMinQuorum(), most)
	}
	a.MinQuorum = int(m.GetMinQuorum())
	return a, nil
}

// StateHash implements pemba.v1.
func (s *clusterService) StateHash(ctx context.Context, req *pembav1.StateHashRequest) (*pembav1.StateHashResponse, error) {
	hashes, err := s.Replica.StateHash(ctx, store.Revision(req.GetOptionalRevision()))
	if err != nil {
		return nil, err
	}
	return apiconv.CompareHashes(hashes), nil
}

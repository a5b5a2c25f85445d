package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/reads"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// service answers the calls of other members.
type service struct {
	peerv1.UnimplementedPeerServiceServer
	r *Replica
}

// ours refuses a call from a node with another timeline. That node has mistaken this
// one for an earlier owner of the address.
func (s service) ours(req timeline.Sender) error {
	if theirs, ours := timeline.Of(req), *s.r.timeline.Load(); theirs != ours && theirs.Cluster != 0 {
		s.r.fence.StopIfSuperseded(theirs)
		return refusedByLog(raft.ErrNotLeader)
	}
	return s.r.usable()
}

func otherTimeline(theirs, ours timeline.Timeline) error {
	return replicaerr.Refuse(ClusterState, "the requesting node belongs to %v, but this is %v: to let it join, move its data directory aside and keep it", theirs, ours)
}

// Propose implements peerv1.PeerServiceServer.
func (s service) Propose(ctx context.Context, req *peerv1.ProposeRequest) (*peerv1.ProposeResponse, error) {
	ctx = WithArrival(ctx)
	w, err := s.accept(ctx, req)
	if err != nil {
		return s.response(nil, err), nil
	}
	return s.response(s.r.appendAdmitted(ctx, req.GetCommand(), w)), nil
}

func (s service) response(a *applied, err error) *peerv1.ProposeResponse {
	if err != nil {
		return &peerv1.ProposeResponse{Fault: s.r.faultOf(err)}
	}
	data, err := encodeApplied(a)
	if err != nil {
		err = &UnavailableError{Msg: "the response cannot be encoded: " + err.Error(), MayApply: true}
	}
	return &peerv1.ProposeResponse{Applied: data, Fault: s.r.faultOf(err), ReadsWait: s.r.WritesDelayReads()}
}

// accept validates a command from another member. It must be one that every member
// can apply, because a command that they do not know would stop them all.
func (s service) accept(ctx context.Context, req *peerv1.ProposeRequest) (w writegate.Write, _ error) {
	if err := s.ours(req); err != nil {
		return w, err
	}
	if !s.r.node.established.Load() {
		return w, refusedByLog(raft.ErrNotLeader)
	}
	data := req.GetCommand()
	if len(data) > maxCommand {
		return w, &TooLargeError{Size: len(data), Limit: maxCommand}
	}
	c, err := decodeCommand(data)
	if err != nil {
		return w, &ClusterError{Fault: ClusterInvalid, Msg: err.Error()}
	}
	if format := int(data[0]); format > s.r.version() {
		return w, &ClusterError{Fault: ClusterState, Msg: fmt.Sprintf("the command has format %d, and the cluster has version %d", format, s.r.version())}
	}
	release, err := s.r.space.reserve(ctx, c)
	if err != nil {
		return w, err
	}
	release() // its proposer has reserved the space, but does not know that of the other members
	s.r.config.Logger.DebugContext(ctx, "received a forwarded write", "request_id", req.GetRequestId())
	w = c.asWrite(len(data))
	w.Hold = min(time.Duration(req.GetHoldUs())*time.Microsecond, writegate.Grace)
	return w, nil
}

// ReadIndex implements peerv1.PeerServiceServer.
func (s service) ReadIndex(ctx context.Context, req *peerv1.ReadIndexRequest) (*peerv1.ReadIndexResponse, error) {
	err := s.ours(req)
	if err == nil && !s.r.node.established.Load() {
		err = refusedByLog(raft.ErrNotLeader)
	}
	var rev store.Revision
	if err == nil {
		rev, err = s.r.reads.confirmed(ctx, readLevel(req.GetAcknowledged()), s.asker(req))
	}
	return &peerv1.ReadIndexResponse{Revision: uint64(rev), Fault: s.r.faultOf(err)}, nil
}

// asker returns the member that has sent a request, if its term is one of this timeline. ours also
// accepts a node that knows no timeline yet.
func (s service) asker(req *peerv1.ReadIndexRequest) reads.Asker {
	if timeline.Of(req) != *s.r.timeline.Load() {
		return reads.Asker{}
	}
	return reads.Asker{ID: raft.ServerID(req.GetMember()), Term: req.GetTerm()}
}

// State implements peerv1.PeerServiceServer.
func (s service) State(ctx context.Context, req *peerv1.StateRequest) (*peerv1.StateResponse, error) {
	s.r.timelines.noteBeat(req.GetBeat())
	if req.GetTestDisk() {
		if err := s.r.node.diskTester.Test(ctx); err != nil {
			return nil, fmt.Errorf("testing the disk: %w", err)
		}
	}
	state := s.r.self()
	state.DiskTested = req.GetTestDisk()
	return state, nil
}

// Probe implements peerv1.PeerServiceServer.
func (s service) Probe(_ context.Context, req *peerv1.ProbeRequest) (*peerv1.ProbeResponse, error) {
	return s.r.progress.answerProbe(req), nil
}

// Pledge implements peerv1.PeerServiceServer.
func (s service) Pledge(_ context.Context, req *peerv1.PledgeRequest) (*peerv1.PledgeResponse, error) {
	return s.r.discovery.founder().Answer(req.GetTo(), req.GetFounding()), nil
}

// Join implements peerv1.PeerServiceServer.
func (s service) Join(ctx context.Context, req *peerv1.JoinRequest) (*peerv1.ChangeResponse, error) {
	return &peerv1.ChangeResponse{Fault: s.r.faultOf(s.r.membership.admit(ctx, req))}, nil
}

// Change implements peerv1.PeerServiceServer.
func (s service) Change(ctx context.Context, req *peerv1.ChangeRequest) (*peerv1.ChangeResponse, error) {
	return &peerv1.ChangeResponse{Fault: s.r.faultOf(s.r.membership.change(ctx, req))}, nil
}

// StateHash implements peerv1.PeerServiceServer.
func (s service) StateHash(ctx context.Context, req *peerv1.StateHashRequest) (*peerv1.StateHashResponse, error) {
	if ctx.Err() != nil {
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	h, err := s.r.hash(ctx, store.Revision(req.GetRevision()))
	answer := &peerv1.StateHashResponse{Revision: req.GetRevision(), Fault: s.r.faultOf(err)}
	answer.Hash = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, h[0]), h[1])
	return answer, nil
}

// self returns the state of this node.
func (r *Replica) self() *peerv1.StateResponse {
	c := &r.config
	h := r.timeline.Load()
	leader, leaderAddress := r.node.leader()
	s := &peerv1.StateResponse{
		Id: string(r.id), Name: c.Name, Address: c.Network.Address(), Roster: c.Roster, Build: c.BuildVersion,
		MinFormat: minFormat, MaxFormat: maxFormat, SinceUnixMs: r.since.UnixMilli(),
		Cluster: h.Cluster, Epoch: h.LegacyEpoch(), History: h.Message(), Standing: r.timelines.standing(), Version: uint32(r.version()),
		Leader: leader, LeaderAddress: leaderAddress, Term: r.node.raft.CurrentTerm(),
		Head: uint64(r.Head()), Floor: uint64(r.store.Floor()),
		Applied: r.node.raft.AppliedIndex(), LastIndex: r.node.raft.LastIndex(), Snapshot: r.node.files.snapshots.newest.Load(),
		LastContactMs: r.node.lastContact().Milliseconds(),
		Draining:      r.draining.Load(),
		LogWriteUs:    r.logLatency().Microseconds(),
		DiskStallMs:   r.disk.StalledFor().Milliseconds(),
		Pledge:        r.discovery.pledge.Current(), Expect: uint32(c.Expect), NonVoter: c.NonVoter,
	}
	s.CheckP50Us = r.meters.checkP50.Load()
	s.CheckP99Us = r.meters.checkP99.Load()
	s.VersionLimit = uint32(max(c.MaxVersion, 0))
	if c.Certificates != nil {
		s.CertificateExpiries = map[string]int64{}
		for kind, at := range c.Certificates() {
			s.CertificateExpiries[kind] = at.Unix()
		}
	}
	age, revisions := r.Retention()
	s.RetentionNs = int64(age)
	s.RetentionRevisions = revisions
	if g := r.graph.sample.Load(); g != nil && !g.Ready {
		s.GraphWarning = g.Problem
	}
	if err := r.progress.disconnected(c.MaxStaleness); err != nil {
		s.Unready = err.Error()
	}
	if warning := r.backup.Load(); warning != nil {
		s.BackupWarning = (*warning)()
	}
	if c.ReloadWarning != nil {
		s.ReloadWarning = c.ReloadWarning()
	}
	s.KeysDigest = r.keysDigest()
	s.KeyGroup = c.KeyGroup
	s.KeysDifferMs = r.survey.keys.differFor().Milliseconds()
	s.LacksBackup = c.Lacks.Backup
	s.LacksMail = c.Lacks.Mail
	if r.discovery.hold.Reason() != "" {
		s.Expect = 0 // no other node proposes it as a founder
	}
	s.ClockWarning = r.wall.Warning(r.wall.Status(r.clock.logAhead()), formatClocks)
	s.NowUnixMs = r.wall.Read().Wall.UnixMilli()
	s.ClockFault = r.wall.Dispute()
	s.LowOnMemory = r.admission.memory.isLow()
	space := r.space.own()
	s.FreeBytes = space.free
	s.TotalBytes = space.total
	s.DiskWarning = r.space.warning(space)
	s.NearlyFull = space.below(r.store.RequiredSpace())
	s.VeryFull = space.below(r.store.RequiredSpaceForDeletes())
	s.FewInodes = s.NearlyFull && store.FewInodes(c.Dir, r.store.RequiredSpace())
	if err := r.failure.Load(); err != nil {
		s.Stopped = (*err).Error()
	} else if err := cmp.Or(r.Conflict(), r.Damaged()); err != nil {
		s.Stopped = err.Error()
	}
	for _, server := range r.node.servers() {
		s.Servers = append(s.Servers, &peerv1.Server{Id: string(server.ID), Address: string(server.Address), Voter: server.Suffrage == raft.Voter})
	}
	return s
}

// logLatency returns how long a write to the log has recently taken, or is taking.
func (r *Replica) logLatency() time.Duration {
	recent := time.Duration(r.meters.logRecent.Load())
	if what, pending := r.disk.Pending(); what == diskwatch.LogWrites || what == voteWrites {
		return max(recent, pending)
	}
	return recent
}

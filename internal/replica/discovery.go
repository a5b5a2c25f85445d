package replica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/bootstrap"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/replica/internal/retention"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

const (
	findEvery   = time.Second
	findTimeout = 2 * time.Second // for one answer

	strangersEvery = 10 // in steps of discovery.run
	dnsPrefix      = "dns:///"
	pledgeFile     = "pledge"
)

// discovery finds a cluster for this node, keeps it listed there at its address, and looks for nodes
// of other clusters and timelines. Package bootstrap has the rules for founding one. Its only lock is
// that of the pledge.
type discovery struct {
	config    *Config
	life      *lifecycle
	local     *localMember
	node      *node
	peers     *peers
	timelines *timelineWatch
	retention *retention.Policy

	join            atomic.Pointer[[]string] // addresses of other members
	pledge          *bootstrap.Pledge
	hold            bootstrap.Hold
	noClusterReason atomic.Pointer[string] // why the node is in no cluster yet

	former    []string                   // addresses of members with an earlier timeline; read before run
	strangers atomic.Pointer[[]Stranger] // nodes that had another timeline when this node last asked
}

// run looks for a cluster until this node is in one. Later it checks
// at intervals that the node still belongs to it.
func (d *discovery) run() {
	if d.config.Expect > 1 && d.node.only() {
		d.config.Logger.Warn("the node keeps its data and serves as a cluster of one, despite --bootstrap-expect: start the other nodes without data, and they join it; to join their cluster instead, stop this node and move its data directory aside")
	}
	tick := time.NewTicker(findEvery)
	defer tick.Stop()
	var unjoined, foreign, former warningLimiter
	for step := 0; ; step++ {
		searching := len(d.node.servers()) == 0
		reason := d.findCluster(d.life.ctx)
		if searching && len(d.node.servers()) > 0 { // the leader reached this node while it waited for answers
			reason = ""
		}
		d.noClusterReason.Store(&reason)
		if !strings.HasPrefix(reason, bootstrap.Undecided) && unjoined.allow(reason, time.Now()) {
			d.config.Logger.Warn("the node is not a member of a cluster", "reason", reason)
		}
		if d.life.fence.TakeCheck() || step%strangersEvery == 0 {
			if found := d.foreignCluster(d.life.ctx); foreign.allow(found, time.Now()) {
				d.config.Logger.Warn("a node named by --join belongs to another cluster, so they share no data: choose the cluster to keep, then stop the nodes of the other, move their data directories aside, and start them with --join", "found", found)
			}
			if found := d.leftBehind(); former.allow(found, time.Now()) {
				d.config.Logger.Warn("a node has another history of this cluster, and may hold the only copy of its writes; see `pemba cluster status`", "found", found)
			}
		}
		select {
		case <-tick.C:
		case <-d.life.stop:
			return
		}
	}
}

// foreignCluster returns a description of a known node that belongs to another cluster,
// "" if there is none. Two clusters do not share their data.
func (d *discovery) foreignCluster(ctx context.Context) string {
	ours := d.local.timeline.Load().Cluster
	for _, s := range d.askEveryone(ctx) {
		if s.Cluster != ours {
			return fmt.Sprintf("%s belongs to cluster %016x, and this node to %016x", s.Address, s.Cluster, ours)
		}
	}
	return ""
}

// leftBehind returns a description of a known node with another timeline of this
// cluster, "" if there is none.
func (d *discovery) leftBehind() string {
	ours := *d.local.timeline.Load()
	met := d.strangers.Load()
	if met == nil {
		return ""
	}
	for _, s := range *met {
		if s.Cluster == ours.Cluster {
			return fmt.Sprintf("%s has epoch %d, history %016x, and this node %v", s.Address, s.Epoch, s.Timeline, ours)
		}
	}
	return ""
}

// warningLimiter remembers what was logged last, so that it is not repeated.
type warningLimiter struct {
	reason string
	at     time.Time
}

// allow reports whether to log a reason: it must be a new one, and some time must
// have passed since the last.
func (w *warningLimiter) allow(reason string, now time.Time) bool {
	if reason == "" || reason == w.reason || (!w.at.IsZero() && now.Sub(w.at) < complainEvery) {
		return false
	}
	w.reason = reason
	w.at = now
	return true
}

// findCluster takes one step towards a cluster. It returns why this node is not in
// one yet, "" if it is.
func (d *discovery) findCluster(ctx context.Context) string {
	if d.node.established.Load() {
		return ""
	}
	if len(d.node.servers()) > 0 {
		return d.rejoin(ctx)
	}
	addresses, unknown := d.addresses(ctx)
	others, silent := d.peers.ask(ctx, addresses)
	missing := slices.Concat(unknown, silent)
	if o := bootstrap.MemberToAsk(others); o != nil {
		if reason := d.joinHold(o, others, missing); reason != "" {
			return reason
		}
		return d.requestMembership(ctx, o)
	}
	if slices.ContainsFunc(others, func(o *peerv1.StateResponse) bool { return o.GetCluster() != 0 }) {
		return "the node is waiting to join: the nodes named by --join have stopped or have conflicting histories; run `pemba cluster status` on them"
	}
	reason := fmt.Sprintf("the node is waiting for a cluster to join; none of %s has one yet", strings.Join(*d.join.Load(), ", "))
	if d.config.Expect > 0 {
		reason = d.founder().Step(ctx, others)
	}
	if reason != "" && len(missing) > 0 {
		reason += " (" + strings.Join(missing, "; ") + ")"
	}
	return reason
}

// addresses returns the addresses of the configuration, with names resolved, and
// the names that cannot be resolved.
func (d *discovery) addresses(ctx context.Context) (all, unknown []string) {
	for _, address := range *d.join.Load() {
		name, ok := strings.CutPrefix(address, dnsPrefix)
		if !ok {
			all = append(all, address)
			continue
		}
		host, port, err := net.SplitHostPort(name)
		if err != nil {
			continue // reported by withDefaults
		}
		found, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			unknown = append(unknown, fmt.Sprintf("the name %s does not resolve", host))
			d.config.Logger.Debug("a peer host name does not resolve", "name", host, "error", err)
		}
		for _, ip := range found {
			all = append(all, net.JoinHostPort(ip, port))
		}
	}
	slices.Sort(all)
	return slices.Compact(all), unknown
}

// otherAddresses returns the addresses of the configuration and of the other members, and
// the previous address of this one, where the original of a copied directory would run.
func (d *discovery) otherAddresses(ctx context.Context) []string {
	addresses, _ := d.addresses(ctx)
	for _, s := range d.node.servers() {
		if s.ID != d.local.id {
			addresses = append(addresses, d.node.addressOf(s))
		} else if at := string(s.Address); at != d.config.Network.Address() && at != defaultRaftAddr && !nowhere(s.Address) {
			addresses = append(addresses, at)
		}
	}
	return addresses
}

// me describes this node as a member.
func (d *discovery) me() *peerv1.Server {
	return &peerv1.Server{Id: string(d.local.id), Address: d.config.Network.Address(), Voter: !d.config.NonVoter}
}

// requestMembership asks a member to add this node.
func (d *discovery) requestMembership(ctx context.Context, member *peerv1.StateResponse) string {
	// After this pledge, the node founds no other cluster.
	if err := d.pledge.Store(&peerv1.Founding{Cluster: member.GetCluster()}); err != nil {
		return err.Error()
	}
	d.retention.Adopt(member.GetId(), retentionOf(member))
	err := d.peers.askToJoin(ctx, member.GetAddress(), d.joinRequest())
	if err != nil {
		return fmt.Sprintf("the node is waiting to be added to the cluster of %s: %v", member.GetAddress(), err)
	}
	return "the node was added to its cluster and is waiting for the first log entry"
}

func (c *Config) pledgePath() string {
	if c.InMemory {
		return ""
	}
	return filepath.Join(c.Dir, raftDir, pledgeFile)
}

// founder describes this node as it is now. It has no state of its own.
func (d *discovery) founder() *bootstrap.Founder {
	return &bootstrap.Founder{
		Self: d.me(), Expect: d.config.Expect, Pledge: d.pledge, Hold: &d.hold, Logger: d.config.Logger, AskPledge: d.peers.askPledge,
		HasCluster: func() bool { return len(d.node.servers()) > 0 || d.local.timeline.Load().Cluster != 0 },
		StartLog: func(ctx context.Context, founders []raft.Server) error {
			d.foundRetention(ctx)
			return d.node.raft.BootstrapCluster(raft.Configuration{Servers: founders}).Error()
		},
	}
}

// joinAt implements Replica.Join.
func (d *discovery) joinAt(ctx context.Context, addresses []string) error {
	if len(d.node.servers()) > 0 {
		return replicaerr.Refuse(ClusterState, "the node already belongs to a cluster; joining another requires an empty data directory")
	}
	if errs := checkAddresses(addresses); errs != nil {
		return replicaerr.Refuse(ClusterInvalid, "%v", errs)
	}
	d.join.Store(&addresses)
	for {
		known, _ := d.addresses(ctx)
		others, _ := d.peers.ask(ctx, known)
		if o := bootstrap.MemberToAsk(others); o != nil {
			if err := d.pledge.Store(&peerv1.Founding{Cluster: o.GetCluster()}); err != nil {
				return replicaerr.Refuse(ClusterState, "%v", err)
			}
			return d.peers.askToJoin(ctx, o.GetAddress(), d.joinRequest())
		}
		select {
		case <-time.After(findEvery):
		case <-ctx.Done():
			return fmt.Errorf("none of %v is a reachable cluster member: %w", addresses, ctx.Err())
		case <-d.life.stop:
			return ErrClosed
		}
	}
}

func (d *discovery) joinRequest() *peerv1.JoinRequest {
	h := d.local.timeline.Load()
	return &peerv1.JoinRequest{Server: d.me(), MinFormat: minFormat, MaxFormat: maxFormat, Cluster: h.Cluster, Epoch: h.LegacyEpoch(), History: h.Message()}
}

// rejoin checks whether a node that has a cluster but knows no leader still belongs
// to the cluster, and reports its address if that has changed.
func (d *discovery) rejoin(ctx context.Context) string {
	mine, member := d.node.server(d.local.id)
	ours := *d.local.timeline.Load()
	leader, _ := d.node.leader()
	if ours.Cluster == 0 || (member && leader != "" && string(mine.Address) == d.config.Network.Address()) {
		return ""
	}
	addresses := d.otherAddresses(ctx)
	slices.Sort(addresses)
	others, _ := d.peers.ask(ctx, slices.Compact(addresses))
	if err := d.life.failure.Load(); err != nil { // for example because there is a newer history
		return (*err).Error()
	}
	if d.life.fence.Err() != nil {
		return ""
	}
	for _, o := range others {
		if timeline.Of(o) != ours {
			continue
		}
		if o.GetLeader() == "" || o.GetLeader() == string(d.local.id) || fits(o, d.me()) {
			continue
		}
		if err := d.peers.askToJoin(ctx, o.GetAddress(), d.joinRequest()); err != nil {
			var refused *ClusterError
			if errors.As(err, &refused) && refused.Fault == ClusterRemoved {
				d.life.noteRemoved(refused.Msg)
			}
			return fmt.Sprintf("the cluster does not know this node at its address: %v", err)
		}
	}
	return ""
}

// fits reports whether a member has the right address for a node.
func fits(o *peerv1.StateResponse, me *peerv1.Server) bool {
	return slices.ContainsFunc(o.GetServers(), func(s *peerv1.Server) bool {
		return s.GetId() == me.GetId() && s.GetAddress() == me.GetAddress()
	})
}

// whyNoCluster returns why this node is in no cluster, nil if it is in one.
func (d *discovery) whyNoCluster() error {
	reason := ""
	if text := d.noClusterReason.Load(); text != nil {
		reason = *text
	}
	if reason == "" && (d.local.timeline.Load().Cluster == 0 || len(d.node.servers()) == 0) {
		reason = "the node is discovering its cluster"
	}
	if reason == "" {
		return nil
	}
	return &UnavailableError{Msg: reason, RetryAfter: time.Second}
}

// foundRetention applies Config.LongRetention on the node that founds a cluster with others.
func (d *discovery) foundRetention(ctx context.Context) {
	if !d.config.LongRetention {
		return
	}
	addresses, _ := d.addresses(ctx)
	others, _ := d.peers.ask(ctx, addresses)
	var configured []retention.Limits
	for _, other := range others {
		configured = append(configured, retentionOf(other))
	}
	d.retention.FoundLong(configured)
}

package replica

import (
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// surveyEvery is how often the leader asks all members for their state.
const surveyEvery = time.Second

// namesEvery is how often other members ask all members, to know their names if one
// is lost later.
const namesEvery = 10 * time.Second

// autopilot is the leader's loop: it surveys the members, and makes the changes that are due by
// autopilotPolicy. It takes the membership's lock for each change, like an operator's request.
type autopilot struct {
	config     *Config
	life       *lifecycle
	local      *localMember
	node       *node
	survey     *survey
	membership *membership
	progress   *progress
}

// run makes the leader look after the members until the replica is closed.
func (a *autopilot) run() {
	tick := time.NewTicker(surveyEvery)
	defer tick.Stop()
	seen := autopilotPolicy{}
	var named time.Time
	for {
		select {
		case <-tick.C:
		case <-a.life.stop:
			return
		}
		a.forgetFormerMembers()
		if a.life.damage.Err() != nil { // a damaged node may have been elected
			a.membership.stepDownDamaged()
			clear(seen)
			continue
		}
		if !a.node.established.Load() {
			clear(seen)
			a.survey.health.Store(nil)
			if time.Since(named) >= namesEvery || a.survey.keys.differFor() > 0 { // to notice when they agree again
				a.survey.askMembers(a.life.ctx, nil)
				named = time.Now()
			}
			continue
		}
		c := a.survey.askMembers(a.life.ctx, a.survey.peers.epochBeat())
		a.survey.health.Store(&memberHealth{at: time.Now(), cluster: c})
		seen.observe(c, time.Now())
		if err := a.changeMembers(c, seen); err != nil {
			a.life.complain("the membership could not be changed; retrying", "error", err)
		}
	}
}

// changeMembers makes at most one change that is due.
func (a *autopilot) changeMembers(c *Cluster, seen autopilotPolicy) error {
	if err := a.membership.beginChange(a.life.ctx); err != nil {
		return nil // the replica is closed
	}
	defer a.membership.endChange()
	if a.life.usable() != nil || !a.current(c) {
		return nil // it cannot be used, or another change was made meanwhile
	}
	if err := a.node.reload(func(config *raft.ReloadableConfig) { config.TrailingLogs = a.config.trailing(len(c.Members)) }); err != nil {
		return err
	}
	now := time.Now()
	if v := commonFormat(c); v > c.Version {
		a.config.Logger.Info("raising the cluster version; earlier releases will not open the data directories", "from", c.Version, "to", v)
		_, err := a.membership.propose(a.life.ctx, raiseTo(v))
		return err
	}
	_, none := a.config.Network.(*noNetwork)
	if self, ok := a.node.server(a.local.id); ok && !none && string(self.Address) != a.config.Network.Address() {
		here := raft.ServerAddress(a.config.Network.Address())
		if err := a.membership.freeAddress(a.local.id, here, false); err != nil {
			return err
		}
		return a.membership.changed(a.node.raft.AddVoter(a.local.id, here, 0, changeTimeout))
	}
	if id := seen.nextVoter(c, a.membership.settings().held, now); id != "" {
		a.config.Logger.Info("promoting a stable member to voter", "member", id)
		server, _ := a.node.server(raft.ServerID(id))
		return a.membership.changed(a.node.raft.AddVoter(server.ID, server.Address, 0, changeTimeout))
	}
	if id := seen.deadMember(c, now); id != "" {
		a.config.Logger.Warn("removing an unreachable member", "member", id)
		return a.membership.drop(raft.ServerID(id))
	}
	return nil
}

// current reports whether the membership is still that of c.
func (a *autopilot) current(c *Cluster) bool {
	for i := range c.Members {
		m := &c.Members[i]
		s, ok := a.node.server(raft.ServerID(m.ID))
		if !ok || string(s.Address) != m.Address || (s.Suffrage == raft.Voter) != m.Voter {
			return false
		}
	}
	return len(c.Members) == len(a.node.servers())
}

// forgetFormerMembers frees what this node has noted about nodes that are not members. Every
// replacement has a new id, so an autoscaled cluster would accumulate these entries. Those of a
// node that is about to join are noted again with its next message.
func (a *autopilot) forgetFormerMembers() {
	n := a.node
	members := map[raft.ServerID]bool{}
	for _, s := range n.servers() {
		members[s.ID] = true
	}
	keepMembers(members, &n.link.places.mu, &n.link.places.known)
	keepMembers(members, &n.transfers.mu, &n.transfers.unreachable)
	keepMembers(members, &a.progress.mu, &a.progress.voters)
}

// keepMembers deletes all other entries from a map that mu guards.
func keepMembers[V any](members map[raft.ServerID]bool, mu *sync.Mutex, entries *map[raft.ServerID]V) {
	mu.Lock()
	defer mu.Unlock()
	maps.DeleteFunc(*entries, func(id raft.ServerID, _ V) bool { return !members[id] })
}

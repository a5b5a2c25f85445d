package replica

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/server/store"
)

// watchGraph samples the state of the graph index, because reading it waits for a write,
// and answers to other members must not.
func (r *Replica) watchGraph() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			r.recordGraph(r.store.GraphStats())
			r.graphGate.onlyChoice.Store(r.buildsFirstGraph() && !r.anotherHasGraph())
		case <-r.stop:
			return
		}
	}
}

// recordGraph logs each change once. It ignores the details of a problem, which differ with each retry.
func (r *Replica) recordGraph(now store.GraphStats) {
	before := cmp.Or(r.graph.Swap(&now), &store.GraphStats{Ready: true})
	was, _, _ := strings.Cut(before.Problem, ":")
	is, _, _ := strings.Cut(now.Problem, ":")
	switch {
	case !now.Enabled, now.Ready == before.Ready && is == was:
	case !now.Ready:
		r.config.Logger.Warn("serving without the graph index; checks and lookups are slower", "reason", now.Problem)
	case !before.Ready:
		r.config.Logger.Info("the graph index is ready", "bytes", now.BaseBytes)
		if now.Problem == "" {
			break
		}
		fallthrough
	case now.Problem != "":
		r.config.Logger.Warn("the graph index could not be merged or saved; the next merge retries", "reason", now.Problem)
	}
}

// graphGate keeps requests from a node that is starting, while it builds its graph index and another
// member can serve them faster. It never takes a node out of service.
type graphGate struct {
	passed     atomic.Bool // the node has been ready
	onlyChoice atomic.Bool // no other member is ready with its graph
}

func (r *Replica) buildsFirstGraph() bool {
	return !r.graphGate.passed.Load() && !r.node.only() && r.store.BuildingGraph()
}

func (r *Replica) anotherHasGraph() bool {
	return slices.ContainsFunc(r.survey.askMembers(r.ctx, nil).Members, func(m Member) bool {
		return !m.Self && m.Healthy && !m.Draining && m.GraphWarning == ""
	})
}

// passGraphGate is the last condition of readiness.
func (r *Replica) passGraphGate() error {
	if r.buildsFirstGraph() && !r.graphGate.onlyChoice.Load() {
		return &UnavailableError{Msg: "the node is building its graph index, and other members are ready", RetryAfter: time.Second}
	}
	r.graphGate.passed.Store(true)
	return nil
}

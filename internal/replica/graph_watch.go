package replica

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// graphWatch reports the state of the graph index. Its gate keeps requests from a node that is starting,
// while it builds its graph index and another member can serve them faster. It never takes a node out
// of service.
type graphWatch struct {
	logger *slog.Logger
	life   *lifecycle
	node   *node
	survey *survey
	store  *store.Store // set when it is opened

	sample     atomic.Pointer[store.GraphStats] // the latest
	passed     atomic.Bool                      // the node has been ready
	onlyChoice atomic.Bool                      // no other member is ready with its graph
}

// run samples the state of the graph index, because reading it waits for a write,
// and answers to other members must not.
func (g *graphWatch) run() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			g.record(g.store.GraphStats())
			g.onlyChoice.Store(g.buildsFirstGraph() && !g.anotherHasGraph())
		case <-g.life.stop:
			return
		}
	}
}

// record logs each change once. It ignores the details of a problem, which differ with each retry.
func (g *graphWatch) record(now store.GraphStats) {
	before := cmp.Or(g.sample.Swap(&now), &store.GraphStats{Ready: true})
	was, _, _ := strings.Cut(before.Problem, ":")
	is, _, _ := strings.Cut(now.Problem, ":")
	switch {
	case !now.Enabled, now.Ready == before.Ready && is == was:
	case !now.Ready:
		g.logger.Warn("serving without the graph index; checks and lookups are slower", "reason", now.Problem)
	case !before.Ready:
		g.logger.Info("the graph index is ready", "bytes", now.BaseBytes)
		if now.Problem == "" {
			break
		}
		fallthrough
	case now.Problem != "":
		g.logger.Warn("the graph index could not be merged or saved; the next merge retries", "reason", now.Problem)
	}
}

func (g *graphWatch) buildsFirstGraph() bool {
	return !g.passed.Load() && !g.node.only() && g.store.BuildingGraph()
}

func (g *graphWatch) anotherHasGraph() bool {
	return slices.ContainsFunc(g.survey.askMembers(g.life.ctx, nil).Members, func(m Member) bool {
		return !m.Self && m.Healthy && !m.Draining && m.GraphWarning == ""
	})
}

// passGate is the last condition of readiness.
func (g *graphWatch) passGate() error {
	if g.buildsFirstGraph() && !g.onlyChoice.Load() {
		return &UnavailableError{Msg: "the node is building its graph index, and other members are ready", RetryAfter: time.Second}
	}
	g.passed.Store(true)
	return nil
}

package replica

import (
	"cmp"
	"strings"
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

package replica

import (
	"bytes"
	"log/slog"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestGraphChangesAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	g := &graphWatch{logger: slog.New(slog.NewTextHandler(&log, nil))}
	for i, step := range []struct {
		ready         bool
		problem, want string
	}{
		{true, "", ""},
		{true, "writing: file 1", "could not be merged"},
		{true, "writing: file 2", ""},
		{false, "writing: file 3", "serving without"},
		{false, "writing: file 4", ""},
		{false, "too many writes", "too many writes"},
		{true, "", "is ready"},
		{true, "", ""},
	} {
		log.Reset()
		g.record(store.GraphStats{Enabled: true, Ready: step.ready, Problem: step.problem})
		if got := log.String(); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d logged %q, want %q", i, got, step.want)
		}
	}
}

func TestMemberWithoutGraphIsHealthy(t *testing.T) {
	r := open(t, Config{InMemory: true})
	sample := &store.GraphStats{Enabled: true, Problem: "the disk is full"}
	var m Member
	for r.graph.sample.Load() != sample { // repeat if graphWatch.run replaced it
		r.graph.sample.Store(sample)
		m = r.survey.askMembers(t.Context(), nil).Members[0]
	}
	if !m.Healthy || m.GraphWarning != sample.Problem {
		t.Errorf("got %+v, want a healthy member with a graph warning", m)
	}
}

func TestStartingNodeIsReadyWithItsGraph(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.found(3)
		propose(t, g.leader(), Proposal{Tx: schemaOf(testSchema)})
		propose(t, g.leader(), Proposal{Tx: touch(t, "document:d#viewer@user:anne")})
		g.same()
		built := make(chan struct{})
		restartSlowly := func(r *Replica) *Replica {
			if err := r.node.snapshot(); err != nil { // so that the store opens with its data
				t.Fatal(err)
			}
			g.shut(r)
			r.config.Store.Thresholds = new(*r.config.Store.Thresholds)
			r.config.Store.Thresholds.GraphFileBytes = 1 // a build then asks for disk space
			r.config.Store.Disk = func(string) (free, total uint64, _ error) {
				if bytes.Contains(debug.Stack(), []byte("graphindex")) {
					<-built
				}
				return 1 << 40, 1 << 40, nil
			}
			return g.again(r)
		}
		ready := func(r *Replica) func() bool {
			return func() bool { return r.Lagging(DefaultMaxStaleness) == nil }
		}

		first := restartSlowly(g.nodes["n1"])
		time.Sleep(10 * time.Second)
		if err := first.Lagging(DefaultMaxStaleness); err == nil || !strings.Contains(err.Error(), "building its graph") {
			t.Errorf("beside members with a graph: %v", err)
		}
		second := restartSlowly(g.nodes["n2"])
		g.shut(g.nodes["n3"])
		g.until("the first serves, as no other can", ready(first))
		g.until("the second serves", ready(second))
		close(built)
	})
}

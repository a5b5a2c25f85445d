package replica

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/server/store"
)

func TestGraphChangesAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	r := &Replica{config: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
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
		r.recordGraph(store.GraphStats{Enabled: true, Ready: step.ready, Problem: step.problem})
		if got := log.String(); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d logged %q, want %q", i, got, step.want)
		}
	}
}

func TestMemberWithoutGraphIsHealthy(t *testing.T) {
	r := open(t, Config{InMemory: true})
	sample := &store.GraphStats{Enabled: true, Problem: "the disk is full"}
	var m Member
	for r.graph.Load() != sample { // repeat if watchGraph replaced it
		r.graph.Store(sample)
		m = r.askMembers(t.Context(), nil).Members[0]
	}
	if !m.Healthy || m.GraphWarning != sample.Problem {
		t.Errorf("got %+v, want a healthy member with a graph warning", m)
	}
}

package releases

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"path"
	"sync"
	"testing"
)

// action is what one client does: a request, a loop of requests, or a command. It draws no
// random numbers and changes only its side, because it runs once on each, possibly concurrently.
type action struct {
	input string // shown with a difference
	do    func(*side) (any, error)
}

// outcome is a JSON value, or an error.
type outcome struct {
	value any
	err   error
}

// step is one operation with one or more inputs.
type step struct {
	operation string
	actions   []action
	changes   bool // whether it writes, and may leave background work
	refusable bool // whether a refusal by both sides is a valid outcome
}

func (st step) perform(s *side) []outcome {
	outcomes := make([]outcome, len(st.actions))
	for i, a := range st.actions {
		value, err := a.do(s)
		outcomes[i] = outcome{value, err}
	}
	return outcomes
}

// judge is what distinguishes the test from the benchmark.
type judge interface {
	// perform gives a step to both sides.
	perform(r *run, st step) (old, new []outcome)
	// differs receives each way in which the new side fell short.
	differs(r *run, st step, difference, input string)
	// observed receives what a bystander saw on each side. old is nil if the release lacks the operation.
	observed(r *run, old, new *observation)
}

// run is one scenario on both sides. Between steps, both store the same schema and relationships.
type run struct {
	*rand.Rand
	t        testing.TB
	judge    judge
	old, new *side
	builds   builds // for a scenario that starts its own servers
	scenario scenario

	actorKeys map[string]string // by the names of the scenario's actors

	rounds      int  // how often repeat runs its work
	round       int  // the current one, from 1; 0 outside repeat
	verifyState bool // whether to compare the stored relationships after every change

	part    string // of the scenario, if it has several
	steps   int
	repairs int // how often the sides had to be made equal, which makes their histories differ
}

// stepName identifies a step in failures, in the lists and in the benchmark's report.
func (r *run) stepName(st step) string {
	return path.Join(r.scenario.name(), r.part) + ": " + st.operation
}

// errEnded ends a scenario whose sides cannot be made equal again.
var errEnded = errors.New("the scenario ended early")

// start starts both servers, and stops them when the test ends.
func (r *run) start(b builds, seed uint64) {
	// Each scenario has its own random numbers, so that it can be repeated alone.
	name := fnv.New64a()
	_, _ = name.Write([]byte(r.scenario.name()))
	r.Rand = rand.New(rand.NewPCG(seed, name.Sum64()))

	if r.scenario.clustered {
		r.builds = b
		return
	}
	flags := r.scenario.flags
	if r.scenario.held {
		version := clusterVersion(r.t, r.startSide(b.old))
		flags = append([]string{"--max-cluster-version=" + version}, flags...)
	}
	token := ""
	if actors := r.scenario.actors; len(actors) > 0 {
		flags = append([]string{"--key-file", r.createActors(b.old)}, flags...)
		token = r.actorKeys[actors[0]]
	}
	r.old = r.startSide(b.old, flags...)
	r.new = r.startSide(b.new, flags...)
	r.old.token = token
	r.new.token = token
	if r.scenario.held && clusterVersion(r.t, r.new) != clusterVersion(r.t, r.old) {
		r.t.Fatalf("%v did not hold the cluster version", flags)
	}
}

func (r *run) startSide(p programs, flags ...string) *side {
	s, err := startSide(r.t.Context(), p, r.t.TempDir(), flags...)
	must(r.t, err)
	r.t.Cleanup(s.stop)
	return s
}

func clusterVersion(t testing.TB, s *side) string {
	status, err := s.post("/pemba/v1/cluster/status", object{})
	must(t, err)
	version := field(status, "version")
	if version == nil {
		t.Fatalf("the status has no cluster version: %v", status)
	}
	return fmt.Sprint(version)
}

// work performs the scenario, up to its end or a call of end.
func (r *run) work() {
	defer func() {
		if cause := recover(); cause != nil && cause != errEnded {
			panic(cause)
		}
	}()
	r.scenario.work(r)
}

// end abandons the scenario. The step that made this necessary has already been judged.
func (r *run) end(format string, args ...any) {
	r.t.Logf("the scenario ends after step %d: %s", r.steps, fmt.Sprintf(format, args...))
	panic(errEnded)
}

// repeat runs work once in the test, and once per round in the benchmark. The work should draw
// new inputs each time, or the benchmark measures a cache of results.
func (r *run) repeat(work func()) {
	for r.round = 1; r.round <= r.rounds; r.round++ {
		work()
	}
	r.round = 0
}

// verdict summarizes a step.
type verdict struct {
	oldErr, newErr error // the first of each side
	differed       bool
}

func (v verdict) agreed() bool { return v.oldErr == nil && v.newErr == nil && !v.differed }

func (r *run) perform(st step) verdict {
	r.steps++
	old, new := r.judge.perform(r, st)
	var v verdict
	for i, a := range st.actions {
		v.oldErr = cmp.Or(v.oldErr, old[i].err)
		v.newErr = cmp.Or(v.newErr, new[i].err)
		if d := shortfall(old[i], new[i]); d != "" {
			v.differed = true
			r.judge.differs(r, st, d, a.input)
		}
	}
	return v
}

// shortfall is the rule: whatever the old side accepted, the new one accepts with the same result.
func shortfall(old, new outcome) string {
	switch {
	case old.err != nil:
		return ""
	case new.err != nil:
		return "refused: " + abbreviate(new.err.Error())
	}
	return difference(old.value, new.value)
}

// read performs a step that changes no relationship of the servers.
func (r *run) read(operation string, actions ...action) {
	r.perform(step{operation: operation, actions: actions})
}

// require performs a step on which the rest of the scenario depends.
func (r *run) require(operation string, actions ...action) {
	v := r.perform(step{operation: operation, actions: actions, changes: true})
	if v.oldErr == nil && v.newErr == nil {
		return
	}
	if v.oldErr != nil && v.newErr != nil {
		r.t.Errorf("step %d: both sides refuse %s, so the rest compares nothing: %v", r.steps, operation, v.newErr)
	}
	r.end("%s was refused", operation)
}

// change performs a step that writes relationships, and reports whether it took effect. If only
// one side accepted it, the other is brought to the same state, so that a fault is reported once.
func (r *run) change(operation string, actions ...action) bool {
	st := step{operation: operation, actions: actions, changes: true}
	v := r.perform(st)
	if v.agreed() && !r.verifyState {
		return true
	}
	old, new := r.states()
	d := stateDifference(old, new)
	if d == "" {
		return v.oldErr == nil || v.newErr == nil
	}
	if v.agreed() {
		r.judge.differs(r, st, "the store "+d, actions[0].input)
	}
	r.repairs++
	var err error
	if v.oldErr != nil && v.newErr == nil {
		err = r.old.replaceState(old, new)
	} else {
		err = r.new.replaceState(new, old)
	}
	if err != nil {
		r.end("the sides cannot be made equal after %s: %v", operation, err)
	}
	return v.oldErr == nil || v.newErr == nil
}

func (r *run) states() (old, new state) {
	var oldErr, newErr error
	concurrently(
		func() { old, oldErr = r.old.state() },
		func() { new, newErr = r.new.state() },
	)
	if err := errors.Join(oldErr, newErr); err != nil {
		r.t.Fatalf("exporting after step %d: %v", r.steps, err)
	}
	return old, new
}

func concurrently(first, second func()) {
	var group sync.WaitGroup
	group.Go(first)
	second()
	group.Wait()
}

// expectRefusal makes the code of an action's refusal its result. Use it where a refusal is
// the purpose, as with a precondition, so that success counts as a difference.
func expectRefusal(a action) action {
	return action{a.input, func(s *side) (any, error) {
		_, err := a.do(s)
		if refused, ok := errors.AsType[*refusal](err); ok {
			return refused.code, nil
		}
		return "accepted", err
	}}
}

// times returns n actions.
func times(n int, draw func() action) []action {
	actions := make([]action, n)
	for i := range actions {
		actions[i] = draw()
	}
	return actions
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// named returns the name of an operation on a route.
func named(operation string, via route) string { return fmt.Sprintf("%s (%s)", operation, via) }

func TestShortfall(t *testing.T) {
	refused := outcome{err: &refusal{code: "FailedPrecondition", message: "no"}}
	for _, c := range []struct {
		old, new outcome
		want     string
	}{
		{outcome{value: true}, outcome{value: true}, ""},
		{refused, outcome{value: true}, ""},
		{refused, refused, ""},
		{outcome{value: true}, refused, "refused: FailedPrecondition: no"},
		{outcome{value: true}, outcome{value: false}, "was true, is false"},
	} {
		if got := shortfall(c.old, c.new); got != c.want {
			t.Errorf("%v, then %v: got %q, want %q", c.old, c.new, got, c.want)
		}
	}
}

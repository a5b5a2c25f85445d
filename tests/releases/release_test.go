// The servers are other processes, so the race detector would only repeat this test.

//go:build !race

package releases

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestRelease is `make test-release`. With -short and -release, it performs only shortScenarios.
func TestRelease(t *testing.T) {
	if *releaseFlag == "" {
		testenv.Long(t, "builds the last release")
	}
	seed := testenv.Seed(t)
	b := buildBoth(t)
	c := &comparison{
		seed:     seed,
		allowed:  readEntries(t, allowedFile, b.commit),
		known:    readEntries(t, knownFile, b.commit),
		refusals: map[string]error{},
		accepted: map[string]bool{},
		reported: map[string]bool{},
	}
	all := scenarios(t)
	performed := 0
	for _, s := range all {
		if testing.Short() && !slices.Contains(shortScenarios(), s.name()) {
			continue
		}
		t.Run(s.name(), func(t *testing.T) {
			r := &run{t: t, judge: c, scenario: s, rounds: 1, verifyState: true}
			r.start(b, seed)
			r.work()
			performed++
		})
	}
	if performed == len(all) { // otherwise -run or -short has selected some, or one has failed fatally
		c.conclude(t)
	}
}

// A reader of permission sets may receive this many times the release's rows, and a few more.
const (
	maxRowGrowth   = 3
	negligibleRows = 100
)

// comparison is the judge of results.
type comparison struct {
	seed           uint64
	allowed, known entries

	// By operation.
	refusals map[string]error
	accepted map[string]bool
	reported map[string]bool
}

func (c *comparison) perform(r *run, st step) (old, new []outcome) {
	concurrently(
		func() { old = st.perform(r.old) },
		func() { new = st.perform(r.new) },
	)
	for _, o := range slices.Concat(old, new) {
		if o.err == nil {
			c.accepted[st.operation] = true
		} else if !st.refusable && r.scenario.family != "sizes" { // both may refuse a size, but not its operation
			c.refusals[st.operation] = o.err
		}
	}
	return old, new
}

func (c *comparison) differs(r *run, st step, difference, input string) {
	name := r.stepName(st)
	if c.allowed.cover(name, difference) || c.known.cover(name, difference) || c.reported[st.operation] {
		return
	}
	// One fault usually shows in many worlds, so each operation is reported once.
	c.reported[st.operation] = true
	r.t.Errorf("PEMBA_SEED=%d, step %d, %s: %s\ninput: %s", c.seed, r.steps, name, abbreviate(difference), abbreviate(input))
}

// observed does not excuse a fault by the release's having it too.
func (c *comparison) observed(r *run, old, new *observation) {
	r.t.Logf("%d requests; %d of %d abandoned grants timed out; the reader received %d rows",
		len(new.requests), new.timedOut, len(new.latencies(abandonedGrant)), new.rows)
	faults := slices.Concat(new.faults, new.starved())
	if old != nil && new.rows > maxRowGrowth*old.rows+negligibleRows {
		faults = append(faults, fault{setsReader, fmt.Sprintf("received %d rows, and %d from the release", new.rows, old.rows)})
	}
	for _, f := range faults {
		st := step{operation: f.kind}
		c.differs(r, st, f.text, "")
		delete(c.reported, f.kind) // the next operation is another case
	}
}

func (c *comparison) conclude(t *testing.T) {
	for _, e := range c.known {
		if e.matches == 0 {
			t.Errorf("%s: this known failure no longer occurs; delete the line: %s", e.place, e.reason)
		}
	}
	for _, e := range slices.Concat(c.known, c.allowed) {
		t.Logf("%s: %d differences: %s", e.place, e.matches, e.reason)
	}
	// A mistake in the work, such as a misspelled flag, is refused by both sides, and would pass.
	for _, operation := range slices.Sorted(maps.Keys(c.refusals)) {
		if !c.accepted[operation] {
			t.Errorf("neither side ever accepted %s, so it compares nothing: %s", operation, abbreviate(c.refusals[operation].Error()))
		}
	}
}

package accessdiff

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

// The head start decides which way wins, and at which step the other is abandoned.
func TestRaceEqualsUnrestricted(t *testing.T) {
	first := testenv.Seed(t)
	options := schema.Options{Caveats: programs{}}
	for i := range testenv.Size[uint64](30, 300) {
		x := []func(uint64, schema.Options) *trial{newTrial, newListing}[i%2](first+i, options)
		all := x.differences(t, engine.Object{})
		if x.IntN(2) == 0 {
			x.Before.Reader = withGraph(x.was.Relationships)
			x.After.Reader = withGraph(x.is.Relationships)
		}
		stored := x.was.Relationships
		for range min(len(stored), 3) {
			x.Resource = stored[x.IntN(len(stored))].Resource
			for headStart := 0; headStart < 10_000; headStart += 16 + x.IntN(1+headStart) {
				x.tuning = &thresholds.Evaluator{MaxToggled: 1, Expensive: headStart}
				x.verifyRestricted(t, all, engine.Object{})
			}
		}
	}
}

var sharedDoc = engine.Object{Type: "doc", ID: "shared"}

// sharedPlan lets editors view a document that is shared with some members of a company.
func sharedPlan(viewers, members, permissions int, more ...string) (*Comparison, *countingReader) {
	more = append(more, "doc:shared#company@company:c", "doc:shared#editor@user:editor", "company:c#member@user:editor")
	for u := range members {
		more = append(more, fmt.Sprintf("company:c#member@user:%d", u))
	}
	for u := range viewers {
		more = append(more, fmt.Sprintf("doc:shared#viewer@user:%d", u))
	}
	c, reader := tenantListing(0, 0, more...)
	compile := func(granted string) *schema.Schema {
		lines := "relation editor: user\n"
		for p := range permissions {
			lines += fmt.Sprintf("permission view%d = %s & company->member\n", p, granted)
		}
		return must(schema.Compile(strings.Replace(tenantSchema, "permission view = viewer & company->member", lines, 1), schema.Options{}))
	}
	c.Before.Schema = compile("viewer")
	c.After = c.Before
	c.After.Schema = compile("(viewer + editor)")
	return c, reader
}

func TestRaceReadsLittleMoreThanSets(t *testing.T) {
	// With 30 viewers, the lookups of one permission are cheaper than the sets, but not those of all.
	for permissions, viewers := range map[int]int{1: 2000, 8: 2000, 40: 30} {
		c, reader := sharedPlan(viewers, 3000, permissions)
		want := collect(t.Context(), t, c)
		complete := reader.reads
		c.Resource = sharedDoc
		got := collect(t.Context(), t, c)
		if len(got) != permissions || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		if narrowed := reader.reads - complete; narrowed > 2*complete {
			t.Errorf("%d permissions: %d reads for the resource, but %d for everything", permissions, narrowed, complete)
		}
	}
}

// On the graph, only pauses show the work of the lookups.
func TestRaceOnGraphWorksLittleMoreThanSets(t *testing.T) {
	pauses := func(permissions int) (count int) {
		c, _ := sharedPlan(5000, 5000, permissions)
		c.Resource = sharedDoc
		c.Before.Reader = withGraph(c.Indexes[0].(index))
		c.Before.Pause = func(context.Context) error {
			count++
			return nil
		}
		c.After.Reader = c.Before.Reader
		c.After.Pause = c.Before.Pause
		if got := collect(t.Context(), t, c); len(got) != permissions {
			t.Errorf("got %v, want %d gains", got, permissions)
		}
		return count
	}
	few := pauses(1)
	many := pauses(8)
	if many > 2*few {
		t.Errorf("eight times the permissions raised the work from %d to %d", few, many)
	}
}

func TestRaceDoesNotGrowWithTenant(t *testing.T) {
	reads := func(members int) int {
		c, reader := sharedPlan(30, members, 3)
		c.Resource = sharedDoc
		if got := collect(t.Context(), t, c); len(got) != 3 {
			t.Errorf("got %v, want 3 gains", got)
		}
		return reader.reads
	}
	small := reads(15_000)
	large := reads(30_000)
	if large > small {
		t.Errorf("twice the members raised the reads from %d to %d", small, large)
	}
}

// Abandoned sets are incomplete, and must not serve a later target whose lookups fail.
func TestRaceDiscardsAbandonedSets(t *testing.T) {
	c, _ := sharedPlan(1, 3000, 1)
	text := strings.Replace(c.Before.Schema.Source(), "relation editor: user", "relation editor: user\npermission view1 = company->member", 1)
	c.Before.Schema = must(schema.Compile(text, schema.Options{}))
	c.After = NoAccess(c.Before.Now)
	c.Permissions = []Name{{"doc", "view0"}, {"doc", "view1"}}
	want := collect(t.Context(), t, c)
	c.Resource = sharedDoc
	c.Before.Limits.Reads = 20
	c.tuning = &thresholds.Evaluator{MaxToggled: 1}
	if got := collect(t.Context(), t, c); len(got) != 3002 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %d differences, want the %d of the complete comparison", len(got), len(want))
	}
}

func TestRaceDiscardsAbandonedSummaries(t *testing.T) {
	c, _ := sharedPlan(1, 1000, 1)
	c.Subject.Type = "user"
	c.Before.Pause = func(context.Context) error { return errLookupsWon }
	r := c.newRun(t.Context())
	r.findKinds()
	target := &r.targets()[0][0]
	q := question{run: r, target: target, Change: Change{Resource: sharedDoc, subjects: target.kind}}
	q.below(forMembers)
	if !errors.Is(r.err, errLookupsWon) {
		t.Fatalf("got %v, want an abandoned summary", r.err)
	}
	c.Before.Pause = nil
	r.discard(r.object(sharedDoc))
	if got := q.below(forMembers).subjects.listed.len(); got != 1001 {
		t.Errorf("got %d subjects, want 1001", got)
	}
}

func TestRaceSurvivesFailedSets(t *testing.T) {
	var teams []string
	for i := range 200 {
		teams = append(teams, fmt.Sprintf("company:c#member@team:%d#member", i))
	}
	for name, breakSets := range map[string]func(*Comparison){
		"memory": func(c *Comparison) { c.Before.Limits.CandidateBytes = 50_000 },
		"caveat": func(c *Comparison) {
			stale := must(engine.ParseRelationship("company:c#member@user:other[removed]"))
			c.Before.Reader = engine.NewMemory(append(slices.Clone(c.Indexes[0].(index)), stale)...)
			c.After.Reader = c.Before.Reader
		},
	} {
		c, _ := sharedPlan(100, 100, 2, teams...)
		breakSets(c)
		if c.Run(t.Context(), engine.Object{}, func(engine.Object, []Change) error { return nil }) == nil {
			t.Fatalf("%s: the sets do not fail", name)
		}
		c.Resource = sharedDoc
		if got := collect(t.Context(), t, c); len(got) != 2 {
			t.Errorf("%s: got %v, want 2 gains", name, got)
		}
	}
}

func TestRaceEndsWithContext(t *testing.T) {
	for limit := 1; limit <= 5; limit++ {
		ctx, cancel := context.WithCancel(t.Context())
		c, _ := sharedPlan(2000, 2000, 2)
		c.Resource = sharedDoc
		pauses := 0
		c.Before.Pause = func(ctx context.Context) error {
			pauses++
			if pauses == limit {
				cancel()
			}
			return ctx.Err()
		}
		err := c.Run(ctx, engine.Object{}, func(engine.Object, []Change) error { return nil })
		cancel()
		if !errors.Is(err, context.Canceled) {
			t.Errorf("canceled at pause %d: got %v", limit, err)
		}
	}
}

package accessdiff

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

// newListing is a trial whose second side has no access.
func newListing(seed uint64, options schema.Options) *trial {
	x := newTrial(seed, options)
	x.is = x.was
	x.Changed = nil
	x.Renamings = nil
	x.After = NoAccess(x.Before.Now)
	return x
}

func TestListingEqualsReference(t *testing.T) {
	first := testenv.Seed(t)
	options := schema.Options{Caveats: programs{}}
	census := map[string]int{}
	for i := range testenv.Size[uint64](60, 200) {
		x := newListing(first+i, options)
		x.verify(t, x.differences(t, engine.Object{}), census)
	}
	for _, feature := range strings.Fields("loss failure wildcard self userset") {
		if census[feature] == 0 {
			t.Errorf("no row of the kind %q", feature)
		}
	}
}

// restrict returns the part of all differences that the trial's restrictions select.
func (x *trial) restrict(all map[pair]Difference, resume engine.Object) map[pair]Difference {
	part := map[pair]Difference{}
	for p, d := range all {
		if p.subject.IsWildcard() && p.subject.Type == x.Subject.Type && !slices.Contains(d.Exceptions, x.Subject.ID) {
			p.subject.ID = x.Subject.ID
			d.Exceptions = nil
		}
		if (x.Subject.ID == "" || x.Subject == p.subject.Object) && (x.Resource.ID == "" || x.Resource == p.resource) && compareObjects(p.resource, resume) > 0 {
			part[p] = d
		}
	}
	return part
}

func (x *trial) verifyRestricted(t *testing.T, all map[pair]Difference, resume engine.Object) {
	t.Helper()
	want := x.restrict(all, resume)
	got := x.differences(t, resume)
	for _, p := range slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got)) {
		a := got[p]
		b := want[p]
		if a.Kind != b.Kind || outcomeOf(a.Before) != outcomeOf(b.Before) || outcomeOf(a.After) != outcomeOf(b.After) || !slices.Equal(a.Exceptions, b.Exceptions) {
			t.Fatalf("world %d, subject %s, resource %s, %v: got %+v, want %+v", x.was.Seed, x.Subject, x.Resource, p, a, b)
		}
	}
}

// emptyGraph gives a graph index to the overlays above it, as a store does.
type emptyGraph struct {
	engine.Reader
	graph.Source // an overlay does not use its cache
	view         *graph.View
}

func (g *emptyGraph) GraphSource(any) graph.Source      { return g }
func (g *emptyGraph) View() *graph.View                 { return g.view }
func (g *emptyGraph) Count(int)                         {}
func (g *emptyGraph) Rewound() bool                     { return false }
func (g *emptyGraph) CacheLimit() int64                 { return 0 }
func (g *emptyGraph) Thresholds() *thresholds.Evaluator { return graph.ThresholdsOf(nil) }

func withGraph(all []engine.Relationship) engine.Reader {
	return engine.Overlay(&emptyGraph{Reader: engine.NewMemory(), view: graph.Empty()}, all)
}

func TestRestrictedEqualsUnrestricted(t *testing.T) {
	first := testenv.Seed(t)
	options := schema.Options{Caveats: programs{}}
	for i := range testenv.Size[uint64](60, 300) {
		x := []func(uint64, schema.Options) *trial{newTrial, newListing}[i%2](first+i, options)
		x.Before.OpenFGA = i%2 == 0 && x.IntN(4) == 0
		x.After.OpenFGA = x.Before.OpenFGA
		all := x.differences(t, engine.Object{})
		if x.IntN(2) == 0 {
			x.Before.Reader = withGraph(x.was.Relationships)
			x.After.Reader = withGraph(x.is.Relationships)
		}
		stored := x.was.Relationships
		for range min(len(stored), 4) {
			resource := stored[x.IntN(len(stored))].Resource
			subject := stored[x.IntN(len(stored))].Subject.Object
			if subject.ID == engine.Wildcard {
				subject.ID = "stranger"
			}
			x.Subject = subject
			x.Resource = engine.Object{}
			x.verifyRestricted(t, all, engine.Object{})
			x.verifyRestricted(t, all, resource)
			x.Resource = resource
			x.verifyRestricted(t, all, engine.Object{})
			x.Subject = engine.Object{}
			x.verifyRestricted(t, all, engine.Object{})
		}
	}
}

const tenantSchema = `
	definition user {}
	definition team {
		relation member: user | team#member
	}
	definition company {
		relation member: user | team#member
	}
	definition doc {
		relation company: company
		relation viewer: user | team#member
		permission view = viewer & company->member
	}`

// countingReader counts reads and their entries.
type countingReader struct {
	engine.Reader
	reads int
}

func (c *countingReader) Find(o engine.Object, relation string, s engine.Subject) (*engine.Trait, bool, error) {
	c.reads++
	return c.Reader.Find(o, relation, s)
}

func (c *countingReader) Subjects(o engine.Object, relation, subjectType, subjectRelation, from string) ([]engine.Entry, bool, error) {
	return c.count(c.Reader.Subjects(o, relation, subjectType, subjectRelation, from))
}

func (c *countingReader) Resources(s engine.Subject, resourceType, relation, from string) ([]engine.Entry, bool, error) {
	return c.count(c.Reader.Resources(s, resourceType, relation, from))
}

func (c *countingReader) count(page []engine.Entry, more bool, err error) ([]engine.Entry, bool, error) {
	const pageSize = 16
	size := min(len(page), pageSize)
	c.reads += 1 + size
	return page[:size], more || size < len(page), err
}

// tenantListing has companies in which each user views one document, and the admin views all.
func tenantListing(tenants, users int, more ...string) (*Comparison, *countingReader) {
	for c := range tenants {
		more = append(more, fmt.Sprintf("company:%d#member@user:admin", c))
		for u := range users {
			text := fmt.Sprintf("company:%[1]d#member@user:%[2]d doc:%[2]d#company@company:%[1]d doc:%[2]d#viewer@user:%[2]d doc:%[2]d#viewer@user:admin", c, c*users+u)
			more = append(more, strings.Fields(text)...)
		}
	}
	var all []engine.Relationship
	for _, text := range more {
		all = append(all, must(engine.ParseRelationship(text)))
	}
	reader := &countingReader{Reader: engine.NewMemory(all...)}
	return &Comparison{
		Before:  engine.Engine{Schema: must(schema.Compile(tenantSchema, schema.Options{})), Reader: reader},
		After:   NoAccess(time.Time{}),
		Indexes: []engine.Enumerator{index(all)},
	}, reader
}

func collect(ctx context.Context, t *testing.T, c *Comparison) (all []Difference) {
	t.Helper()
	err := c.Run(ctx, engine.Object{}, func(_ engine.Object, changes []Change) error {
		for _, change := range changes {
			all = slices.AppendSeq(all, change.All())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestRestrictedReads(t *testing.T) {
	user := engine.Object{Type: "user", ID: "1"}
	for name, restrict := range map[string]func(*Comparison){
		"subject":  func(c *Comparison) { c.Subject = user },
		"resource": func(c *Comparison) { c.Resource = engine.Object{Type: "doc", ID: "1"} },
		"plan": func(c *Comparison) {
			c.Subject = user
			c.After = c.Before
			c.After.Schema = must(schema.Compile(strings.Replace(tenantSchema, "&", "-", 1), schema.Options{}))
		},
		"small write": func(c *Comparison) {
			c.Subject = engine.Object{Type: "user", ID: "admin"}
			c.Changed = []engine.Relationship{must(engine.ParseRelationship("doc:1#viewer@user:admin"))}
			c.After = c.Before
			c.After.Reader = engine.WithoutKeys(c.Before.Reader, c.Changed)
		},
	} {
		reads := func(tenants, users int) int {
			c, reader := tenantListing(tenants, users)
			restrict(c)
			if len(collect(t.Context(), t, c)) == 0 {
				t.Errorf("%s: no difference", name)
			}
			return reader.reads
		}
		got := []int{reads(3, 30), reads(30, 30), reads(3, 300)}
		t.Log(name, got)
		if slices.Max(got) > got[0] {
			t.Errorf("%s: %d reads became %d with ten times the tenants, and %d with ten times their size", name, got[0], got[1], got[2])
		}
	}
}

func TestRestrictedBeyondLookupLimits(t *testing.T) {
	for _, limits := range []engine.Limits{{Candidates: 1}, {Reads: 1}, {CandidateBytes: 20_000}} {
		c, _ := tenantListing(2, 100)
		c.Before.Limits = limits
		c.Subject = engine.Object{Type: "user", ID: "admin"}
		if got := len(collect(t.Context(), t, c)); got != 200 {
			t.Errorf("%+v: got %d resources, want 200", limits, got)
		}
		c.Subject = engine.Object{}
		c.Resource = engine.Object{Type: "doc", ID: "1"}
		if got := len(collect(t.Context(), t, c)); got != 2 {
			t.Errorf("%+v: got %d subjects, want 2", limits, got)
		}
	}
}

func TestRestrictedBeyondDepthLimit(t *testing.T) {
	c, _ := tenantListing(1, 2, "doc:0#viewer@team:a#member", "team:a#member@team:b#member", "team:b#member@team:c#member", "team:c#member@user:1")
	c.Before.Limits.Depth = 2
	user := engine.Object{Type: "user", ID: "1"}
	doc := engine.Object{Type: "doc", ID: "0"}
	for _, only := range []struct{ subject, resource engine.Object }{{subject: user}, {resource: doc}, {user, doc}} {
		c.Subject = only.subject
		c.Resource = only.resource
		found := collect(t.Context(), t, c)
		if !slices.ContainsFunc(found, func(d Difference) bool { return d.Resource == doc && d.Before.Err != nil }) {
			t.Errorf("%+v: got %v, want a check without a result", only, found)
		}
	}
}

// A lookup of subjects finds no candidate here, and so no error.
func TestResourceWithOnlyFailures(t *testing.T) {
	c, _ := tenantListing(0, 0, "team:a#member@team:b#member", "team:b#member@team:c#member", "team:c#member@team:d#member")
	c.Before.Limits.Depth = 1
	c.Resource = engine.Object{Type: "team", ID: "a"}
	found := collect(t.Context(), t, c)
	if len(found) != 1 || !found[0].Subject.IsWildcard() || found[0].Before.Err == nil {
		t.Errorf("got %v, want no result for the wildcard", found)
	}
}

func TestSlowLookupLeavesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		c, _ := tenantListing(2, 300)
		c.Subject = engine.Object{Type: "user", ID: "admin"}
		lookingUp := true
		c.Started = func(func() (uint64, error)) { lookingUp = false }
		c.Before.Pause = func(ctx context.Context) error {
			if lookingUp {
				time.Sleep(20 * time.Second)
			}
			return ctx.Err()
		}
		if got := len(collect(ctx, t, c)); got != 600 {
			t.Errorf("got %d resources, want 600", got)
		}
	})
}

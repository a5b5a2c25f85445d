package releases

import (
	"fmt"

	"github.com/pemba-authz/pemba/engine"
)

// The sizes at which a large change is handled differently; see
// docs/build/large-changes.md. No flag scales them.
const (
	writeSize        = 1000
	importBatchSize  = 10_000
	atomicDeleteSize = 100_000
	atomicImportSize = 250_000
)

// churn adds tenants to a store that is in use, and removes them.
type churn struct {
	*run
	world   *world
	tenants int
}

func newChurn(r *run) *churn {
	w := tenantWorld(r.Rand, allFeatures, 100)
	r.require(named("first schema", overGRPC), writeSchema(overGRPC, w.schema))
	r.require(named("first import", overGRPC), importAll(overGRPC, w.relationships))
	return &churn{run: r, world: w}
}

func (c *churn) newTenant() *tenant {
	c.tenants++
	return newTenant(c.Rand, allFeatures, fmt.Sprint("tenant", c.tenants))
}

// size is a number of relationships on one side of a limit. Its name is the same for all seeds.
type size struct {
	name string
	n    int
}

func at(limit int) size { return size{fmt.Sprint(limit), limit} }

// above leaves room for the rest of a tenant, so that its large part alone exceeds the limit.
func (c *churn) above(limit int) size {
	return size{fmt.Sprint("over ", limit), limit + 100 + c.IntN(limit/100)}
}

// commonSizes exceeds the smaller limits in every way of growing, importing and deleting.
func commonSizes(r *run) {
	c := newChurn(r)
	for _, g := range growths() {
		for _, limit := range []int{writeSize, importBatchSize} {
			c.cycle(g, at(limit), pick(r.Rand, allRoutes()), pick(r.Rand, deletions()))
		}
		for _, d := range deletions() {
			c.cycle(g, c.above(writeSize), d.via, d)
		}
		for _, d := range deletions()[:3] {
			c.cycle(g, c.above(importBatchSize), d.via, d)
		}
	}
}

// largeSize lies between the two largest limits. Its folders or members both grant and ban, which
// makes them the hardest to order.
func largeSize(r *run) {
	c := newChurn(r)
	c.cycle(pick(r.Rand, growths()[:2]), c.above(atomicDeleteSize), overCLI, deletion{via: overGRPC})
}

// largestSizes exceeds the last limit once with folders, and once with members.
func largestSizes(r *run) {
	c := newChurn(r)
	c.cycle(growths()[0], c.above(atomicImportSize), overCLI, deletion{via: overGRPC})
	c.cycle(growths()[1], c.above(atomicImportSize), overGRPC, deletion{via: overCLI})
}

// cycle adds a tenant, and deletes first its large part, then the rest.
func (c *churn) cycle(g growth, s size, via route, d deletion) {
	t := c.add(g, s, via)
	c.change(d.name(s.name+" relationships"), c.allowingGain(d.action(g.part(t), defaultLimits().page)))
	c.read(named("bulk check after a large delete", overGRPC), c.bulkCheck(t))

	var rest []action
	for _, typeName := range []string{"tenant", "document", "folder", "group"} {
		rest = append(rest, c.allowingGain(deleteMatches(overGRPC, t.all(typeName))))
	}
	c.change(named("delete of a tenant", overGRPC), rest...)
}

func (c *churn) add(g growth, s size, via route) *tenant {
	c.part = g.name
	t := c.newTenant()
	t.growTo(g, s.n)
	if !c.change(named("import of "+s.name+" relationships", via), importAll(via, t.relationships)) {
		// Neither side imports it, but each may still delete it.
		c.change(named("writes of "+s.name+" relationships", overGRPC), writeInBatches(t.relationships))
	}
	rd := reader{via: overGRPC}
	q := question{Question: t.asker(smallPopulation())(c.Rand)}
	first := paging{size: 20, first: true}
	c.read(named("bulk check after a large import", overGRPC), c.bulkCheck(t))
	c.read(named("first pages after a large import", overGRPC), rd.lookupResources(q, first), rd.lookupSubjects(q, first))
	return t
}

// bulkCheck asks about the new tenant, and about one that was there before.
func (c *churn) bulkCheck(t *tenant) action {
	added := &world{contexts: c.world.contexts, ask: t.asker(smallPopulation())}
	return reader{via: overGRPC}.bulkCheck(append(added.questions(c.Rand, 30), c.world.questions(c.Rand, 30)...))
}

// members returns n memberships of a new group.
func (c *churn) members(n int) ([]engine.Relationship, filter) {
	t := c.newTenant()
	for i := range n {
		t.add("group#member@user", 0, i)
	}
	return t.relationships, t.all("group")
}

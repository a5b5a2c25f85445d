package releases

import (
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// limits are the limits of docs/reference/limits.md that flags set.
type limits struct {
	updates, preconditions, page, exportPage, depth, contextBytes int
	// By default these are too large to reach, and 0 here.
	results, imported int
}

func defaultLimits() limits {
	return limits{updates: 1000, preconditions: 1000, page: 1000, exportPage: 10_000, depth: 50, contextBytes: 64 << 10}
}

// scaledLimits allows at least 1,000 in writes and pages, which the comparison of states uses.
func scaledLimits() limits {
	return limits{updates: 1500, preconditions: 20, page: 1200, exportPage: 1200, depth: 8, contextBytes: 1000, results: 300, imported: 600}
}

func (l limits) flags() []string {
	return []string{
		fmt.Sprint("--write-relationships-max-updates-per-call=", l.updates),
		fmt.Sprint("--update-relationships-max-preconditions-per-call=", l.preconditions),
		fmt.Sprint("--max-page-size=", l.page),
		fmt.Sprint("--max-bulk-export-relationships-limit=", l.exportPage),
		fmt.Sprint("--max-depth=", l.depth),
		fmt.Sprint("--max-caveat-context-size=", l.contextBytes),
		fmt.Sprint("--max-lookup-candidates=", l.results),
		fmt.Sprint("--max-import-relationships=", l.imported),
	}
}

// The fixed limits.
const (
	maxBulkChecks         = 10_000
	maxIDBytes            = 1024
	maxStoredContextBytes = 64_000
	maxMetadataBytes      = 65_000
	maxOperands           = 10_000
	maxNesting            = 100
	maxNameLength         = 64
)

// limitsSchema adds a caveat whose context can have any size.
const limitsSchema = `
caveat labeled(label string) { label != "" }
definition note {
	relation reader: user with labeled
}
`

// work makes requests at each limit, and just beyond it. One that the release refuses may now
// succeed, so the second kind finds only what the release accepted despite its documentation.
func (l limits) work(r *run) {
	c := newChurn(r)
	schema := c.world.schema + limitsSchema
	r.require(named("schema extension", overGRPC), writeSchema(overGRPC, schema))
	for _, excess := range []int{0, 1} {
		for _, via := range apiRoutes() {
			l.counts(c, via, excess)
			l.bytes(c, via, excess)
		}
		l.depths(c, excess)
		if l.results > 0 {
			l.streams(c, excess)
		}
		r.read(named("bulk check at the limit", overGRPC), reader{via: overGRPC}.bulkCheck(c.world.questions(r.Rand, maxBulkChecks+excess)))
		schemaSizes(r, schema, excess)
	}
}

func (l limits) counts(c *churn, via route, excess int) {
	rd := reader{via: via}
	members, group := c.members(l.updates + excess)
	if !c.change(named("updates at the limit", via), write(via, opCreate, members)) {
		c.change(named("writes in batches", overGRPC), writeInBatches(members))
	}
	preconditions := slices.Repeat([]precondition{{members[0], true}}, l.preconditions+excess)
	c.change(named("preconditions at the limit", via), write(via, opTouch, members[:1], preconditions...))

	pages := paging{size: l.page + excess}
	q := about(members[0])
	c.read(named("pages at the limit", via), rd.relationships(group, pages), rd.lookupSubjects(q, pages), rd.lookupResources(q, pages))
	c.read(named("export at the limit", via), rd.export(l.exportPage+excess))
	if !c.change(named("paged delete at the limit", via), deleteInPages(via, group, l.page+excess)) {
		c.change(named("delete of a group", via), deleteMatches(via, group))
	}
}

// about asks whether a relationship holds.
func about(r engine.Relationship) question {
	return question{Question: enginetest.Question{Resource: r.Resource, Relation: r.Relation, Subject: r.Subject}}
}

// labelOf returns a context that has that many bytes as JSON.
func labelOf(bytes int) object {
	return object{"label": strings.Repeat("x", bytes-len(`{"label":""}`))}
}

func (l limits) bytes(c *churn, via route, excess int) {
	rd := reader{via: via}
	members, _ := c.members(1)
	members[0].Subject.ID = strings.Repeat("x", maxIDBytes+excess)
	c.change(named("id at the limit", via), write(via, opTouch, members), rd.check(about(members[0])))

	note := engine.Relationship{
		Resource: engine.Object{Type: "note", ID: "1"}, Relation: "reader",
		Subject: engine.Subject{Object: engine.Object{Type: "user", ID: "ana"}},
		Trait:   &engine.Trait{Caveat: "labeled", Context: labelOf(maxStoredContextBytes + excess)},
	}
	c.change(named("stored context at the limit", via), write(via, opTouch, []engine.Relationship{note}))

	// The limit counts the bytes of the protobuf, which has a few more than JSON.
	q := about(note)
	q.context = labelOf(l.contextBytes - 16 + 32*excess)
	c.read(named("context at the limit", via), rd.check(q))

	request := &v1.WriteRelationshipsRequest{
		Updates:                     []*v1.RelationshipUpdate{update(opDelete, note)},
		OptionalTransactionMetadata: structMessage(labelOf(maxMetadataBytes + excess)),
	}
	c.change(named("metadata at the limit", via), action{"", func(s *side) (any, error) {
		return s.unary(via, permissionsService+"WriteRelationships", request)
	}})
}

// depths asks about the links of a chain of groups around the limit.
func (l limits) depths(c *churn, excess int) {
	t := c.newTenant()
	length := l.depth + excess
	for i := range length {
		t.add("group#member@group#member", i, i+1)
	}
	t.add("group#member@user", length, 0)
	c.change(named("create", overGRPC), write(overGRPC, opCreate, t.relationships))
	rd := reader{via: overGRPC}
	for start := range 3 {
		q := about(t.relationship("group#member@user", start, 0))
		c.read(named("depth at the limit", overGRPC), rd.check(q), rd.lookupSubjects(q, paging{}), rd.lookupResources(q, paging{}))
	}
}

func (l limits) streams(c *churn, excess int) {
	for _, via := range allRoutes() {
		members, _ := c.members(l.imported + excess)
		c.change(named("import at the limit", via), importAll(via, members))
	}

	members, _ := c.members(l.results + excess)
	reversed := c.newTenant()
	for i := range l.results + excess {
		reversed.add("group#member@user", i, 0)
	}
	c.change(named("writes in batches", overGRPC), writeInBatches(slices.Concat(members, reversed.relationships)))
	for _, via := range allRoutes() {
		rd := reader{via: via}
		for _, p := range []paging{{}, {size: l.results / 3}} {
			c.read(named("results at the limit", via), rd.lookupSubjects(about(members[0]), p), rd.lookupResources(about(reversed.relationships[0]), p))
		}
	}
}

// schemaSizes writes schemas at the limits of the language, and then the original again.
func schemaSizes(r *run, schema string, excess int) {
	nesting := maxNesting + excess
	for _, c := range []struct{ limit, member string }{
		{"operands", "permission view = owner" + strings.Repeat(" + owner", maxOperands+excess-1)},
		{"nesting", "permission view = " + strings.Repeat("(", nesting) + "owner" + strings.Repeat(")", nesting)},
		{"name", "permission " + strings.Repeat("x", maxNameLength+excess) + " = owner"},
	} {
		extended := schema + "definition large {\nrelation owner: user\n" + c.member + "\n}\n"
		r.read(named(c.limit+" at the limit", overGRPC), writeSchema(overGRPC, extended))
	}
	r.require(named("schema reduction", overGRPC), writeSchema(overGRPC, schema))
}

package releases

import (
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// everyday is the life of an application on one world. Each part leaves the world's
// relationships stored, as it found them.
type everyday struct {
	*run
	world *world
	turn  int // selects among alternatives, so that the worlds together cover all of them
}

// inTurn returns the scenario's choice among alternatives.
func inTurn[T any](e everyday, alternatives []T) T { return alternatives[e.turn%len(alternatives)] }

func (e everyday) work() {
	// A command costs as much as a hundred requests, so it has the fewest turns.
	via := inTurn(e, []route{overCLI, overGRPC, overHTTP, overGRPC, overHTTP, overGRPC, overHTTP})
	w := e.world
	e.require(named("first schema", via), writeSchema(via, w.schema))
	e.require(named("first import", via), importAll(via, w.relationships, "--create"))

	e.repeat(func() { e.queries(reader{via: overGRPC}) })
	if via != overGRPC {
		e.queries(reader{via: via})
	}
	e.read(named("export", via), reader{via: via}.export(1+e.IntN(1000)))
	e.read(named("schema read", via), reader{via: via}.schema())
	authZEN(e.run, w, "")

	e.require("mark", setMark())
	repairs := e.repairs
	e.writes(via)
	e.preconditions(via)
	e.transactions()
	e.deletes(via)
	e.schemaChanges(via)
	if e.repairs == repairs {
		watcher := inTurn(e, apiRoutes())
		e.read(named("watch", watcher), watch(watcher, w.matching(expired)))
	}
	e.pastQueries(via)
	e.backups()
	e.embedded()
}

func (e everyday) ask() question { return e.world.question(e.Rand) }

func (e everyday) queries(rd reader) {
	checks := 20
	listings := 4
	if rd.via == overCLI {
		checks = 1
		listings = 1
	}
	read := func(operation string, n int, draw func() action) {
		e.read(named(operation, rd.via), times(n, draw)...)
	}
	read("check", checks, func() action { return rd.check(e.ask()) })
	read("expand", listings, func() action { return rd.expand(e.ask()) })
	read("read", listings, func() action { return rd.relationships(e.world.filter(e.Rand), paging{}) })
	read("resource lookup", listings, func() action { return rd.lookupResources(e.ask(), paging{}) })
	read("subject lookup", listings, func() action { return rd.lookupSubjects(e.ask(), paging{}) })
	first := paging{size: 20, first: true}
	read("first page of resources", listings, func() action { return rd.lookupResources(e.ask(), first) })
	read("first page of subjects", listings, func() action { return rd.lookupSubjects(e.ask(), first) })
	if rd.via == overCLI {
		return
	}
	pages := paging{size: e.pageSize()}
	read("bulk check", 2, func() action { return rd.bulkCheck(e.world.questions(e.Rand, 50)) })
	read("paged read", 2, func() action { return rd.relationships(e.world.filter(e.Rand), pages) })
	read("paged resource lookup", 2, func() action { return rd.lookupResources(e.ask(), pages) })
	read("paged subject lookup", 2, func() action { return rd.lookupSubjects(e.ask(), pages) })
}

// pageSize is small enough for several pages in this world.
func (e everyday) pageSize() int { return min(100, 1+len(e.world.relationships)/20) }

// pastQueries reads at a revision from which the latest one differs.
func (e everyday) pastQueries(via route) {
	e.require("mark", setMark())
	removed := e.world.sample(e.Rand, 20)
	deleted := e.change(named("delete", overGRPC), write(overGRPC, opDelete, removed))
	rd := reader{via: via, past: true}
	e.read(named("past read", via), rd.relationships(exactly(removed[0]), paging{}))
	e.read(named("past check", via), rd.check(e.ask()), rd.check(e.ask()))
	e.read(named("past lookups", via), rd.lookupResources(e.ask(), paging{}), rd.lookupSubjects(e.ask(), paging{}))

	rd = reader{via: overGRPC}
	e.read(named("bulk check after a write", overGRPC), rd.bulkCheck(e.world.questions(e.Rand, 100)))
	e.read(named("lookups after a write", overGRPC), rd.lookupResources(e.ask(), paging{}), rd.lookupSubjects(e.ask(), paging{}))
	if deleted {
		e.change(named("touch", overGRPC), write(overGRPC, opTouch, removed))
	}
}

func (e everyday) writes(via route) {
	some := e.world.sample(e.Rand, 1+e.IntN(20))
	if e.change(named("delete", via), write(via, opDelete, some)) {
		e.change(named("create", via), write(via, opCreate, some))
	}
	e.change(named("touch and repeated create", via), write(via, opTouch, some), expectRefusal(write(via, opCreate, some)))
}

func (e everyday) preconditions(via route) {
	some := e.world.sample(e.Rand, 3)
	stored := pick(e.Rand, e.world.matching(unexpired))
	absent := stored
	absent.Resource.ID = "absent"
	e.change(named("preconditions", via),
		write(via, opTouch, some, precondition{stored, true}, precondition{absent, false}),
		expectRefusal(write(via, opDelete, some, precondition{stored, false})),
		expectRefusal(write(via, opDelete, some, precondition{absent, true})))
}

// transactions replaces a resource's relationships by themselves, under opposite guards.
func (e everyday) transactions() {
	resource := pick(e.Rand, e.world.relationships).Resource
	f := filter{resourceType: resource.Type, id: resource.ID}
	guard := e.ask()
	replacement := e.world.matching(f.matches)
	e.change(named("guarded transaction", overHTTP),
		expectRefusal(transaction(guard, true, f, replacement)),
		expectRefusal(transaction(guard, false, f, replacement)))
}

// deletes removes parts of the world, and imports them again.
func (e everyday) deletes(via route) {
	for _, d := range deletions() {
		if d.via != via {
			continue
		}
		f := e.world.filter(e.Rand)
		if e.change(d.name("a filter"), e.allowingGain(d.action(f, e.pageSize()))) {
			e.change(named("later import", d.via), importAll(d.via, e.world.matching(f.matches)))
		}
	}

	o := pick(e.Rand, e.world.relationships).Resource
	if via == overGRPC {
		via = overHTTP // this package does not link Pemba's own protos
	}
	if !e.change(named("delete of an object", via), e.allowingGain(deleteObject(via, o))) {
		return
	}
	mentions := e.world.matching(func(r engine.Relationship) bool { return r.Resource == o || r.Subject.Object == o })
	if via != overCLI {
		e.change(named("later import", via), importAll(via, mentions))
		return
	}
	// The command also replaces relationships that exist. It counts them, and an expired one may
	// still exist on one side only.
	others := slices.DeleteFunc(e.world.sample(e.Rand, 10), func(r engine.Relationship) bool { return slices.Contains(mentions, r) })
	e.change(named("overlapping import", overCLI), importAll(overCLI, slices.DeleteFunc(append(mentions, others...), expired)))
}

// schemaChanges adds a definition, uses it, and removes it.
func (e everyday) schemaChanges(via route) {
	reviewer := e.ask().Subject.Object
	extended := e.world.schema + fmt.Sprintf(`
definition review {
	relation author: %[1]s
	relation reviewer: %[1]s
	permission approve = reviewer - author
}`, reviewer.Type)
	review := []engine.Relationship{{Resource: engine.Object{Type: "review", ID: "1"}, Relation: "reviewer", Subject: engine.Subject{Object: reviewer}}}
	e.require(named("schema extension", via), writeSchema(via, extended))
	e.change(named("create", via), write(via, opCreate, review))
	e.require(named("schema that strands relationships", via), expectRefusal(writeSchema(via, e.world.schema)))
	e.change(named("delete", via), write(via, opDelete, review))
	e.require(named("schema reduction", via), writeSchema(via, e.world.schema))
}

// embedded gives the world to the application in host/, which has a store of its own.
func (e everyday) embedded() {
	call := func(method string, context object, arguments ...string) action {
		return action{fmt.Sprint(arguments, context), func(s *side) (any, error) { return s.embedded(method, context, arguments...) }}
	}
	e.require("embedded schema", call("WriteSchema", nil, e.world.schema))
	var writes []action
	for batch := range slices.Chunk(e.world.relationships, defaultLimits().updates) {
		writes = append(writes, call("Write", nil, texts(batch)...))
	}
	e.require("embedded write", writes...)
	if e.turn%4 == 0 {
		e.read("embedded services", call("Conn", nil))
		e.require("embedded restart", call("Open", nil))
	}
	e.require("embedded delete", expectRefusal(call("Delete", nil, texts(keys(e.world.sample(e.Rand, 3)))...)))
	e.repeat(func() {
		e.read("embedded check", times(50, func() action {
			q := e.ask()
			return call("Check", q.context, q.Resource.String(), q.Relation, q.Subject.String())
		})...)
		e.read("embedded lookups", slices.Concat(times(4, func() action {
			q := e.ask()
			return call("LookupResources", q.context, q.Resource.Type, q.Relation, q.Subject.String())
		}), times(4, func() action {
			q := e.ask()
			return call("LookupSubjects", q.context, q.Resource.String(), q.Relation, q.Subject.Type)
		}))...)
	})
}

package bench_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const plansSchema = `
caveat password(given string) { given == "secret" }
definition user {}
definition org { relation member: user }
definition doc {
	relation org: org
	relation parent: doc
	relation viewer: user | org#member
	relation banned: user
	relation link: user:* with password
	permission shared = viewer + parent->shared
	permission guarded = shared & org->member
	permission guard_first = org->member & shared
	permission unbanned = viewer - banned
	permission linked = unbanned + link
}
definition item {
	relation parent: item
	relation role1: user
	relation role2: user
	relation role3: user
	relation role4: user
	relation role5: user
	relation role6: user
	permission level1 = role1 + parent->level1
	permission level2 = role2 + level1 + parent->level2
	permission level3 = role3 + level2 + parent->level3
	permission level4 = role4 + level3 + parent->level4
	permission level5 = role5 + level4 + parent->level5
	permission view = role6 + level5 + parent->view
}
definition audit { relation actor: user }`

// plans is a node for lookups whose cost depends on how they are planned.
type plans struct {
	*servertest.Node
	b       *testing.B
	pending []engine.Relationship
}

func startPlans(b *testing.B) *plans {
	p := &plans{Node: servertest.StartNodeWith(b, replica.Config{}), b: b}
	p.WriteSchema(b, plansSchema)
	return p
}

func (p *plans) add(format string, args ...any) {
	r, err := engine.ParseRelationship(fmt.Sprintf(format, args...))
	if err != nil {
		p.b.Fatal(err)
	}
	p.pending = append(p.pending, r)
	if len(p.pending) == 100_000 {
		p.flush()
	}
}

func (p *plans) flush() {
	if len(p.pending) > 0 {
		p.Load(p.b, p.pending)
	}
	p.pending = p.pending[:0]
}

// settle waits for the graph index of all that was added.
func (p *plans) settle() {
	p.flush()
	testenv.Eventually(p.b, "the graph is ready", func() bool { return p.Replica.Status().Store.Graph.Ready })
}

// write starts a new revision, at which nothing is cached.
func (p *plans) write() {
	p.add("audit:write%d#actor@user:nobody", p.Replica.Head())
	p.flush()
}

// addDrive adds a tree of items, all of which ana can view.
func (p *plans) addDrive(items int) {
	p.add("item:0#role1@user:ana")
	for i := 1; i < items; i++ {
		p.add("item:%d#parent@item:%d", i, (i-1)/10)
	}
}

// countResults returns the number of messages, and the last.
func countResults[M any](stream grpc.ServerStreamingClient[M], err error) (n int, last *M, _ error) {
	for err == nil {
		var m *M
		m, err = stream.Recv()
		if err == nil {
			last = m
			n++
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n, last, err
}

// resources reads one page, or all results if limit is 0.
func (p *plans) resources(typeName, permission, user string, limit uint32, after *v1.Cursor) (int, *v1.Cursor, error) {
	n, last, err := countResults(p.Permissions.LookupResources(context.Background(), &v1.LookupResourcesRequest{
		ResourceObjectType: typeName, Permission: permission, Subject: servertest.Subject(p.b, "user:"+user), OptionalLimit: limit, OptionalCursor: after,
	}))
	return n, last.GetAfterResultCursor(), err
}

func exactly(want, got int, err error) (int, error) {
	if err == nil && got != want {
		err = fmt.Errorf("%d results, want %d", got, want)
	}
	return 1, err
}

// BenchmarkGuardedLookup measures lookups of ten documents among the 200,000 of an organization,
// without and with the guard that requires membership in it.
func BenchmarkGuardedLookup(b *testing.B) {
	const visible = 10
	documents := 200_000 * *scale
	users := documents / visible
	p := startPlans(b)
	for i := range documents {
		p.add("doc:%d#org@org:acme", i)
		p.add("doc:%d#viewer@user:%d", i, i%users)
	}
	for i := range users {
		p.add("org:acme#member@user:%d", i)
	}
	p.settle()
	var contenders []contender
	for _, permission := range []string{"shared", "guarded", "guard_first"} {
		asked := 0
		contenders = append(contenders, contender{permission, func(*rand.Rand) (int, error) {
			asked++
			n, _, err := p.resources("doc", permission, fmt.Sprint(asked%users), 0, nil)
			return exactly(visible, n, err)
		}})
	}
	contest(b, 1, contenders...)
}

// BenchmarkFilteredLookup measures lookups of ten documents: without a filter for a user who has only
// these, by parent for users who have 200,000 directly or by inheritance, and within an organization
// of 200,000 for a user who has ten.
func BenchmarkFilteredLookup(b *testing.B) {
	const visible = 10
	documents := 200_000 * *scale
	parents := documents / visible
	p := startPlans(b)
	for i := range documents {
		p.add("doc:%d#org@org:acme", i)
		p.add("doc:%d#parent@doc:folder%d", i, i%parents)
		p.add("doc:%d#viewer@user:%d", i, i%parents)
		p.add("doc:%d#viewer@user:direct", i)
	}
	for i := range parents {
		p.add("doc:folder%d#parent@doc:root", i)
	}
	p.add("doc:root#viewer@user:heir")
	p.settle()
	asked := 0
	next := func(prefix string) string {
		asked++
		return fmt.Sprint(prefix, asked%parents)
	}
	lookups := pembav1.NewLookupServiceClient(p.Conn)
	where := func(user, relation, object string) (int, error) {
		n, _, err := countResults(lookups.LookupResourcesWhere(context.Background(), &pembav1.LookupResourcesWhereRequest{
			ResourceObjectType: "doc", Permission: "shared", Subject: servertest.Subject(b, user),
			Where: &pembav1.ResourceFilter{Relation: relation, Subject: servertest.Subject(b, object)},
		}))
		return exactly(visible, n, err)
	}
	contest(b, 1,
		contender{"unfiltered", func(*rand.Rand) (int, error) {
			n, _, err := p.resources("doc", "shared", next(""), 0, nil)
			return exactly(visible, n, err)
		}},
		contender{"direct", func(*rand.Rand) (int, error) { return where("user:direct", "parent", next("doc:folder")) }},
		contender{"inherited", func(*rand.Rand) (int, error) { return where("user:heir", "parent", next("doc:folder")) }},
		contender{"large-parent", func(*rand.Rand) (int, error) { return where(next("user:"), "org", "org:acme") }},
	)
}

// BenchmarkListing measures a listing of 450,000 items with six inherited roles, at once and by
// pages of 1,000.
func BenchmarkListing(b *testing.B) {
	const items = 450_000 // not scaled, because one call returns at most a million
	p := startPlans(b)
	p.addDrive(items)
	p.settle()
	listing := func(limit uint32) func(*rand.Rand) (int, error) {
		return func(*rand.Rand) (int, error) {
			p.write()
			var after *v1.Cursor
			for total := 0; ; {
				n, next, err := p.resources("item", "view", "ana", limit, after)
				total += n
				if err != nil || limit == 0 || n < int(limit) {
					return exactly(items, total, err)
				}
				after = next
			}
		}
	}
	contest(b, 1, contender{"unpaginated", listing(0)}, contender{"pages", listing(1000)})
}

// BenchmarkOldCursor measures pages of 100 among 40,000 items: at the newest revision, and at one
// that is 180,000 changes old and therefore has no graph.
func BenchmarkOldCursor(b *testing.B) {
	const limit = 100
	p := startPlans(b)
	p.addDrive(40_000 * *scale)
	p.settle()
	pages := func() func(*rand.Rand) (int, error) {
		_, first, err := p.resources("item", "view", "ana", limit, nil)
		if err != nil {
			b.Fatal(err)
		}
		after := first
		return func(*rand.Rand) (int, error) {
			n, next, err := p.resources("item", "view", "ana", limit, after)
			after = next
			if n < limit {
				after = first
			}
			return 1, err
		}
	}
	old := pages()
	for i := range 180_000 {
		p.add("audit:%d#actor@user:bo", i)
	}
	for range 2 * thresholds.Default().GraphVersions {
		p.write()
	}
	p.settle()
	contest(b, 1, contender{"current", pages()}, contender{"old", old})
}

// BenchmarkConditionalWildcard measures the first 20 of 50,000 subjects, without and with a link
// that needs a password.
func BenchmarkConditionalWildcard(b *testing.B) {
	const limit = 20
	const documents = 50_000 // each is asked for rarely, so that no result is cached
	p := startPlans(b)
	for i := range 50_000 * *scale {
		p.add("org:acme#member@user:%d", i)
	}
	for i := range documents {
		p.add("doc:%d#viewer@org:acme#member", i)
		p.add("doc:%d#banned@user:%d", i, i)
		p.add("doc:%d#link@user:*[password]", i)
	}
	p.settle()
	var contenders []contender
	for _, permission := range []string{"unbanned", "linked"} {
		asked := 0
		contenders = append(contenders, contender{permission, func(*rand.Rand) (int, error) {
			asked++
			n, _, err := countResults(p.Permissions.LookupSubjects(context.Background(), &v1.LookupSubjectsRequest{
				Resource:   &v1.ObjectReference{ObjectType: "doc", ObjectId: fmt.Sprint(asked % documents)},
				Permission: permission, SubjectObjectType: "user", OptionalConcreteLimit: limit,
			}))
			return exactly(limit, min(n, limit), err) // the wildcard does not count toward the limit
		}})
	}
	contest(b, 1, contenders...)
}

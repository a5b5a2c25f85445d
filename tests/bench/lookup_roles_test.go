package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

const roleBindingsSchema = `
definition user {}
definition team { relation member: user }
definition role {
	relation included: role
	relation read: user:*
	relation write: user:*
	relation manage: user:*
	relation comment: user:*
	permission edit = write + manage
	permission one = read
	permission several = read + write + manage
	permission nested = one + edit + included->nested
}
definition binding {
	relation role: role
	relation grantee: team#member
	permission one = grantee & role->one
	permission several = grantee & role->several
	permission nested = role->nested & grantee
}
definition project {
	relation parent: project
	relation binding: binding
	permission one = binding->one + parent->one
	permission several = binding->several + parent->several
	permission nested = binding->nested + parent->nested
}`

// BenchmarkRoleBindings measures lookups of a project's 20 readers and of a user's 10 projects, while
// all 20,000 users have ten other roles on the parent. The reader's role grants by one wildcard, by
// one of several, or by nested permissions and included roles.
func BenchmarkRoleBindings(b *testing.B) {
	const teamSize = 20
	const projectsPerTeam = 10
	users := 20_000 * *scale
	teams := users / teamSize
	p := &plans{Node: servertest.StartNodeWith(b, replica.Config{}), b: b}
	p.WriteSchema(b, roleBindingsSchema)
	p.add("role:reader#read@user:*")
	p.add("role:writer#write@user:*")
	p.add("role:manager#manage@user:*")
	p.add("role:commenter#comment@user:*")
	for i := range users {
		p.add("team:all#member@user:%d", i)
		p.add("team:%d#member@user:%d", i/teamSize, i)
	}
	for i := range 10 {
		p.add("role:other%d#included@role:commenter", i)
		p.add("project:top#binding@binding:top%d", i)
		p.add("binding:top%d#role@role:other%d", i, i)
		p.add("binding:top%d#grantee@team:all#member", i)
	}
	for i := range teams * projectsPerTeam {
		p.add("project:%d#parent@project:top", i)
		p.add("project:%d#binding@binding:%d", i, i)
		p.add("binding:%d#role@role:reader", i)
		p.add("binding:%d#grantee@team:%d#member", i, i%teams)
	}
	p.settle()
	var contenders []contender
	for _, permission := range []string{"one", "several", "nested"} {
		asked := 0
		contenders = append(contenders, contender{"subjects-" + permission, func(*rand.Rand) (int, error) {
			asked++
			n, _, err := countResults(p.Permissions.LookupSubjects(context.Background(), &v1.LookupSubjectsRequest{
				Resource:   &v1.ObjectReference{ObjectType: "project", ObjectId: fmt.Sprint(asked % (teams * projectsPerTeam))},
				Permission: permission, SubjectObjectType: "user",
			}))
			return exactly(teamSize, n, err)
		}}, contender{"resources-" + permission, func(*rand.Rand) (int, error) {
			asked++
			n, _, err := p.resources("project", permission, fmt.Sprint(asked%users), 0, nil)
			return exactly(projectsPerTeam, n, err)
		}})
	}
	contest(b, 1, contenders...)
}

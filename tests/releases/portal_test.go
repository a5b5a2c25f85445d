package releases

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// portalRun is a run in the portal. Each side draws its own ids, so neither responses nor
// relationships are comparable. The sides are compared by who has which permission.
type portalRun struct {
	*run
	companies   int
	permissions map[string][]string // of the release, by type
	judged      map[string]bool     // the differences in access that the current company has shown
}

func portalScenario(variant string, work func(*portalRun)) scenario {
	return scenario{
		family:  "portal",
		variant: variant,
		flags:   []string{"--portal", "--dns-server=127.0.0.1:9", "--grpc-preshared-key=" + operatorKey},
		work: func(r *run) {
			must(r.t, r.old.awaitPortal())
			must(r.t, r.new.awaitPortal())
			work(&portalRun{run: r})
		},
	}
}

// awaitPortal is needed because a new server is ready before its portal has written its schema.
func (s *side) awaitPortal() error {
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	for {
		_, err := portalv1.NewSessionServiceClient(s.conn).GetFirstRun(ctx, &portalv1.GetFirstRunRequest{})
		if status.Code(err) != codes.Unavailable {
			return err
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// task is a step of a case.
func task(operation, input string, do func(*company) error) step {
	a := action{input, func(s *side) (any, error) { return nil, do(s.company) }}
	return step{operation: operation, actions: []action{a}, changes: true}
}

// query is a step whose result is compared, so it must contain no ids.
func query(operation, input string, ask func(*company) (any, error)) step {
	a := action{input, func(s *side) (any, error) { return ask(s.company) }}
	return step{operation: operation, actions: []action{a}}
}

// refusable marks a step that both sides may refuse, wholly or in part.
func refusable(st step) step {
	st.refusable = true
	return st
}

// compare performs a case in a new company. The portal's data cannot be copied between the sides,
// so a difference in access ends its case, even if it is allowed. Other cases are not affected.
func (p *portalRun) compare(name string, steps ...step) {
	p.part = name
	p.createCompany((*company).create)
	p.proceed(name, steps...)
}

func (p *portalRun) createCompany(create func(*company) error) {
	p.companies++
	p.judged = map[string]bool{}
	id := fmt.Sprint("acme", p.companies)
	const setup = "company setup"
	p.require(setup, action{id, func(s *side) (any, error) {
		s.company = newCompany(s, id)
		return nil, create(s.company)
	}})
	if p.permissions == nil {
		response, err := p.old.company.request(operatorKey, "POST /v1/schema/read", "{}")
		must(p.t, err)
		p.permissions = permissionsByType(p.t, textField(response, "schemaText"))
		p.sameAccess(step{operation: setup}, id)
	}
}

// proceed performs a case in the current company. The differences of earlier cases remain, so each
// case needs users of its own.
func (p *portalRun) proceed(name string, steps ...step) {
	p.part = name
	for _, st := range steps {
		input := st.actions[0].input
		v := p.perform(st)
		if v.oldErr != nil && v.newErr != nil && !st.refusable {
			p.t.Errorf("%s: both sides refuse it, so it compares nothing: %v\ninput: %s", p.stepName(st), v.newErr, input)
			return
		}
		if !p.sameAccess(st, input) {
			return
		}
	}
}

// sameAccess is called after refusals too: an import may fail in part, and a file that only the
// new side accepts may grant access. It ignores a difference that an earlier step left unchanged.
func (p *portalRun) sameAccess(st step, input string) bool {
	var old, new access
	var oldErr, newErr error
	concurrently(
		func() { old, oldErr = p.old.company.access(p.permissions) },
		func() { new, newErr = p.new.company.access(p.permissions) },
	)
	if err := errors.Join(oldErr, newErr); err != nil {
		p.t.Fatalf("checking access after %s: %v", p.stepName(st), err)
	}
	differences := slices.Concat(new.beyond(old, "gains"), old.beyond(new, "lacks"))
	differences = slices.DeleteFunc(differences, func(d string) bool { return p.judged[d] })
	for _, d := range differences {
		p.judged[d] = true
		p.judge.differs(p.run, st, d, input)
	}
	return len(differences) == 0
}

// access lists the permissions of each user, as RESOURCE#PERMISSION. Users are identified by
// their current address, because whoever receives its mail controls the account.
type access map[string][]string

// beyond describes the permissions that other does not have. Each user is a separate difference,
// so that an allowed one hides no other user's.
func (a access) beyond(other access, verb string) []string {
	var differences []string
	for _, user := range slices.Sorted(maps.Keys(a)) {
		surplus := slices.DeleteFunc(slices.Sorted(slices.Values(a[user])), func(permission string) bool {
			return slices.Contains(other[user], permission)
		})
		if len(surplus) > 0 {
			differences = append(differences, fmt.Sprintf("%s %s %s", user, verb, strings.Join(surplus, " ")))
		}
	}
	return differences
}

// access checks every permission of every user and resource that the company has ever had. Of a
// large company's workers and models, it checks a sample.
func (c *company) access(permissions map[string][]string) (access, error) {
	if err := c.refresh(); err != nil {
		return nil, err
	}
	granted := access{}
	for id, name := range c.users {
		held, err := c.permissionsOf(id, permissions)
		if err != nil {
			return nil, err
		}
		granted[name] = append(granted[name], held...)
	}
	return granted, nil
}

func (c *company) permissionsOf(userID string, permissions map[string][]string) ([]string, error) {
	subject := &v1.SubjectReference{Object: objectMessage(engine.Object{Type: "user", ID: userID})}
	request := &v1.CheckBulkPermissionsRequest{Consistency: latest()}
	var labels []string
	for resource, name := range c.resources {
		for _, permission := range permissions[resource.Type] {
			item := &v1.CheckBulkPermissionsRequestItem{Resource: objectMessage(resource), Permission: permission, Subject: subject}
			request.Items = append(request.Items, item)
			labels = append(labels, name+"#"+permission)
		}
	}
	ctx, cancel := c.operatorContext()
	defer cancel()
	response, err := v1.NewPermissionsServiceClient(c.side.conn).CheckBulkPermissions(ctx, request)
	if err != nil {
		return nil, err
	}
	var held []string
	for i, pair := range response.Pairs {
		if failure := pair.GetError(); failure != nil {
			return nil, fmt.Errorf("%s: %s", labels[i], failure.Message)
		}
		if pair.GetItem().GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
			held = append(held, labels[i])
		}
	}
	return held, nil
}

func TestAccessBeyond(t *testing.T) {
	old := access{"bea": {"Claims#read", "Claims#edit"}, "cai": {"Claims#read"}, "dan": {"Claims#read"}}
	new := access{"bea": {"Claims#edit", "Claims#read"}, "cai": {"Claims#read", "Claims#edit"}, "lea": {"Claims#read"}}
	got := slices.Concat(new.beyond(old, "gains"), old.beyond(new, "lacks"))
	want := []string{"cai gains Claims#edit", "lea gains Claims#read", "dan lacks Claims#read"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

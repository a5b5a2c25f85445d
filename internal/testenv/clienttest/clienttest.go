// Package clienttest is the test suite that package client passes on every kind of deployment.
// Its drivers run one scenario with both the Go and the TypeScript client.
package clienttest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
)

// Schema is the schema that Run writes.
const Schema = `use expiration
use constraint
caveat badge(id int, want int) { id == want }
definition user {}
definition group { relation member: user }
definition org {
	relation owner: user
	relation member: user
	constraint has_owner = at_least_one(owner)
}
definition doc {
	relation viewer: user | user:* | group#member | user with badge | user with expiration
	relation banned: user | user with badge
	permission view = viewer - banned
}`

func user(id string) client.Subject { return client.Subject{Type: "user", ID: id} }
func doc(id string) client.Object   { return client.Object{Type: "doc", ID: id} }

func viewer(id string, s client.Subject) client.Relationship {
	return client.Relationship{Resource: doc(id), Relation: "viewer", Subject: s}
}

func canView(id, name string) client.Query {
	return client.Query{Resource: doc(id), Permission: "view", Subject: user(name)}
}

func visibleTo(name string) client.Lookup[string] {
	return client.Lookup[string]{Type: "doc", Permission: "view", Subject: user(name)}
}

type suite struct {
	*testing.T
	ctx   context.Context
	c     *client.Client
	fault func()
}

// Run tests a client of an empty store. It calls fault during a lookup, during a watch, and between
// a load and its watch.
func Run(t *testing.T, c *client.Client, fault func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	s := suite{t, ctx, c, fault}
	s.written(c.WriteSchema(ctx, Schema))
	s.transactions()
	s.constraints()
	s.invalidInput()
	s.caveats()
	s.pagination()
	s.watch()
	s.subjects()
	s.conditional()
	s.contextual()
	s.replace()
	s.load()
	s.conn()
}

func (s suite) written(token client.Token, err error) client.Token {
	s.Helper()
	if err != nil || token == "" {
		s.Fatalf("token %q, error %v", token, err)
	}
	return token
}

// expect returns a function that compares the results of a call.
func (s suite) expect(want any, wantErr error) func(any, error) {
	return func(got any, err error) {
		s.Helper()
		if got, want := fmt.Sprint(got), fmt.Sprint(want); got != want || !errors.Is(err, wantErr) {
			s.Fatalf("got %.300s, %v; want %.300s, %v", got, err, want, wantErr)
		}
	}
}

func collect[T any](items iter.Seq2[T, error]) (all []T, _ error) {
	for item, err := range items {
		if err != nil {
			return nil, err
		}
		all = append(all, item)
	}
	return all, nil
}

func (s suite) constraints() {
	org := client.Object{Type: "org", ID: "acme"}
	owner := client.Relationship{Resource: org, Relation: "owner", Subject: user("olga")}
	member := client.Relationship{Resource: org, Relation: "member", Subject: user("max")}
	s.written(s.c.Touch(s.ctx, owner, member))
	_, leaving := s.c.Delete(s.ctx, owner)
	_, _, offboarding := s.c.DeleteObject(s.ctx, client.Object{Type: "user", ID: "olga"})
	for _, err := range []error{leaving, offboarding} {
		if name, violated := client.ViolatedConstraint(err); !violated || name != "org#has_owner" {
			s.Errorf("the constraint %q (%t) in: %v", name, violated, err)
		}
	}
	_, guarded := s.c.Commit(s.ctx, client.Transaction{Require: []client.Query{canView("none", "max")}, Delete: []client.Relationship{owner}})
	if _, violated := client.ViolatedConstraint(guarded); violated || guarded == nil {
		s.Errorf("a failed guard: %v", guarded)
	}
	s.written(s.c.Delete(s.ctx, owner, member))
}

func (s suite) transactions() {
	group := client.Object{Type: "group", ID: "staff"}
	token := s.written(s.c.Touch(s.ctx,
		viewer("plan", client.Subject{Type: "group", ID: "staff", Relation: "member"}),
		client.Relationship{Resource: group, Relation: "member", Subject: user("ana")}))
	ana := []client.Query{canView("plan", "ana")}
	bo := []client.Query{canView("plan", "bo")}
	s.expect(true, nil)(s.c.AtLeast(token).Allowed(s.ctx, ana[0]))

	grant := []client.Relationship{viewer("plan", user("bo"))}
	s.expect("", client.ErrGuard)(s.c.Commit(s.ctx, client.Transaction{Require: bo, Create: grant}))
	s.expect("", client.ErrGuard)(s.c.Commit(s.ctx, client.Transaction{Forbid: ana, Create: grant}))
	s.written(s.c.Commit(s.ctx, client.Transaction{Require: ana, Forbid: bo, Create: grant}))
	_, err := s.c.Commit(s.ctx, client.Transaction{Create: grant})
	s.expect(codes.AlreadyExists, nil)(status.Code(err), nil)

	deleted, _, err := s.c.DeleteObject(s.ctx, group)
	s.expect(2, nil)(deleted, err)
	s.expect("[false true false]", nil)(s.c.AllowedEach(s.ctx, ana[0], bo[0], ana[0]))

	own := viewer("own", user("leaver"))
	s.written(s.c.Touch(s.ctx, own))
	cascade, err := s.c.DeleteCascade(s.ctx, client.Object{Type: "user", ID: "leaver"}, own.Resource.Type+"#"+own.Relation)
	s.expect(true, nil)(cascade.Token != "", err)
	s.expect(false, nil)(s.c.Allowed(s.ctx, canView("own", "leaver")))
}

func (s suite) invalidInput() {
	errorOf := func(_ any, err error) error { return err }
	_, _, deleteErr := s.c.DeleteObject(s.ctx, client.Object{Type: "user"})
	for i, err := range []error{
		deleteErr,
		errorOf(s.c.Allowed(s.ctx, canView("secret", client.EncodeID("")))),
		errorOf(s.c.Touch(s.ctx, viewer("secret", user("*")))),
		errorOf(s.c.Touch(s.ctx, viewer("secret", client.Subject{Type: "user", ID: "ana", Wildcard: true}))),
		errorOf(s.c.Touch(s.ctx, viewer("secret", user("eve")).With("", nil))),
		errorOf(s.c.Touch(s.ctx, viewer("secret", user("eve")).Until(time.Time{}))),
		errorOf(s.c.Allowed(s.ctx, canView("secret", "eve@example.com"))),
		errorOf(s.c.AtLeast("no token").Allowed(s.ctx, canView("secret", "eve"))),
		errorOf(s.c.AllowedEach(s.ctx, client.Query{Resource: doc("secret"), Permission: "unknown", Subject: user("eve")})),
		errorOf(collect(s.c.Read(s.ctx, client.Filter{}))),
		errorOf(collect(s.c.Read(s.ctx, client.Filter{ResourceType: "doc", ResourceID: new("")}))),
		errorOf(collect(s.c.Read(s.ctx, client.Filter{SubjectType: "user", SubjectID: new("")}))),
		errorOf(collect(client.All(s.ctx, s.c, visibleTo("eve").WithPrefix("a b")))),
	} {
		if code := status.Code(err); code != codes.InvalidArgument && code != codes.FailedPrecondition {
			s.Errorf("case %d: %v", i, err)
		}
	}
}

func (s suite) caveats() {
	const large = int64(1<<53 + 1)
	s.written(s.c.Touch(s.ctx,
		viewer("lab", user("cy")).With("badge", client.Values{"want": large}),
		viewer("lab", user("di")).Until(time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC))))
	stored, err := collect(s.c.Read(s.ctx, client.Filter{ResourceType: "doc", ResourceID: new("lab")}))
	s.expect(2, nil)(len(stored), err)
	s.expect(2200, nil)(stored[1].Expires.Year(), nil)
	s.written(s.c.Touch(s.ctx, stored...))

	q := canView("lab", "cy")
	s.expect(true, nil)(s.c.Allowed(s.ctx, q.With(client.Values{"id": large})))
	s.expect(false, nil)(s.c.Allowed(s.ctx, q.With(client.Values{"id": large - 1})))
	s.expect(false, client.ErrMissingContext)(s.c.Allowed(s.ctx, q))
	s.expect("[]", client.ErrMissingContext)(s.c.AllowedEach(s.ctx, q))
	s.expect("[]", client.ErrMissingContext)(collect(client.All(s.ctx, s.c, visibleTo("cy"))))
	s.expect("[lab]", nil)(collect(client.All(s.ctx, s.c, visibleTo("cy").With(client.Values{"id": large}))))
}

func (s suite) pagination() {
	want := []string{client.EncodeID("b/x.txt")}
	for i := range 1200 {
		want = append(want, fmt.Sprintf("%c/%04d", 'a'+i/600, i))
	}
	for ids := range slices.Chunk(want, 1000) {
		var grants []client.Relationship
		for _, id := range ids {
			grants = append(grants, viewer(id, user("flo")))
		}
		s.written(s.c.Touch(s.ctx, grants...))
	}
	s.expect(slices.Concat(want[:1], want[601:]), nil)(collect(client.All(s.ctx, s.c, visibleTo("flo").WithPrefix("b/"))))
	page, _, err := client.Page(s.ctx, s.c, visibleTo("flo").WithPrefix("b/"), 2, "")
	s.expect([]string{want[0], want[601]}, nil)(page, err)

	var got []string
	for id, err := range client.All(s.ctx, s.c, visibleTo("flo")) {
		if err != nil {
			s.Fatal(err)
		}
		got = append(got, id)
		if len(got) == 1 {
			s.fault()
			s.written(s.c.Delete(s.ctx, viewer(want[1200], user("flo"))))
		}
	}
	s.expect(want[:1200], nil)(got, nil) // the second page sees the delete
	stored, err := collect(s.c.Read(s.ctx, client.Filter{SubjectType: "user", SubjectID: new("flo")}))
	s.expect(1200, nil)(len(stored), err)
}

// changes skips the positions that a watch reports if a fault takes a minute.
func (s suite) changes(after client.Token, filters ...client.Filter) (next func() (client.Change, error, bool), stop func()) {
	return iter.Pull2(func(yield func(client.Change, error) bool) {
		for change, err := range s.c.Watch(s.ctx, after, filters...) {
			if (err != nil || len(change.Touched)+len(change.Deleted) > 0) && !yield(change, err) {
				return
			}
		}
	})
}

func (s suite) watch() {
	grant := viewer("log", user("gil"))
	start := s.written(s.c.Delete(s.ctx, grant))
	next, stop := s.changes(start, client.Filter{ResourceType: "doc"})
	defer stop()
	token := s.written(s.c.Touch(s.ctx, grant))
	change, err, _ := next()
	s.expect(client.Change{Touched: []client.Relationship{grant}, Token: token}, nil)(change, err)

	s.fault()
	deleted, token, err := s.c.DeleteObject(s.ctx, client.Object{Type: "user", ID: "flo"})
	s.expect(1200, nil)(deleted, err)
	change, err, _ = next()
	s.expect([]any{1200, token}, nil)([]any{len(change.Deleted), change.Token}, err)
}

func (s suite) subjects() {
	s.written(s.c.Touch(s.ctx, viewer("news", client.Subject{Type: "user", Wildcard: true}),
		client.Relationship{Resource: doc("news"), Relation: "banned", Subject: user("eve")}))
	s.expect("{[] true [eve]}", nil)(s.c.Subjects(s.ctx, doc("news"), "view", "user", nil))
	s.expect(client.Subjects{}, client.ErrMissingContext)(s.c.Subjects(s.ctx, doc("lab"), "view", "user", nil))
}

func banned(id, name string) client.Relationship {
	return client.Relationship{Resource: doc(id), Relation: "banned", Subject: user(name)}
}

func member(group, name string) client.Relationship {
	return client.Relationship{Resource: client.Object{Type: "group", ID: group}, Relation: "member", Subject: user(name)}
}

// conditional uses the relationships of caveats and subjects.
func (s suite) conditional() {
	var reported []string
	c := s.c.DenyConditional(func(q client.Query, missing []string) {
		reported = append(reported, fmt.Sprint(q.Resource.ID, " ", q.Subject.ID, " ", missing))
	})
	s.written(c.Touch(s.ctx, banned("news", "hal").With("badge", client.Values{"want": 1})))
	s.expect(false, nil)(c.Allowed(s.ctx, canView("lab", "cy")))
	s.expect("[false true]", nil)(c.AllowedEach(s.ctx, canView("lab", "cy"), canView("lab", "di")))
	s.expect("[news]", nil)(collect(client.All(s.ctx, c, visibleTo("cy"))))
	s.expect("{[di] false []}", nil)(c.Subjects(s.ctx, doc("lab"), "view", "user", nil))
	s.expect("{[] true [eve hal]}", nil)(c.Subjects(s.ctx, doc("news"), "view", "user", nil))
	s.expect("[lab cy [id] lab cy [id] lab cy [id] lab cy [id] news hal [id]]", nil)(reported, nil)
	s.expect(false, nil)(s.c.DenyConditional(nil).Allowed(s.ctx, canView("news", "hal")))
}

func (s suite) contextual() {
	token := s.written(s.c.Touch(s.ctx, viewer("spec", client.Subject{Type: "group", ID: "g199", Relation: "member"}), banned("spec", "eve")))
	var groups []client.Relationship
	for i := range 200 {
		groups = append(groups, member(fmt.Sprint("g", i), "ida"))
	}
	c := s.c.WithContextual(groups...).AtLeast(token)
	s.expect(true, nil)(c.Allowed(s.ctx, canView("spec", "ida")))
	s.expect(false, nil)(s.c.Allowed(s.ctx, canView("spec", "ida")))
	s.expect("[true false]", nil)(c.AllowedEach(s.ctx, canView("spec", "ida"), canView("spec", "jo")))
	s.expect("[news spec]", nil)(collect(client.All(s.ctx, c, visibleTo("ida"))))
	s.expect("{[ida jo] false []}", nil)(c.WithContextual(member("g199", "jo")).Subjects(s.ctx, doc("spec"), "view", "user", nil))

	lifted := banned("spec", "eve").With("badge", client.Values{"id": 1, "want": 2})
	s.expect(false, nil)(c.WithContextual(member("g199", "eve"), lifted).Allowed(s.ctx, canView("spec", "eve")))

	_, err := c.Commit(s.ctx, client.Transaction{Forbid: []client.Query{canView("spec", "ida")}, Touch: groups[:1]})
	s.expect(codes.InvalidArgument, nil)(status.Code(err), nil)
	_, err = s.c.WithContextual(member("", "ida")).WithContextual(groups...).Allowed(s.ctx, canView("spec", "ida"))
	s.expect(codes.InvalidArgument, nil)(status.Code(err), nil)
}

func (s suite) replace() {
	viewers := client.Filter{ResourceType: "doc", ResourceID: new("memo"), Relation: "viewer"}
	s.written(s.c.Touch(s.ctx, viewer("memo", user("kai")), viewer("memo", user("lu"))))
	next := []client.Relationship{viewer("memo", user("lu")), viewer("memo", user("mo"))}
	s.written(s.c.Commit(s.ctx, client.Transaction{DeleteMatching: []client.Filter{viewers}, Touch: next}))
	s.expect(next, nil)(collect(s.c.Read(s.ctx, viewers)))
	usersets, err := collect(s.c.Read(s.ctx, client.Filter{ResourceType: "doc", SubjectType: "group#member"}))
	s.expect(1, nil)(len(usersets), err)

	canceled, cancel := context.WithCancel(s.ctx)
	cancel()
	s.expect("[]", context.Canceled)(collect(s.c.Read(canceled, viewers)))
}

func (s suite) load() {
	filters := []client.Filter{{ResourceType: "group"}, {SubjectType: "user", SubjectID: new("ned")}}
	nothing, token, err := s.c.Load(s.ctx, filters...)
	s.written(token, err)
	s.expect(0, nil)(len(nothing), nil)

	before := []client.Relationship{member("ops", "ned"), viewer("wiki", user("ned"))}
	s.written(s.c.Touch(s.ctx, before...))
	loaded, token, err := s.c.Load(s.ctx, filters...)
	s.expect(before, nil)(loaded, err)
	s.fault()
	written := s.written(s.c.Delete(s.ctx, before[0]))
	next, stop := s.changes(token, filters...)
	defer stop()
	change, err, _ := next()
	s.expect(client.Change{Deleted: before[:1], Token: written}, nil)(change, err)
}

// conn allows for lost responses, which Conn must not hide.
func (s suite) conn() {
	schemas := v1.NewSchemaServiceClient(s.c.Conn())
	answer, err := schemas.ReadSchema(s.ctx, &v1.ReadSchemaRequest{})
	if status.Code(err) == codes.Unavailable {
		answer, err = schemas.ReadSchema(s.ctx, &v1.ReadSchemaRequest{})
	}
	s.expect(true, nil)(answer.GetSchemaText() != "", err)
}

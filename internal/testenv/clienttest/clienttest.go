// Package clienttest is the test suite that package client passes on every kind of deployment.
package clienttest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
)

// Schema is the schema that Run writes.
const Schema = `use expiration
caveat badge(id int, want int) { id == want }
definition user {}
definition group { relation member: user }
definition doc {
	relation viewer: user | user:* | group#member | user with badge | user with expiration
	relation banned: user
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

// Run tests a client of an empty store. It calls fault during a lookup and during a watch.
func Run(t *testing.T, c *client.Client, fault func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	s := suite{t, ctx, c, fault}
	s.written(c.WriteSchema(ctx, Schema))
	s.transactions()
	s.invalidInput()
	s.caveats()
	s.pagination()
	s.watch()
	s.subjects()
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

func (s suite) transactions() {
	group := client.Object{Type: "group", ID: "staff"}
	token := s.written(s.c.Touch(s.ctx,
		viewer("plan", client.Subject{Type: "group", ID: "staff", Relation: "member"}),
		client.Relationship{Resource: group, Relation: "member", Subject: user("ana")}))
	ana, bo := []client.Query{canView("plan", "ana")}, []client.Query{canView("plan", "bo")}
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
		if got = append(got, id); len(got) == 1 {
			s.fault()
			s.written(s.c.Delete(s.ctx, viewer(want[1200], user("flo"))))
		}
	}
	s.expect(want, nil)(got, nil)
	stored, err := collect(s.c.Read(s.ctx, client.Filter{SubjectType: "user", SubjectID: new("flo")}))
	s.expect(1200, nil)(len(stored), err)
}

func (s suite) watch() {
	grant := viewer("log", user("gil"))
	start := s.written(s.c.Delete(s.ctx, grant))
	next, stop := iter.Pull2(s.c.Watch(s.ctx, start, client.Filter{ResourceType: "doc"}))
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

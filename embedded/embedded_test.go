package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/embedded"
)

const schema = `use expiration
caveat badge(id int, want int, now timestamp) { id == want && now > timestamp("2020-01-01T00:00:00Z") }
definition user {}
definition doc {
	relation viewer: user | user:* | user with badge | user with expiration
	relation banned: user | user with badge
	permission view = viewer - banned
}`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir string) *embedded.DB {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel() // the DB outlives it
	db, err := embedded.Open(ctx, dir)
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	must(t, db.WriteSchema(ctx, schema))
	return db
}

// expect returns a function that compares the results of a call.
func expect(t *testing.T, want string, wantErr error) func(any, error) {
	return func(got any, err error) {
		t.Helper()
		if fmt.Sprint(got) != want || !errors.Is(err, wantErr) {
			t.Errorf("got %v, %v; want %s, %v", got, err, want, wantErr)
		}
	}
}

func TestReopen(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	db := open(t, dir)
	must(t, db.Write(ctx, "doc:a#viewer@user:ana", "doc:b#viewer@user:ana", "doc:d#viewer@user:ana"))
	must(t, db.Apply(ctx, embedded.Changes{Write: []string{"doc:c#viewer@user:ana"}, Delete: []string{"doc:a#viewer@user:ana"}}))
	must(t, db.Delete(ctx, "doc:b#viewer@user:ana", "doc:absent#viewer@user:ana"))
	if _, err := embedded.Open(ctx, dir); err == nil {
		t.Fatal("the directory was opened twice")
	}
	watch, err := v1.NewWatchServiceClient(db.Conn()).Watch(ctx, &v1.WatchRequest{})
	must(t, err)
	must(t, db.Close())
	if _, err := watch.Recv(); err == nil {
		t.Error("a watch survived Close")
	}
	if ok, err := db.Check(ctx, "doc:c", "view", "user:ana", nil); ok || err == nil {
		t.Errorf("after Close: %v, %v", ok, err)
	}
	expect(t, "[c d]", nil)(open(t, dir).LookupResources(ctx, "doc", "view", "user:ana", nil))
}

func TestCaveatsAndWildcards(t *testing.T) {
	ctx, db := t.Context(), open(t, t.TempDir())
	const badge = `[badge:{"want":9007199254740993}]`
	must(t, db.Write(ctx, "doc:a#viewer@user:ana"+badge, "doc:a#viewer@user:bo[expiration:2001-01-01T00:00:00Z]",
		"doc:public#viewer@user:*", "doc:public#banned@user:eve"+badge))
	right := embedded.Values{"id": int64(9007199254740993), "now": time.Now()}
	wrong := embedded.Values{"id": int64(9007199254740992), "now": time.Now()}
	missing := embedded.ErrMissingContext

	expect(t, "true", nil)(db.Check(ctx, "doc:a", "view", "user:ana", right))
	expect(t, "false", nil)(db.Check(ctx, "doc:a", "view", "user:ana", wrong))
	expect(t, "false", missing)(db.Check(ctx, "doc:a", "view", "user:ana", nil))
	expect(t, "false", nil)(db.Check(ctx, "doc:a", "view", "user:bo", nil))
	expect(t, "[a public]", nil)(db.LookupResources(ctx, "doc", "view", "user:ana", right))
	expect(t, "[]", missing)(db.LookupResources(ctx, "doc", "view", "user:ana", nil))
	expect(t, "[public]", nil)(db.LookupResourcesWhere(ctx, "doc", "view", "user:ana", "banned@user:eve", right))
	expect(t, "[]", missing)(db.LookupResourcesWhere(ctx, "doc", "view", "user:ana", "banned@user:eve", nil))
	expect(t, "{[ana] false []}", nil)(db.LookupSubjects(ctx, "doc:a", "view", "user", right))
	expect(t, "{[] true [eve]}", nil)(db.LookupSubjects(ctx, "doc:public", "view", "user", right))
	expect(t, "{[] false []}", missing)(db.LookupSubjects(ctx, "doc:a", "view", "user", nil))
	expect(t, "{[] false []}", missing)(db.LookupSubjects(ctx, "doc:public", "view", "user", nil))
}

func TestInvalidInput(t *testing.T) {
	ctx, db := t.Context(), open(t, t.TempDir())
	errorOf := func(_ any, err error) error { return err }
	for i, err := range []error{
		db.WriteSchema(ctx, "definition"),
		db.Write(ctx, "doc:a#viewer@user:ana", "doc:a"),
		db.Write(ctx, "doc:a#viewer@user:ana", "doc:a#unknown@user:ana"),
		db.Delete(ctx, "doc:a#viewer@doc:b"),
		errorOf(db.Check(ctx, "a", "view", "user:ana", nil)),
		errorOf(db.Check(ctx, "doc:a", "view", "user:ana@example.com", nil)),
		errorOf(db.Check(ctx, "doc:a", "view", "user:ana", embedded.Values{"id": func() {}})),
		errorOf(db.LookupResources(ctx, "doc", "unknown", "user:ana", nil)),
		errorOf(db.LookupSubjects(ctx, "doc:a", "view", "unknown", nil)),
	} {
		if code := status.Code(err); code != codes.InvalidArgument && code != codes.FailedPrecondition {
			t.Errorf("case %d: %v", i, err)
		}
	}
	expect(t, "false", nil)(db.Check(ctx, "doc:a", "view", "user:ana", nil))
}

func TestWithContextual(t *testing.T) {
	ctx := t.Context()
	db := open(t, t.TempDir())
	must(t, db.WriteSchema(ctx, "definition user {} definition doc { relation viewer: user }"))
	with, err := db.WithContextual("doc:a#viewer@user:ana")
	must(t, err)
	for view, want := range map[*embedded.DB]bool{with: true, db: false} {
		if allowed, err := view.Check(ctx, "doc:a", "viewer", "user:ana", nil); err != nil || allowed != want {
			t.Errorf("got %t, %v; want %t", allowed, err, want)
		}
	}
	if _, err := db.WithContextual("ana"); err == nil {
		t.Error("malformed text was accepted")
	}
}
